{{- /*
Keys that are generated if they are missing. They are hooks, and so no part of the release: no
upgrade, rollback or uninstall touches them. `helm template` cannot tell if they are missing, and so
renders none.
*/ -}}
{{- $secrets := dict -}}

{{- /* Running pods would switch to a new cluster secret, and refuse all of their clients. */ -}}
{{- $isRunning := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "holdfast.name" .) -}}
{{- if and .Values.tls.enabled (not .Values.tls.clusterSecret) (not $isRunning) -}}
{{- $certificates := 0 -}}
{{- range include "holdfast.certificatePorts" . | fromYamlArray -}}
{{- $secret := include (printf "holdfast.%sSecret" .) $ -}}
{{- if or (get $.Values.tls (printf "%sSecret" .)) (lookup "v1" "Secret" $.Release.Namespace $secret) -}}
{{- $certificates = add1 $certificates -}}
{{- end -}}
{{- end -}}
{{- if or (lt $certificates 2) .Values.tls.transition -}}
{{- $_ := set $secrets (include "holdfast.clusterSecret" .) (dict "cluster.secret" (randBytes 32 | sha256sum | printf "%s\n" | b64enc)) -}}
{{- end -}}
{{- end -}}

{{- if include "holdfast.hasAuth" . -}}
{{- $_ := set $secrets (include "holdfast.tokenSecret" .) (dict "token.key" (genPrivateKey "ed25519" | b64enc)) -}}
{{- end -}}

{{- range $name, $data := $secrets }}
{{- if and (not (lookup "v1" "Secret" $.Release.Namespace $name)) (include "holdfast.seesCluster" $) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels:
    {{- include "holdfast.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
{{- end }}
