# Three nodes in the current namespace: kubectl apply -k deploy/kubernetes
# See docs/operations/kubernetes.md.

# Gives each pod a name in DNS. Pods must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: kvd-peers
  labels: {app.kubernetes.io/name: kvd}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: kvd}
  ports:
    - {name: client, port: 4700, targetPort: client}
    - {name: peer, port: 4701, targetPort: peer}
    - {name: http, port: 4702, targetPort: http}
---
# For clients: the pods that serve.
apiVersion: v1
kind: Service
metadata:
  name: kvd
  labels: {app.kubernetes.io/name: kvd}
spec:
  selector: {app.kubernetes.io/name: kvd}
  ports:
    - {name: client, port: 4700, targetPort: client}
    - {name: redis, port: 4703, targetPort: redis}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvd
  labels: {app.kubernetes.io/name: kvd}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: kvd}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvd
  labels: {app.kubernetes.io/name: kvd}
spec:
  serviceName: kvd-peers
  # As many as KVD_MEMBERS names.
  replicas: 3
  # No pod becomes ready alone.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: kvd}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kvd}
    spec:
      # The Services would set variables that begin with KVD_, like the options.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise each start would make the files writable for the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: kvd}
      containers:
        - name: kvd
          image: kvd
          imagePullPolicy: IfNotPresent
          # Pod kvd-0 is the first member 1.
          command: [sh, -c, 'exec kvd --node-id "$((${POD_NAME##*-} + 1))"']
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: KVD_CLUSTER
              value: $(POD_NAMESPACE)
            - name: KVD_MEMBERS
              value: 1=kvd-0.kvd-peers:4701,2=kvd-1.kvd-peers:4701,3=kvd-2.kvd-peers:4701
            - name: KVD_REJOIN
              value: "true"
            - name: KVD_CLIENT_ADDRESS
              value: $(POD_NAME).kvd-peers.$(POD_NAMESPACE).svc:4700
            # The volume's own directory belongs to root.
            - name: KVD_DATA_DIR
              value: /var/lib/kvd/data
            # Where pods have public addresses, use TLS and users, or "any" and a NetworkPolicy.
            - name: KVD_OPEN_TO
              value: private
          ports:
            - {name: client, containerPort: 4700}
            - {name: peer, containerPort: 4701}
            - {name: http, containerPort: 4702}
            - {name: redis, containerPort: 4703}
          # Half an hour to load the data, or to wait for a join.
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
          # It needs no majority: a restart would not bring the other pods back.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The node has the data and reaches a majority. This also works with TLS and users.
          readinessProbe:
            exec:
              command: [kvctl, --local, /var/lib/kvd/data, health]
            periodSeconds: 3
            timeoutSeconds: 3
            # Gives a node that has rejoined the time to become a voter.
            successThreshold: 3
            # An election does not take the pods out of the Service.
            failureThreshold: 3
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            # The first start derives max-data-bytes from this limit.
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvd}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {app.kubernetes.io/name: kvd}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
