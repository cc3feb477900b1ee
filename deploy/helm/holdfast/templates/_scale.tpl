{{/*
Refuses a change of `replicas` that would cost the quorum, since Kubernetes stops all surplus pods at
once. A pod is ready while it is a working voter, so one that was drained does not count. If none is
ready, there is no quorum to lose. Where `lookup` does not work, as in `helm template`, nothing is checked.
*/}}
{{- define "holdfast.checkScaleDown" -}}
{{- $name := include "holdfast.name" . -}}
{{- $wanted := int .Values.replicas -}}
{{- $current := int ((lookup "apps/v1" "StatefulSet" .Release.Namespace $name).spec).replicas -}}
{{- if lt $wanted $current -}}
{{- $staying := 0 -}}
{{- $leaving := list -}}
{{- range $ordinal := until $current -}}
{{- $pod := printf "%s-%d" $name $ordinal -}}
{{- range ((lookup "v1" "Pod" $.Release.Namespace $pod).status).conditions -}}
{{- if and (eq .type "Ready") (eq .status "True") -}}
{{- if lt $ordinal $wanted -}}
{{- $staying = add1 $staying -}}
{{- else -}}
{{- $leaving = append $leaving $pod -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if and $leaving (le $staying (len $leaving)) -}}
{{- fail (printf "replicas=%d would stop %d of the %d ready voters at once, and the cluster would lose its quorum; first run `holdfast ctl fleet drain POD` for %s, and wait until they are no longer ready (docs/operating/kubernetes.md#scale)" $wanted (len $leaving) (add $staying (len $leaving)) (join ", " $leaving)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The ordinals of the pods whose volume claims exist, as a YAML list. */}}
{{- define "holdfast.claimOrdinals" -}}
{{- $prefix := printf "data-%s-" (include "holdfast.name" .) -}}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items -}}
{{- $ordinal := trimPrefix $prefix .metadata.name -}}
{{- if and (hasPrefix $prefix .metadata.name) (regexMatch "^[0-9]+$" $ordinal) (not .metadata.deletionTimestamp) }}
- {{ $ordinal }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Refuses to create a cluster beside the volumes of an earlier one. Scaling up would start both, behind
one Service. A restored cluster replaces the earlier one.
*/}}
{{- define "holdfast.checkLeftClaims" -}}
{{- $ordinals := include "holdfast.claimOrdinals" . | fromYamlArray -}}
{{- $left := list -}}
{{- range $ordinals -}}
{{- if ge (int .) (int $.Values.replicas) -}}
{{- $left = append $left (printf "data-%s-%d" (include "holdfast.name" $) (int .)) -}}
{{- end -}}
{{- end -}}
{{- if and $left (eq (len $left) (len $ordinals)) (not .Values.backup.restore) -}}
{{- fail (printf "replicas=%d would create a new cluster beside the volumes of an earlier one (%s); raise replicas to use their data, or delete those claims" (int .Values.replicas) (join ", " $left)) -}}
{{- end -}}
{{- end -}}
