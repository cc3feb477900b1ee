{{- define "holdfast.name" -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-holdfast" .Release.Name) (contains "holdfast" .Release.Name)) -}}
{{- /* A pod's controller-revision-hash label adds 11 characters, and a label may have 63. */ -}}
{{- if gt (len $name) 52 -}}
{{- if .Values.fullnameOverride -}}
{{- fail (printf "fullnameOverride %s has more than 52 characters; shorten it" $name) -}}
{{- end -}}
{{- $name = printf "%s-%s" (trunc 43 $name) (sha256sum $name | trunc 8) -}}
{{- end -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]*$" $name) -}}
{{- fail (printf "%s cannot name a Service, which must start with a letter and have no dots; choose another release name, or set fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/*
Also the selector, which a StatefulSet cannot change. It has only this one
label, so its value, not a second label, tells the releases of a namespace apart.
*/}}
{{- define "holdfast.labels" -}}
app.kubernetes.io/name: {{ include "holdfast.name" . | quote }}
{{- end -}}

{{- define "holdfast.clientService" -}}
{{- $name := include "holdfast.name" . -}}
{{- if eq ((.Values.service).name | default "") (printf "%s-peers" $name) -}}
{{- fail (printf "service.name is %s-peers, which is the headless Service; choose another name" $name) -}}
{{- end -}}
{{- (.Values.service).name | default (printf "%s-client" $name) -}}
{{- end -}}

{{/* A parent chart passes .Subcharts.NAME to this, as to holdfast.passwordSecret and holdfast.image. */}}
{{- define "holdfast.clientUrl" -}}
http{{ if .Values.tls.enabled }}s{{ end }}://{{ include "holdfast.clientService" . }}.{{ .Release.Namespace }}.svc:2379
{{- end -}}

{{- define "holdfast.image" -}}
{{- printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) -}}
{{- end -}}

{{- define "holdfast.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end -}}

{{/*
"true", or nothing where `lookup` does not work, as in `helm template`. A cluster answers with a list
even if the namespace does not exist yet. Helm itself needs the permission to list Secrets.
*/}}
{{- define "holdfast.seesCluster" -}}
{{- if lookup "v1" "Secret" .Release.Namespace "" }}true{{ end -}}
{{- end -}}

{{- define "holdfast.clusterSecret" -}}
{{- .Values.tls.clusterSecret | default (printf "%s-cluster-secret" (include "holdfast.name" .)) -}}
{{- end -}}

{{- define "holdfast.serverSecret" -}}
{{- .Values.tls.serverSecret | default (printf "%s-server-tls" (include "holdfast.name" .)) -}}
{{- end -}}

{{- define "holdfast.peerSecret" -}}
{{- .Values.tls.peerSecret | default (printf "%s-peer-tls" (include "holdfast.name" .)) -}}
{{- end -}}
