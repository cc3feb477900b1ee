{{/* The arguments that the chart sets, as a YAML list. */}}
{{- define "holdfast.args" -}}
{{- $name := include "holdfast.name" . -}}
{{- $firstPods := list -}}
{{- range until (int (min 3 .Values.replicas)) -}}
{{- $firstPods = append $firstPods (printf "%s-%d" $name .) -}}
{{- end -}}
- agent
- --name=$(POD_NAME)
# The identity follows the volume, not the node.
- --host-id=$(POD_NAME)
- --advertise-address=$(POD_NAME).$(PEERS)
- --join=srv+_peer._tcp.$(PEERS)
{{- $peerFlags := "--(listen-peer-urls|peer-auto-tls|peer-cert-file|cluster-secret-file)" }}
{{- if not (or .Values.tls.enabled (regexMatch $peerFlags (join " " .Values.extraArgs))) }}
- --listen-peer-urls=http://0.0.0.0:2380
{{- end }}
# Every replica votes, up to seven. A standby is never ready, and would block rolling updates.
- --size=7
# Only the first pods create the cluster, and only together. Pods that are added later
# cannot create a second one, even while these are down and missing from DNS.
# Scaling needs no change here.
- --bootstrap-hosts={{ join "," $firstPods }}
- --bootstrap-expect={{ len $firstPods }}
- --data-dir=/var/lib/holdfast/data
- --listen-metrics-urls=http://0.0.0.0:2381
- --quota-backend-bytes={{ include "holdfast.quotaBytes" . }}
{{- if include "holdfast.hasAuth" . }}
# Unlike a simple token, a JWT is also valid on a member that has restarted or joined since the login.
- --auth-token=jwt,sign-method=EdDSA,priv-key=/token-key/token.key,ttl=10m
{{- end }}
{{- $backups := .Values.backup.bucket | default (printf "/backup/%s" $name) }}
{{- if or .Values.backup.claimName .Values.backup.bucket }}
- {{ printf "--backup-location=%s" $backups | quote }}
{{- with .Values.backup.encryptTo }}
- --backup-encrypt-to={{ join "," . }}
{{- end }}
{{- with int64 .Values.backup.periodSeconds }}
- --backup-period={{ . }}s
{{- end }}
{{- with .Values.backup.retention }}
- --backup-retention={{ . }}
{{- end }}
{{- end }}
{{- with include "holdfast.snapshotPath" . }}
- {{ printf "--initial-restore-from=%s" . | quote }}
{{- end }}
{{- if .Values.backup.restore }}
- {{ printf "--initial-restore-from=%s" $backups | quote }}
{{- if .Values.backup.identitySecret }}
- --initial-restore-identity=/backup-identity/key.txt
{{- end }}
{{- end }}
{{- end -}}

{{- define "holdfast.checkExtraArgs" -}}
{{- $own := list -}}
{{- $args := include "holdfast.args" . | fromYamlArray -}}
{{- if .Values.tls.enabled -}}
{{- $args = include "holdfast.secretArgs" . | fromYamlArray | concat $args (list "--tls-transition") -}}
{{- end -}}
{{- range include "holdfast.certificatePorts" . | fromYamlArray -}}
{{- $args = include "holdfast.certificateArgs" . | fromYamlArray | concat $args -}}
{{- end -}}
{{- range $args -}}
{{- $own = append $own (splitList "=" . | first) -}}
{{- end -}}
{{- range .Values.extraArgs -}}
{{- $flag := splitList "=" . | first -}}
{{- if has $flag $own -}}
{{- fail (printf "extraArgs has %s, which the chart sets itself; remove it, and see values.yaml for what can be changed" $flag) -}}
{{- end -}}
{{- if eq $flag "--config-file" -}}
{{- fail "extraArgs has --config-file, with which the server ignores the chart's flags; pass the options as flags" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The volume also holds the WAL, and a second copy of the data during a defragmentation. */}}
{{- define "holdfast.quotaBytes" -}}
{{- $size := .Values.storage.expandedSize | default .Values.storage.size -}}
{{- $units := dict "M" 1e6 "G" 1e9 "T" 1e12 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $bytes := mulf (regexFind "^[0-9.]+" $size) (get $units (regexFind "[A-Za-z]+$" $size)) | int64 -}}
{{- if lt $bytes 1000000000 -}}
{{- fail (printf "a volume of %s leaves no space beside the WAL; set storage.size to 1G or more" $size) -}}
{{- end -}}
{{- $quota := int64 .Values.storage.quotaBytes | default (min 8589934592 (div (mul $bytes 2) 5)) -}}
{{- if gt $quota (div $bytes 2) -}}
{{- fail (printf "storage.quotaBytes is %d, more than half of the volume's %s, so the disk could fill up first; lower it, or raise storage.size (storage.expandedSize for existing volumes)" $quota $size) -}}
{{- end -}}
{{- $quota -}}
{{- end -}}
