{{- $name := include "holdfast.name" . -}}
{{- if and .Values.tls.enabled (eq (include "holdfast.serverSecret" .) (include "holdfast.peerSecret" .)) -}}
{{- fail "tls.serverSecret and tls.peerSecret are the same, so any client could join as a member; use two secrets with different CAs" -}}
{{- end -}}
{{- if and .Values.tls.transition (not .Values.tls.enabled) -}}
{{- fail "tls.transition needs tls.enabled" -}}
{{- end -}}
{{- $certificatePorts := include "holdfast.certificatePorts" . | fromYamlArray -}}
{{- if and .Values.backup.restore (not (or .Values.backup.claimName .Values.backup.bucket)) -}}
{{- fail "backup.restore needs backup.claimName or backup.bucket" -}}
{{- end -}}
{{- if and .Values.backup.claimName .Values.backup.bucket -}}
{{- fail "set backup.claimName or backup.bucket, not both" -}}
{{- end -}}
{{- /* An operator creates NAME-restore-identity only for a restore, which then needs no rollout. */ -}}
{{- $identity := or (and .Values.backup.restore .Values.backup.identitySecret) (and .Values.backup.encryptTo (printf "%s-restore-identity" $name)) -}}
{{- $hasAuth := include "holdfast.hasAuth" . -}}
{{- if regexMatch "@|:[^/]*$" .Values.image.repository -}}
{{- fail (printf "image.repository %s has a tag or a digest; move it to image.tag, as TAG or TAG@DIGEST" .Values.image.repository) -}}
{{- end -}}
{{- if hasKey (.Values.podLabels | default dict) "app.kubernetes.io/name" -}}
{{- fail "podLabels has app.kubernetes.io/name, by which the chart selects its pods; remove it" -}}
{{- end -}}
{{- $snapshot := include "holdfast.snapshotPath" . -}}
{{- include "holdfast.checkExtraArgs" . -}}
{{- include "holdfast.checkScaleDown" . -}}
{{- include "holdfast.checkLeftClaims" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  # No pod is ready before a quorum is up, so they start together. Updates still go one at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # Without this, a pod that is deleted during a stuck update can come back with the old template.
    rollingUpdate:
      partition: 0
  selector:
    matchLabels:
      {{- include "holdfast.labels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "holdfast.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- $annotations := deepCopy (.Values.podAnnotations | default dict) }}
      {{- if $hasAuth }}
      {{- $_ := set $annotations "kubectl.kubernetes.io/default-container" "holdfast" }}
      {{- end }}
      {{- with $annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  {{- include "holdfast.labels" . | nindent 18 }}
              topologyKey: kubernetes.io/hostname
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    {{- include "holdfast.labels" . | nindent 20 }}
                topologyKey: kubernetes.io/hostname
          {{- end }}
      {{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" "serviceAccountName" }}
      {{- if get $.Values $key }}
      {{- pick $.Values $key | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      automountServiceAccountToken: false
      # A service named etcd would otherwise add variables that the server reads as flags.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        {{- with .Values.user }}
        {{- if not .assignedByPlatform }}
        runAsUser: {{ int64 .id }}
        runAsGroup: {{ int64 .groupId }}
        fsGroup: {{ int64 .groupId }}
        {{- end }}
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # On SIGTERM a leader transfers leadership and exits within 5 s.
      terminationGracePeriodSeconds: 30
      {{- if $snapshot }}
      initContainers:
        - {{ include "holdfast.snapshotCheck" . | indent 10 | trim }}
      {{- end }}
      containers:
        - name: holdfast
          image: {{ include "holdfast.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: PEERS
              value: {{ $name }}-peers.$(POD_NAMESPACE).svc.{{ .Values.clusterDomain }}
            - name: HOLDFAST_PODS_FILE
              value: /expected/pods
          {{- with .Values.backup.credentialsSecret }}
          envFrom:
            - secretRef:
                name: {{ quote . }}
          {{- end }}
          {{- if .Values.tls.enabled }}
          command:
            - sh
            - -c
            - |
              {{- include "holdfast.startScript" . | nindent 14 }}
            - holdfast
          {{- end }}
          args:
            {{- include "holdfast.args" . | nindent 12 }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          # Keeps serving until the nodes have taken this pod out of the Service.
          lifecycle:
            preStop:
              exec:
                command: [sleep, "5"]
          # Allows 2 hours to restore or check a large store. The other probes start after this one.
          startupProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 6
            failureThreshold: 1440
          # A local read works. This holds without a leader too. A check gives up after 5 s.
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 6
            failureThreshold: 3
          # The member is a voter, is not quarantined, and serves linearizable reads.
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 6
            failureThreshold: 2
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            {{- include "holdfast.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /var/lib/holdfast
            - name: expected-pods
              mountPath: /expected
              readOnly: true
            {{- if .Values.tls.enabled }}
            - name: cluster-secret
              mountPath: /tls/cluster
              readOnly: true
            {{- end }}
            {{- range $certificatePorts }}
            - name: {{ . }}-tls
              mountPath: /tls/{{ . }}
              readOnly: true
            {{- end }}
            {{- if .Values.backup.claimName }}
            - name: backup
              mountPath: /backup
            {{- end }}
            {{- if $snapshot }}
            - name: snapshot
              mountPath: /snapshot
              readOnly: true
            {{- end }}
            {{- if $identity }}
            - name: backup-identity
              mountPath: /backup-identity
              readOnly: true
            {{- end }}
            {{- if $hasAuth }}
            - name: token-key
              mountPath: /token-key
              readOnly: true
        - {{ include "holdfast.usersContainer" . | indent 10 | trim }}
            {{- end }}
      volumes:
        {{- if $hasAuth }}
        {{- include "holdfast.authVolumes" . | nindent 8 }}
        {{- end }}
        {{- if $identity }}
        - name: backup-identity
          secret:
            secretName: {{ quote $identity }}
            defaultMode: 0440
            # It can be deleted after the restore.
            optional: true
        {{- end }}
        {{- if .Values.tls.enabled }}
        - name: cluster-secret
          secret:
            secretName: {{ include "holdfast.clusterSecret" . | quote }}
            defaultMode: 0440
            optional: true
        {{- end }}
        {{- range $certificatePorts }}
        - name: {{ . }}-tls
          secret:
            secretName: {{ include (printf "holdfast.%sSecret" .) $ | quote }}
            defaultMode: 0440
            optional: {{ empty (get $.Values.tls (printf "%sSecret" .)) }}
        {{- end }}
        {{- if $snapshot }}
        - name: snapshot
          persistentVolumeClaim:
            claimName: {{ quote .Values.initialSnapshot.claimName }}
            readOnly: true
        {{- end }}
        {{- with .Values.backup.claimName }}
        - name: backup
          persistentVolumeClaim:
            claimName: {{ quote . }}
        {{- end }}
        - name: expected-pods
          configMap:
            name: {{ $name }}-pods
            optional: true
  {{- /* Immutable: a label added here would break every upgrade. */}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
