apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "holdfast.name" . | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  # A node drain waits until the previous pod is ready again.
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "holdfast.labels" . | nindent 6 }}
