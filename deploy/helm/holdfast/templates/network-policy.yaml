{{- if (.Values.networkPolicy).enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "holdfast.name" . | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "holdfast.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # Without a namespaceSelector, these are the pods of this namespace only.
    - from:
        - podSelector:
            matchLabels:
              {{- include "holdfast.labels" . | nindent 14 }}
      ports:
        - port: 2379
        - port: 2380
        - port: 2381
    {{- range $port, $from := dict "2379" .Values.networkPolicy.clientsFrom "2381" .Values.networkPolicy.metricsFrom }}
    - ports:
        - port: {{ $port }}
      {{- with $from }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
