# docs/operations/kubernetes.md has the procedures.

# The name of the objects, which cannot change later. Empty: that of the release, with -kvd appended
# unless it contains kvd. nameOverride replaces this word.
fullnameOverride: ""
nameOverride: ""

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
  # Optional: the part before the repository, and sha256:DIGITS after the tag.
  registry: ""
  digest: ""
  pullPolicy: IfNotPresent
  # Names of Secrets. The value imagePullSecrets adds to them.
  pullSecrets: []

# Each node requests both, and is limited to the memory. The first start derives the data limit
# from the memory. The Jobs that back up and restore get the same, because they load all data.
cpu: 500m
memory: 1Gi
# Further requests and limits of every container, for example {limits: {cpu: 2}}.
resources: {}

# The volume of each node. Kubernetes allows no later change of these values.
storage:
  size: 10Gi
  # Empty: the default StorageClass.
  className: ""

# The Service for clients. It also takes clusterIP, externalIPs, externalTrafficPolicy,
# internalTrafficPolicy, loadBalancerClass, loadBalancerIP, sessionAffinity and sessionAffinityConfig.
service:
  # Empty is ClusterIP. NodePort and LoadBalancer need users, client certificates or source ranges.
  type: ""
  annotations: {}
  loadBalancerSourceRanges: []
  # Also those of the Service NAME-shards. The pods keep their ports.
  ports: {client: 4700, redis: 4703, sentinel: 26379}
  # By the same names. Absent: Kubernetes chooses.
  nodePorts: {}
  # For example [{name: http, port: 4702}].
  extraPorts: []
  # The Service NAME-peers.
  headless:
    annotations: {}

# A node serves for this long after the deletion of its pod, while the proxies take it out.
preStopSleepSeconds: 5
# null: 30 more than that.
terminationGracePeriodSeconds: null

# The timing of the nodes' probes, for example {periodSeconds: 5, failureThreshold: 12}.
startupProbe: {}
livenessProbe: {}
readinessProbe: {}

# Opens port 26379, which answers as a Redis Sentinel. StackExchange.Redis needs it to fail over.
sentinel: false

# Further options of kvd, for example {log-level: debug}.
options: {}

# Settings of the cluster, for example {history-age: 1h}. A Job applies them, and restarts no node.
# A setting that you remove here keeps its value.
settings: {}

# A hook runs kvctl apply as root after each install, upgrade and rollback. If it fails, Helm fails.
apply:
  # Users, roles, quotas, protected prefixes and settings, as a map or as the text of a file:
  #   users:
  #     shop: {roles: [shop], passwords: [{file: /run/secrets/shop/password}, {env: SHOP_NEXT}]}
  # Prefer a text: with --reuse-values Helm keeps each entry of a map, even if it is set to null.
  # document: ""
  # true deletes what the document's sections lack. "force" adds --yes, which allows the deletion of
  # more than half of a section.
  prune: false
  # Names of Secrets. Each key is the file /run/secrets/SECRET/KEY.
  secrets: []
  # Names of Secrets. Each key is a variable.
  envSecrets: []

tls:
  # A Secret with tls.crt and tls.key turns on TLS for clients and between the nodes.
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
  # The Secret or the ConfigMap with the CAs, and the key in it. Empty: the certificate's Secret.
  caSecret: ""
  caConfigMap: ""
  caKey: ca.crt
  # Refuses clients without a certificate of these CAs.
  requireClientCert: false
  # A Secret with tls.crt and tls.key, which the Jobs, the controllers and Prometheus then present.
  # Empty: cert-manager issues the Secret NAME-client-tls.
  clientSecret: ""

# A Secret with the key "password". A new cluster begins with users on, and with this password for
# root. More than one node then need TLS.
rootPasswordSecret: ""

backup:
  # Each of claim and remote turns on the CronJob.
  # An existing PersistentVolumeClaim. It holds the newest `keep` backups, without encryption.
  claim: ""
  # A path of rclone for this release alone, such as store:BUCKET/orders. It gets each backup.
  remote: ""
  # The public keys of age that the copies are encrypted for. [none]: no encryption.
  recipients: []
  # A Secret with variables for rclone, such as RCLONE_CONFIG_STORE_TYPE. A restore uses it too.
  rcloneSecret: ""
  schedule: "0 * * * *"
  keep: 48
  # With true, the backups hold no deleted or replaced value.
  noHistory: false

restore:
  # The PersistentVolumeClaim or the path of rclone with the backups. While one of them is set, the
  # release only restores.
  claim: ""
  remote: ""
  # For a remote: a Secret whose key "identity" is the private key of age.
  identitySecret: ""
  # A backup's file, the folder of a set of shards, or a cluster's id in quotes. Empty: the newest
  # backup.
  path: ""

# For the Prometheus Operator.
monitoring:
  podMonitor: false
  # The alerts cover all clusters that a Prometheus scrapes: enable them in one release. In the
  # others, "own" adds only the alert that this release has no running pod.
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
  # Further rules, such as for the port of a sidecar.
  extraIngress: []

# "preferred" or "required". Pods stay pending if a requirement cannot be met.
spread:
  # A host of its own for each node.
  hosts: preferred
  # Evenly over three or more zones.
  zones: preferred

# podAntiAffinity replaces spread.hosts, and the constraints replace spread.zones. Leave out their
# labelSelector: it is then that of the nodes of the same shard. Other pods get only nodeAffinity.
affinity: {}
topologySpreadConstraints: []

# For the pods of the nodes. They can mount the volume "data" and extraVolumes. The values
# extraInitContainers and sidecars add to them.
initContainers: []
extraContainers: []

# For all objects and pods, but not for the nodes' claims. The labels of selectors win.
commonLabels: {}
# For all objects; for the StatefulSets and the Deployment.
commonAnnotations: {}
workloadAnnotations: {}
# Further objects, as maps or texts. They may use templates.
extraDeploy: []
# For the names in the certificate of cert-manager.
clusterDomain: cluster.local

# The rest is for all pods: the nodes, the Jobs and the controllers.
serviceAccount:
  # The hook then has a second account, whose name ends in -prepare.
  create: false
  # Empty: the name of the objects with create, and else the default account.
  name: ""
  annotations: {}
# Each field replaces the chart's, where runAsUser, runAsGroup and fsGroup are 10001.
podSecurityContext: {}
# Leaves out these three ids, so that OpenShift assigns them.
openshift: false
# Each field replaces that of the chart's containers. It is also named securityContext.
containerSecurityContext: {}
# Items of env and envFrom, for the chart's containers but that of the hook NAME-prepare. The values
# extraEnvVars, env (a map), extraEnvVarsCM and extraEnvVarsSecret (a name each) add to them.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
runtimeClassName: ""
schedulerName: ""
hostAliases: []
dnsPolicy: ""
dnsConfig: {}
podAnnotations: {}
