# A Holdfast fleet with one voter per pod and one pod per node. It scales by `replicas`.
#
# Before: an image (../container/Dockerfile), and two secrets of kind kubernetes.io/tls with ca.crt
# beside tls.crt and tls.key:
#   holdfast-server-tls   names holdfast-client, *.holdfast-peers.<namespace>.svc.cluster.local,
#                         localhost; for server use
#   holdfast-peer-tls     name *.holdfast-peers.<namespace>.svc.cluster.local; for server and
#                         client use
# cert-manager keeps such secrets; new files are taken up without a restart.
#
# Then: kubectl apply -f holdfast.yaml
#
# A pod whose volume is lost joins again by itself. To scale down, remove fewer than half of the pods
# at a time; their members are removed after --dead-after. To go below three, see
# docs/operating/fleet.md.
---
apiVersion: v1
kind: Service
metadata:
  name: holdfast-peers
  labels:
    app.kubernetes.io/name: holdfast
spec:
  # Headless: a name for each member, which the others must be able to look up before it is ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: holdfast
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
---
apiVersion: v1
kind: Service
metadata:
  name: holdfast-client
  labels:
    app.kubernetes.io/name: holdfast
spec:
  selector:
    app.kubernetes.io/name: holdfast
  ports:
    - name: client
      port: 2379
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: holdfast
spec:
  # A node drain waits until the previous pod is ready again.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
spec:
  serviceName: holdfast-peers
  replicas: 3
  # All at once at the beginning: none is ready before a majority is there. Updates go one by one
  # all the same, from the last to the first, each after the one before is ready.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
  template:
    metadata:
      labels:
        app.kubernetes.io/name: holdfast
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  app.kubernetes.io/name: holdfast
              topologyKey: kubernetes.io/hostname
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # No preStop hook: at SIGTERM a leader hands the leadership over first, answers what is under
      # way, and the process ends within 5 s.
      terminationGracePeriodSeconds: 30
      containers:
        - name: holdfast
          image: holdfast:0.3.0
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
          args:
            - agent
            - --name=$(POD_NAME)
            # The identity follows the volume, not the node.
            - --host-id=$(POD_NAME)
            - --advertise-address=$(POD_NAME).$(PEERS)
            - --join=srv+_peer._tcp.$(PEERS)
            # The most voters, so that every replica up to seven votes. A standby is never ready, and
            # would hold up rolling updates.
            - --size=7
            # Only the first three pods, all empty, create the cluster. Pods that are added later
            # cannot create a second one, even while these three are down and missing from DNS.
            # Leave both lines as they are when you scale. To start with fewer than three replicas,
            # name those and give their number.
            - --bootstrap-hosts=holdfast-0,holdfast-1,holdfast-2
            - --bootstrap-expect=3
            - --data-dir=/var/lib/holdfast/data
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --cert-file=/tls/server/tls.crt
            - --key-file=/tls/server/tls.key
            - --trusted-ca-file=/tls/server/ca.crt
            - --client-cert-auth=true
            - --peer-cert-file=/tls/peer/tls.crt
            - --peer-key-file=/tls/peer/tls.key
            - --peer-trusted-ca-file=/tls/peer/ca.crt
            - --peer-client-cert-auth=true
            # A wildcard certificate matches a pod only through reverse DNS, which lags a restart.
            - --peer-skip-client-san-verification=true
            - --quota-backend-bytes=8589934592
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          # A long log may take minutes to replay: nothing is judged before it has been.
          startupProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 5
            failureThreshold: 360
          # Alive: it answers a read of its own. A member without a leader is alive.
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          # Ready: it has a leader, answers linearizable reads, votes, and its data is not in doubt.
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            requests:
              cpu: "1"
              memory: 1Gi
            limits:
              memory: 4Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/holdfast
            - name: server-tls
              mountPath: /tls/server
              readOnly: true
            - name: peer-tls
              mountPath: /tls/peer
              readOnly: true
      volumes:
        - name: server-tls
          secret:
            secretName: holdfast-server-tls
            defaultMode: 0440
        - name: peer-tls
          secret:
            secretName: holdfast-peer-tls
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
