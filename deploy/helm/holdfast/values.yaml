# The manual is docs/operating/kubernetes.md, also for use in a parent chart.

# The prefix of all names. The default is the release's name, followed by "-holdfast" unless it
# contains "holdfast". A parent chart that includes this one twice must set it for each alias.
fullnameOverride: ""

service:
  # The Service that clients connect to, on port 2379. The default is NAME-client.
  name: ""

# One voter per pod, from 1 to 7. Three tolerate one failure, five tolerate two.
replicas: 3

image:
  # Without a tag. A published chart names the published image here. In a checkout, build one from
  # deploy/container/Dockerfile, and push it to your registry.
  repository: holdfast
  # TAG or TAG@DIGEST. The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Kubernetes does not let a StatefulSet change `size` or `className` later.
storage:
  size: 20Gi
  # The default is the cluster's default class. Every write waits for this disk.
  className: ""
  # If you have expanded the claims by hand, their size now. Only the quota depends on it.
  expandedSize: ""
  # Size of the data at which writes are refused: at most half of the volume. 0 means 40 % of the
  # volume, up to 8 GiB.
  quotaBytes: 0

# Whom the pods run as. The group owns the data volumes and can read the secrets.
user:
  id: 65532
  groupId: 65532
  # Leaves both out, for a platform that assigns a user and an fsGroup, as OpenShift does.
  assignedByPlatform: false

tls:
  # Without TLS, every pod that reaches the ports can read, write and join.
  enabled: true
  # A Secret of yours whose key cluster.secret holds the output of `holdfast pki init`. The default is
  # NAME-cluster-secret, which `helm install` generates if it is missing, and nothing changes later.
  clusterSecret: ""
  # The ports that use certificates of your own instead, if their Secret exists when a pod starts.
  certificates: [server, peer]
  # Those Secrets, each with ca.crt, tls.crt and tls.key. Use a different CA for each: whoever has a
  # certificate from the peer CA can join the cluster. The defaults are NAME-server-tls and
  # NAME-peer-tls. If you name one, the pods wait for it.
  serverSecret: ""
  peerSecret: ""
  # Accepts both the cluster secret and what the ports used before, to move a running cluster.
  transition: false

auth:
  # Turns authentication on, with the user root and those below. Setting it back to false does not
  # turn it off.
  enabled: false
  # A password that is left empty is generated once. All are in the Secret NAME-passwords.
  rootPassword: ""
  # A Secret of yours in place of that one, with the keys root-password and USER-password.
  existingSecret: ""
  # Each user can read and write the keys that begin with one of its prefixes. A user that is removed
  # here is deleted. For example: {app: {prefixes: [/app/], password: ""}}
  users: {}

backup:
  # An existing ReadWriteMany claim. Setting it turns scheduled backups on.
  claimName: ""
  # s3://BUCKET/PREFIX, in place of a claim.
  bucket: ""
  # A secret with the bucket's AWS_* variables (docs/operating/backup.md).
  credentialsSecret: ""
  # age recipients (age1...) to encrypt the backups to.
  encryptTo: []
  # For `restore`: a secret whose key.txt is the age identity.
  identitySecret: ""
  # The time between snapshots. 0 selects 15 minutes for each 2 GiB of the store, up to 6 hours.
  periodSeconds: 0
  # Empty selects 24h on a claim, and 24h,hourly=7d,daily=30d in a bucket.
  retention: ""
  # When all data volumes are empty, restore the newest backup. Otherwise the pods wait.
  restore: false

# Creates the cluster from a file that `etcdctl snapshot save` wrote, with its revisions, leases and
# users. Remove it once the cluster runs, or a loss of all volumes would bring that state back.
initialSnapshot:
  # An existing claim that every pod can mount. With a ReadWriteOnce claim, start with one replica.
  claimName: ""
  # The file's path in that volume. The pods' user must be able to read it.
  path: ""

# Lets only this release's pods reach the peer port. The cluster's network plugin must support it.
networkPolicy:
  enabled: false
  # Who else may reach the client port and the metrics port, as the `from` of an ingress rule.
  # Empty allows everyone. For example: [{podSelector: {matchLabels: {app: shop}}}]
  clientsFrom: []
  metricsFrom: []

# An existing service account, such as one that grants access to the bucket.
serviceAccountName: ""

# Both need the Prometheus Operator. `labels` are those that your Prometheus selects by.
podMonitor:
  enabled: false
  interval: 30s
  labels: {}
alerts:
  # Needs podMonitor.
  enabled: false
  labels: {}
  # Names of alerts to leave out.
  disabled: []

# More server flags, as --name=value (docs/reference/flags.md). Those that the chart sets are refused.
extraArgs: []

resources:
  requests:
    cpu: "1"
    memory: 1Gi
  # The member sizes its buffers from this limit, which also holds the page cache. At least 256Mi,
  # and no less than requests.memory. See docs/operating/capacity.md.
  limits:
    memory: 4Gi

# "required" keeps the pods on different nodes. "preferred" also runs on a cluster with fewer nodes.
antiAffinity: required
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
clusterDomain: cluster.local
