---
apiVersion: v1
kind: Service
metadata:
  name: holdfast-peers
  labels:
    app.kubernetes.io/name: holdfast
spec:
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
      terminationGracePeriodSeconds: 30
      containers:
        - name: holdfast
          image: holdfast:0.1.0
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
            - --host-id=$(POD_NAME)
            - --advertise-address=$(POD_NAME).$(PEERS)
            - --join=srv+_peer._tcp.$(PEERS)
            - --size=7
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
            - --peer-skip-client-san-verification=true
            - --quota-backend-bytes=8589934592
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          startupProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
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
