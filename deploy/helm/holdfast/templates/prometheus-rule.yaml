{{- if .Values.alerts.enabled -}}
{{- if not .Values.podMonitor.enabled -}}
{{- fail "alerts.enabled needs podMonitor.enabled, whose job the rules select" -}}
{{- end -}}
{{- $name := include "holdfast.name" . -}}
{{- $all := (first (.Files.Get "files/alerts.yaml" | fromYaml).groups).rules -}}

{{- $known := list -}}
{{- range $all }}{{ $known = append $known .alert }}{{ end -}}
{{- $disabled := .Values.alerts.disabled | default list -}}
{{- range $disabled -}}
{{- if not (has . $known) }}{{ fail (printf "alerts.disabled: there is no alert %s" .) }}{{ end -}}
{{- end -}}
{{- if lt (int .Values.replicas) 3 -}}
{{- $disabled = append $disabled "HoldfastNoFailureTolerance" -}}
{{- end -}}

{{- /* Each release alerts only on its own job, which the operator names after the PodMonitor. */ -}}
{{- $job := printf `label_replace(vector(1), "job", "%s/%s", "", "")` .Release.Namespace $name -}}
{{- $rules := list -}}
{{- range $all -}}
{{- if not (has .alert $disabled) -}}
{{- $expr := printf "(%s) and on (job) %s" .expr $job -}}
{{- $rules = append $rules (set . "expr" $expr) -}}
{{- end -}}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name | quote }}
  labels:
    {{- merge (dict) .Values.alerts.labels (include "holdfast.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  groups:
    - name: {{ $name | quote }}
      rules:
        {{- toYaml $rules | nindent 8 }}
{{- end }}
