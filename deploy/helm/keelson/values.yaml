# docs/kubernetes.md describes installation, scaling and upgrades.

# The number of voters: 1, 3, 5 or 7.
size: 3
# The number of pods. Unset: the same as size. 0 stops the cluster. It is larger only between the stages of shrinking.
replicas: null
# OnDelete: an upgrade restarts no pod, and you delete them one at a time.
updateStrategy: RollingUpdate
# Before an upgrade that restarts the pods, a Job checks that the cluster can spare a member.
# A service mesh must inject its proxy as a native sidecar, or the Job never completes.
# Under Argo CD, name a private registry's secret in image.pullSecrets.
preUpgradeCheck: true
# The time for a member to transfer leadership and store its last writes in the backup.
terminationGracePeriodSeconds: 30

# Replaces "keelson" in the default name and in the label app.kubernetes.io/name. Set it only when installing.
nameOverride: ""
# The name of the StatefulSet and the client Service. Default: RELEASE-keelson.
fullnameOverride: ""
# Labels for every object and pod.
commonLabels: {}
clusterDomain: cluster.local

image:
  # No image is published. Push the one that `npm run release` builds to your registry.
  # global.imageRegistry overrides the registry. Neither applies to a repository that names its own.
  registry: ""
  repository: keelson
  # Default: the chart's appVersion.
  tag: ""
  # sha256:HEX. It takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # In addition to global.imagePullSecrets.
  pullSecrets: []

# No TLS and no authentication: every pod that reaches the members has full access. Set it only when installing.
insecure: false

# A Secret whose key `secret` holds the output of `keelson secret new`. Unset: the chart generates one and keeps it.
# Set it where Helm cannot read the cluster: `helm template`, Argo CD.
existingSecret: ""
# Further names and IP addresses for the server certificates, such as those of a load balancer.
extraNames: []
# Publish the clients' ca.crt in the ConfigMap NAME-ca. This adds a Job, with a Role that can patch only that ConfigMap.
# It runs at every upgrade. Under Argo CD, delete the Job and sync after you rotate the secret, so that it runs again.
publishCa: false
# Serve keys over plain HTTP under /kv, for curl, fetch and EventSource (docs/http.md).
httpKeys: false
# Requests without a credential may read and watch what this role may read (docs/access-control.md). Unset: nothing.
guestRole: ""

# Roles and users in the format of --auth-users-file (docs/access-control.md). A change restarts no pod.
# What you remove is revoked, so pass these values to every upgrade, and to an installation that restores a backup.
auth:
  roles: []
  users: []
  # A Secret with one password per key. A user's `password-file` names the key.
  passwordsSecret: ""

persistence:
  size: 8Gi
  # Unset: the cluster's default.
  storageClass: ""
  # The data directory, relative to the volume's root. Change it only to restore an earlier state (docs/kubernetes.md).
  directory: keelson

backup:
  # s3://bucket/folder or azblob://container/folder. Unset: no backup.
  url: ""
  # A Secret of variables for the object store, such as AWS_ACCESS_KEY_ID or AZURE_STORAGE_KEY. Or set serviceAccountName.
  credentialsSecret: ""
  # A Secret whose key `key` encrypts the backup.
  keySecret: ""
  # Restore the backup if every volume is empty.
  restoreIfEmpty: false
  # The URL of another cluster's backup, which is only read. Empty volumes start as a copy of it, as for staging.
  # It needs the same keySecret as that cluster, and credentials that can read.
  restoreFrom: ""
  # A cron schedule, such as "17 3 * * *", on which a CronJob runs `keelson backup verify`. Unset: never.
  verifySchedule: ""

# With replicas=0: runs `keelson ARGS --data-dir=...` once, as a Job, on the volume of the pod with this ordinal.
# `recover` and `backup` also get the backup's URL and key.
offline:
  ordinal: 0
  args: []

service:
  type: ClusterIP
  port: 2379
  annotations: {}

# Both need the Prometheus Operator. alerts adds the rules of deploy/alerts.yml for this release's members.
monitoring:
  serviceMonitor: false
  alerts: false
  interval: 30s
  # Labels by which your Prometheus selects these objects.
  labels: {}

# Set limits.memory by docs/sizing.md: a member's value cache grows to a quarter of it, or else of the node's memory.
resources:
  requests: { cpu: 250m, memory: 512Mi }
# Threads for client connections (docs/sizing.md). auto follows resources.limits, or else the node's cores and
# requests.memory. It starts none with fewer than three cores or less than 1.6 GB. With four cores and 5 GB, the log
# and the database get a thread each too. 0 turns all of them off.
frontThreads: auto
# The readiness probe's periodSeconds and timeoutSeconds (default: the election timeout) and failureThreshold (default: 2).
# Raise timeoutSeconds if a CPU limit or overload can delay reads for that long: all pods could leave the Service at once.
# A failed member then stays in the Service for longer, so locks need a longer TTL.
readiness: {}

# required: at most one member per node. preferred: members share a node if they must, as on a one-node test cluster.
antiAffinity: required
# The pods' affinity. A podAntiAffinity in it replaces the one above.
affinity: {}
# Unset: spread over zones where possible.
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
# An existing ServiceAccount for the members and the Jobs, for example with access to the object store or a pull secret.
serviceAccountName: ""
podAnnotations: {}
podLabels: {}
# true: leave out the user and group IDs below that are 65534, because OpenShift assigns its own. auto: detect it.
openShift: auto
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65534
  runAsGroup: 65534
  fsGroup: 65534
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }

# Further flags, such as --auto-compaction-retention=1h. Each replaces the chart's flag of the same name.
extraArgs: []
# Further variables. Each replaces an earlier one of the same name, also the chart's, and $(NAME) gets the new value.
extraEnv: []
# For example a private CA, with AWS_CA_BUNDLE in extraEnv or --auth-oidc-ca-file in extraArgs.
# A mount at /tmp replaces the emptyDir in which commands unpack the backup. Every pod mounts it, so use an ephemeral
# volume: one ReadWriteOnce claim would keep members from starting.
extraVolumes: []
extraVolumeMounts: []
