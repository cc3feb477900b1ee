{{/* The path of initialSnapshot in a pod, or nothing if there is none. */}}
{{- define "holdfast.snapshotPath" -}}
{{- with .Values.initialSnapshot -}}
{{- if ne (empty .claimName) (empty .path) -}}
{{- fail "initialSnapshot needs both claimName and path" -}}
{{- end -}}
{{- if and .claimName $.Values.backup.restore -}}
{{- fail "set initialSnapshot or backup.restore, not both" -}}
{{- end -}}
{{- with .path }}{{ printf "/snapshot/%s" . | clean }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* The server takes a missing path for a location without backups, and would start empty. */}}
{{- define "holdfast.snapshotCheck" -}}
name: check-snapshot
image: {{ include "holdfast.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
command:
  - sh
  - -c
  - |
    [ -d /var/lib/holdfast/data/member ] && exit
    [ -f "$0" ] && [ -r "$0" ] && exit
    echo "$0 is missing, or no file that user $(id -u) can read; correct initialSnapshot, or remove it if the cluster exists" >&2
    exit 1
  - {{ include "holdfast.snapshotPath" . | quote }}
terminationMessagePolicy: FallbackToLogsOnError
{{- with .Values.resources }}
resources:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  {{- include "holdfast.containerSecurity" . | nindent 2 }}
volumeMounts:
  - name: data
    mountPath: /var/lib/holdfast
  - name: snapshot
    mountPath: /snapshot
    readOnly: true
{{- end -}}
