# docs/kubernetes.md describes installation, scaling and upgrades.

# The number of voters: 1, 3, 5 or 7.
size: 3
# The number of pods. Unset: the same as size. It is larger only between the two stages of shrinking.
replicas: null

# The name of the StatefulSet and the client Service. Default: RELEASE-keelson.
fullnameOverride: ""
clusterDomain: cluster.local

image:
  # No image is published. Push the one that `npm run release` builds to your registry.
  repository: keelson
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# A Secret whose key `secret` holds the output of `keelson secret new`. Unset: the chart generates one and keeps it.
# Set it where Helm cannot read the cluster: `helm template`, Argo CD.
existingSecret: ""
# Further names and IP addresses for the server certificates, such as those of a load balancer.
extraNames: []

# Roles and users in the format of --auth-users-file (docs/access-control.md). A change restarts no pod.
auth:
  roles: []
  users: []
  # A Secret with one password per key. A user's `password-file` names the key.
  passwordsSecret: ""

persistence:
  size: 8Gi
  # Unset: the cluster's default.
  storageClass: ""
  # The data directory, relative to the volume's root.
  directory: keelson

backup:
  # s3://bucket/prefix. Unset: no backup.
  url: ""
  # A Secret of variables for the object store, such as AWS_ACCESS_KEY_ID.
  credentialsSecret: ""
  # A Secret whose key `key` encrypts the backup.
  keySecret: ""
  # Restore the backup if every volume is empty.
  restoreIfEmpty: false

service:
  type: ClusterIP
  port: 2379
  annotations: {}

# Both need the Prometheus Operator.
monitoring:
  serviceMonitor: false
  alerts: false
  interval: 30s
  # Labels by which your Prometheus selects these objects.
  labels: {}

# Set limits.memory by docs/sizing.md: a member's value cache grows to a quarter of it, or else of the node's memory.
resources:
  requests: { cpu: 250m, memory: 512Mi }

# required: at most one member per node. preferred: members share a node if they must, as on a one-node test cluster.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
# An existing ServiceAccount, for example one with access to the object store.
serviceAccountName: ""
podAnnotations: {}
podLabels: {}
# On OpenShift, set the three IDs to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65534
  runAsGroup: 65534
  fsGroup: 65534
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }

# Further flags, such as --auto-compaction-retention=1h.
extraArgs: []
extraEnv: []
