# docs/operating/kubernetes.md has the procedures. image.repository and one source of certificates are required.

image:
  # The full name with its registry, such as registry.example.com/troupe. A short name could be a stranger's image.
  repository: ""
  # The default is the chart's version. The chart needs release 0.8 or later.
  tag: ""
  pullPolicy: IfNotPresent
  # The names of secrets.
  pullSecrets: []

tls:
  # Lets cert-manager create a CA for this cluster, and issue the certificates of the nodes and of the user admin.
  certManager: false
  # Or a secret with ca.crt, and with POD.crt and POD.key for each pod, as scripts/tls-secret.sh prints it.
  existingSecret: ""
  # With existingSecret: a secret with ca.crt, admin.crt and admin.key. The default is RELEASE-admin.
  adminSecret: ""
  # With existingSecret: both secrets have tls.crt and tls.key instead, so all pods share one certificate.
  shared: false
  # With certManager: the cluster's DNS domain, for the full names in the certificate.
  clusterDomain: cluster.local

# The number of pods, at least 3. Before you lower it, run `troupe decommission` for the pods that go.
replicas: 3

# Lets the first three pods create a cluster if all their volumes are empty. Turn it off once the cluster has formed, so
# that a loss of the volumes stops the pods instead of giving new clients an empty cluster.
bootstrap: true

# Gives each of the first three pods a Service, through which the nodes find each other without waiting for a DNS cache
# when all pods are new. Turn it off if your network does not let a pod reach itself through a Service (hairpin traffic).
seedServices: true

# serve        The nodes serve clients.
# restore      The nodes run, but only the CLI's pod reaches them, so that no client writes before a restore.
# maintenance  The pods mount their volumes and start no node, for `troupe-node recover`.
mode: serve

storage:
  # Kubernetes cannot change these two in an installed StatefulSet.
  size: 20Gi
  # The default is the cluster's default class.
  className: ""

# A node sizes its threads and memory budgets by the limits.
resources:
  requests:
    cpu: "1"
    memory: 2Gi
  limits:
    cpu: "2"
    memory: 2Gi

# Further flags of troupe-node, such as --replace-after=15m, and further entries of its container's `env`.
extraArgs: []
extraEnv: []

# Whether the pods must be on different machines and in different zones: required or preferred. Kubernetes schedules no
# pod on a machine without a zone label if zones are required.
spread:
  machines: required
  zones: preferred

# These apply to all pods of the chart.
nodeSelector: {}
nodeAffinity: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}

# RollingUpdate, or OnDelete, with which no pod restarts until you run scripts/rolling-restart.sh.
updateStrategy: RollingUpdate
# An update waits this long after each pod, so that DNS caches learn the pod's new address.
minReadySeconds: 30
# `helm upgrade` first waits this long for a healthy cluster. Without one, it fails and changes nothing.
healthTimeout: 2m

backup:
  # Where the continuous backup stores its restore points, as rclone:REMOTE:PATH. Without it, there is no backup.
  destination: ""
  every: 10s
  keep: 7d
  # A secret whose keys become environment variables of the backup's pod and the CLI's pod, such as
  # RCLONE_CONFIG_S3_TYPE.
  existingSecret: ""
  # An existing service account for those two pods, if your cloud grants access to storage that way.
  serviceAccountName: ""
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
      ephemeral-storage: 256Mi
    limits:
      memory: 512Mi

cli:
  # A restore needs ephemeral storage for up to three times the uncompressed data.
  resources:
    requests:
      cpu: 10m
      memory: 64Mi
      ephemeral-storage: 256Mi
    limits:
      memory: 512Mi

# These two need the Prometheus operator. The labels are those by which your Prometheus selects such objects.
podMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

# Limits who can connect to the nodes. Both lists have the form of `from` in a NetworkPolicy.
networkPolicy:
  enabled: false
  # Who may reach the ports for clients, which require TLS. With an empty list, everyone may.
  clients: []
  # Who may reach the port for metrics, which needs no credentials. With an empty list, nobody may.
  metrics: []
