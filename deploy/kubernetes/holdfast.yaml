# Generated from deploy/helm/holdfast by `npm run chart`.
# Create the cluster secret first: see docs/start/kubernetes.md.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "holdfast"
  labels:
    app.kubernetes.io/name: "holdfast"
spec:
  # A node drain waits until the previous pod is ready again.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "holdfast"
---
# For `holdfast health`. A pod that was never scheduled is not in DNS, and a flag with the number of
# replicas would restart every pod when that changes.
apiVersion: v1
kind: ConfigMap
metadata:
  name: holdfast-pods
  labels:
    app.kubernetes.io/name: "holdfast"
data:
  pods: |
    holdfast-0
    holdfast-1
    holdfast-2
---
apiVersion: v1
kind: Service
metadata:
  name: holdfast-peers
  labels:
    app.kubernetes.io/name: "holdfast"
spec:
  # Gives each pod a DNS name, which its peers need before it is ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "holdfast"
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
---
apiVersion: v1
kind: Service
metadata:
  name: "holdfast-client"
  labels:
    app.kubernetes.io/name: "holdfast"
spec:
  selector:
    app.kubernetes.io/name: "holdfast"
  ports:
    - name: client
      port: 2379
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "holdfast"
  labels:
    app.kubernetes.io/name: "holdfast"
spec:
  serviceName: holdfast-peers
  replicas: 3
  # No pod is ready before a quorum is up, so they start together. Updates still go one at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # Without this, a pod that is deleted during a stuck update can come back with the old template.
    rollingUpdate:
      partition: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: "holdfast"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: "holdfast"
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  app.kubernetes.io/name: "holdfast"
              topologyKey: kubernetes.io/hostname
      automountServiceAccountToken: false
      # A service named etcd would otherwise add variables that the server reads as flags.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # On SIGTERM a leader transfers leadership and exits within 5 s.
      terminationGracePeriodSeconds: 30
      containers:
        - name: holdfast
          image: holdfast:0.9.0
          imagePullPolicy: IfNotPresent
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
              value: holdfast-peers.$(POD_NAMESPACE).svc.cluster.local
            - name: HOLDFAST_PODS_FILE
              value: /expected/pods
          command:
            - sh
            - -c
            - |
              if [ -e /tls/server/tls.crt ]; then
                set -- "$@" \
                  --cert-file=/tls/server/tls.crt \
                  --key-file=/tls/server/tls.key \
                  --trusted-ca-file=/tls/server/ca.crt \
                  --client-cert-auth=true
              fi
              if [ -e /tls/peer/tls.crt ]; then
                set -- "$@" \
                  --peer-cert-file=/tls/peer/tls.crt \
                  --peer-key-file=/tls/peer/tls.key \
                  --peer-trusted-ca-file=/tls/peer/ca.crt \
                  --peer-client-cert-auth=true \
                  --peer-skip-client-san-verification=true
              fi
              if [ -e /tls/server/tls.crt ] && [ -e /tls/peer/tls.crt ]; then exec holdfast "$@"; fi
              if [ ! -e /tls/cluster/cluster.secret ]; then
                echo "the Secret holdfast-cluster-secret is missing or has no key cluster.secret;" \
                  "create it as docs/start/kubernetes.md shows, or restore it if the cluster had one" >&2
                exit 1
              fi
              exec holdfast "$@" \
                --cluster-secret-file=/tls/cluster/cluster.secret \
                --tls-san=holdfast-client,holdfast-client.$(POD_NAMESPACE),holdfast-client.$(POD_NAMESPACE).svc,holdfast-client.$(POD_NAMESPACE).svc.cluster.local
            - holdfast
          args:
            - agent
            - --name=$(POD_NAME)
            # The identity follows the volume, not the node.
            - --host-id=$(POD_NAME)
            - --advertise-address=$(POD_NAME).$(PEERS)
            - --join=srv+_peer._tcp.$(PEERS)
            # Every replica votes, up to seven. A standby is never ready, and would block rolling updates.
            - --size=7
            # Only the first pods create the cluster, and only together. Pods that are added later
            # cannot create a second one, even while these are down and missing from DNS.
            # Scaling needs no change here.
            - --bootstrap-hosts=holdfast-0,holdfast-1,holdfast-2
            - --bootstrap-expect=3
            - --data-dir=/var/lib/holdfast/data
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --quota-backend-bytes=8589934592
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
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/holdfast
            - name: expected-pods
              mountPath: /expected
              readOnly: true
            - name: cluster-secret
              mountPath: /tls/cluster
              readOnly: true
            - name: server-tls
              mountPath: /tls/server
              readOnly: true
            - name: peer-tls
              mountPath: /tls/peer
              readOnly: true
      volumes:
        - name: cluster-secret
          secret:
            secretName: "holdfast-cluster-secret"
            defaultMode: 0440
            optional: true
        - name: server-tls
          secret:
            secretName: "holdfast-server-tls"
            defaultMode: 0440
            optional: true
        - name: peer-tls
          secret:
            secretName: "holdfast-peer-tls"
            defaultMode: 0440
            optional: true
        - name: expected-pods
          configMap:
            name: holdfast-pods
            optional: true
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
