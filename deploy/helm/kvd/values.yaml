# docs/operations/kubernetes.md has the procedures.

# 1, 3 or 5 nodes. Change the number with helm upgrade, and never with kubectl scale.
replicas: 3

# 0: one cluster without shards. Else so many shards, each with `replicas` nodes. Raising the number
# moves slots to the new shards. Run kvctl shard remove before you lower it.
shards: 0

# An upgrade stops if a node is down and the restart of another would lose the quorum. A new text
# here, such as the reason, lets one upgrade go on.
forceRollout: ""

image:
  # Required: no image is published. Build deploy/Dockerfile, and push it to your registry.
  repository: ""
  # Empty: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Each node requests both, and is limited to the memory. The first start derives the data limit
# from the memory. The Jobs that back up and restore get the same, because they load all data.
cpu: 500m
memory: 1Gi

# The volume of each node. Kubernetes allows no later change of these values.
storage:
  size: 10Gi
  # Empty: the default StorageClass.
  className: ""

# Opens port 26379, which answers as a Redis Sentinel. StackExchange.Redis needs it to fail over.
sentinel: false

# Further options of kvd, for example {log-level: debug}.
options: {}

tls:
  # A Secret with tls.crt, tls.key and ca.crt turns on TLS for clients and between the nodes.
  secret: ""
  # Or cert-manager issues the Secret NAME-tls.
  certManager:
    enabled: false
    # For example {kind: ClusterIssuer, name: internal}. Empty: a CA for this cluster alone.
    issuerRef: {}
    # Further names for the certificate.
    dnsNames: []
  # "allow" also serves plain connections. It is the step between no TLS and "require".
  mode: require

# A Secret with the key "password". A new cluster begins with users on, and with this password for
# root. More than one node then need TLS.
rootPasswordSecret: ""

backup:
  # An existing PersistentVolumeClaim turns on the CronJob.
  claim: ""
  schedule: "0 * * * *"
  keep: 48
  # With true, the backups hold no deleted or replaced value.
  noHistory: false

restore:
  # The PersistentVolumeClaim with the backups. While it is set, the release only restores.
  claim: ""
  # A file in that volume, or the folder of a set of shards. Empty: the newest backup.
  path: ""

# For the Prometheus Operator.
monitoring:
  podMonitor: false
  # The alerts cover all clusters that a Prometheus scrapes: enable them in one release.
  prometheusRule: false
  # The labels by which your Prometheus selects these objects.
  labels: {}
  # With users on: a Secret with the "username" and "password" of any user.
  loginSecret: ""

networkPolicy:
  enabled: false
  # The sources that reach the ports for clients, as in "from" of a NetworkPolicy.
  clients:
    - podSelector: {}
  # The sources that reach the HTTP port, such as Prometheus.
  monitoring: []

# "preferred" or "required". Pods stay pending if a requirement cannot be met.
spread:
  # A host of its own for each node.
  hosts: preferred
  # Evenly over three or more zones.
  zones: preferred

# For the nodes and the Jobs.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
