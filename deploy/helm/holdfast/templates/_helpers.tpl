{{- define "holdfast.name" -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-holdfast" .Release.Name) (contains "holdfast" .Release.Name)) -}}
{{- /* A pod's controller-revision-hash label adds 11 characters, and a label may have 63. */ -}}
{{- if gt (len $name) 52 -}}
{{- fail (printf "the name %s has more than 52 characters; set fullnameOverride" $name) -}}
{{- end -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]*$" $name) -}}
{{- fail (printf "%s cannot name a Service, which must start with a letter and have no dots; choose another release name, or set fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/*
Also the selector, which a StatefulSet cannot change. The manifest of 0.2.0 selects by this one
label, so its value, not a second label, tells the releases of a namespace apart.
*/}}
{{- define "holdfast.labels" -}}
app.kubernetes.io/name: {{ include "holdfast.name" . | quote }}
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
