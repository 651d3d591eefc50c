# The values that the chart shares with other charts of etcd and Valkey, in each spelling.
fullnameOverride: store
clusterDomain: corp.example
commonAnnotations: {owner: shop}
workloadAnnotations: {reload: "yes"}
image:
  registry: mirror.example:5000
  tag: "13"
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullSecrets: [first]
imagePullSecrets: [first, {name: second}]

affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: pool, operator: In, values: [data]}]}]
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack}]
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 1
        podAffinityTerm: {topologyKey: row, labelSelector: {matchLabels: {app: batch}}}
topologySpreadConstraints: [{topologyKey: hall, maxSkew: 2, whenUnsatisfiable: DoNotSchedule}]
schedulerName: packer
runtimeClassName: sandbox
hostAliases: [{ip: 192.0.2.1, hostnames: [s3.example]}]
dnsPolicy: ClusterFirst
dnsConfig: {options: [{name: ndots, value: "2"}]}
terminationGracePeriodSeconds: 90
podSecurityContext: {enabled: true, fsGroup: 10001}
containerSecurityContext: {enabled: true, runAsUser: 10001, readOnlyRootFilesystem: false}
securityContext: {runAsNonRoot: true}
livenessProbe: {enabled: true, initialDelaySeconds: 0, failureThreshold: 12}
readinessProbe: {successThreshold: 1}

extraEnv: [{name: TZ, value: UTC}]
extraEnvVars: [{name: HOST, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
env: {LARGE: 10000000}
extraEnvFrom: [{configMapRef: {name: proxy}}]
extraEnvVarsCM: plain
extraEnvVarsSecret: hidden

extraVolumes: [{name: audit, emptyDir: {}}]
initContainers:
  - name: first
    image: busybox
    volumeMounts: [{name: data, mountPath: /data}]
    securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
extraInitContainers: [{name: second, image: busybox, securityContext: *restricted}]
extraContainers:
  - name: shipper
    image: busybox
    args: ["{{ not a template }}"]
    volumeMounts: [{name: audit, mountPath: /audit}]
    securityContext: *restricted
sidecars: [{name: proxy, image: busybox, securityContext: *restricted}]

service:
  type: NodePort
  ports: {client: 2379, redis: 6379}
  nodePorts: {client: ""}
  extraPorts: [{name: http, port: 4702}]
  sessionAffinity: ClientIP
  internalTrafficPolicy: Cluster
  annotations: {owner: edge}
  headless: {annotations: {peers: "yes"}}
networkPolicy:
  extraIngress: [{ports: [{port: 9121}]}]
extraDeploy:
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: "{{ .Release.Name }}-map"}}
  - |
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: {{ .Release.Name }}-text}

apply:
  document:
    users:
      root: {roles: [root]}
      shop: {roles: [shop], passwords: [{file: /run/secrets/shop/password}, {env: SHOP_NEXT}]}
    settings: {lease-limit: 2000000}
  prune: force
  secrets: [shop]
  envSecrets: [next]
