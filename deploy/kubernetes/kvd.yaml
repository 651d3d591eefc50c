# Three nodes in the current namespace: kubectl apply -k deploy/kubernetes
# Generated from deploy/helm/kvd by ./generate. See docs/operations/kubernetes.md.
---
# Source: kvd/templates/services.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvd
  labels: {"app.kubernetes.io/instance":"kvd","app.kubernetes.io/name":"kvd","app.kubernetes.io/part-of":"kvd"}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: kvd}
---
# Source: kvd/templates/nodes.yaml
# The size is not in the pod template, so that a resize restarts no node. The hook of the next
# upgrade compares its values with these.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kvd-cluster
  labels: {"app.kubernetes.io/instance":"kvd","app.kubernetes.io/name":"kvd","app.kubernetes.io/part-of":"kvd"}
data:
  REPLICAS: "3"
  TLS: "off"
  USERS: "false"
  POD: "7220f73160149ff0"
---
# Source: kvd/templates/services.yaml
# Gives each pod a name in DNS. Pods must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: kvd-peers
  labels: {"app.kubernetes.io/instance":"kvd","app.kubernetes.io/name":"kvd","app.kubernetes.io/part-of":"kvd"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: kvd}
  ports:
    - {name: client, port: 4700, targetPort: client}
    - {name: peer, port: 4701, targetPort: peer}
    - {name: http, port: 4702, targetPort: http}
---
# Source: kvd/templates/services.yaml
# For clients: the pods that serve.
apiVersion: v1
kind: Service
metadata:
  name: kvd
  labels: {"app.kubernetes.io/instance":"kvd","app.kubernetes.io/name":"kvd","app.kubernetes.io/part-of":"kvd"}
spec:
  selector: {app.kubernetes.io/name: kvd}
  ports:
    - {name: client, port: 4700, targetPort: client}
    - {name: redis, port: 4703, targetPort: redis}
---
# Source: kvd/templates/nodes.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvd
  labels: {"app.kubernetes.io/instance":"kvd","app.kubernetes.io/name":"kvd","app.kubernetes.io/part-of":"kvd"}
spec:
  serviceName: kvd-peers
  replicas: 3
  # No pod becomes ready alone.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: kvd}
  template:
    metadata:
      labels: {"app.kubernetes.io/component":"node","app.kubernetes.io/instance":"kvd","app.kubernetes.io/name":"kvd","app.kubernetes.io/part-of":"kvd"}
    spec:
      # The Services would set variables that begin with KVD_, like the options.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 35
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: kvd
              topologyKey: kubernetes.io/hostname
            weight: 100
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: kvd
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      containers:
        - name: kvd
          image: "kvd:latest"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          resources:
            requests: {"cpu":"500m","memory":"1Gi"}
            limits: {"memory":"1Gi"}
          command:
            - sh
            - -c
            - |
              #!/bin/sh
              # Starts the node of this pod. The arguments are further options of kvd.
              #
              # A pod with an empty volume names all pods as first members. So a new cluster begins only if all
              # volumes are empty. If another pod has a cluster, the option rejoin makes this one join it.
              set -eu
              name=${POD_NAME%-*}
              id=$((${POD_NAME##*-} + 1))
              data=$KVD_DATA_DIR
              volume=${data%/*}
              # An overlay of the plain manifests may name the members itself.
              [ -z "${KVD_MEMBERS:-}" ] || exec kvd --node-id "$id" "$@"
              fail() {
                  echo "$POD_NAME: $*" >&2
                  exit 1
              }
              address() {
                  echo "$name-$(($1 - 1)).$name-peers:4701"
              }
              if [ -e "$data/removed" ]; then
                  # The container restarts between the removal and the end of its pod. Only a later pod may join.
                  if [ "$(cat "$volume/pod")" = "$POD_UID" ] || [ "$id" -gt "$REPLICAS" ]; then
                      fail "this node was removed from the cluster. To add it again, delete the pod"
                  fi
                  [ "$REPLICAS" -gt 1 ] || fail "this node was removed, and no other pod is left: raise replicas"
                  echo "$POD_NAME: this node was removed earlier; its files move to $volume/removed" >&2
                  rm -rf "$volume/removed"
                  mv "$data" "$volume/removed"
              fi
              # A node must also start on a full volume.
              echo "$POD_UID" >"$volume/pod" || true
              if [ ! -e "$data/meta" ]; then
                  [ ! -e "$volume/restoring" ] || fail "the restore has not finished: uninstall, and repeat it"
                  [ "$id" -le "$REPLICAS" ] ||
                      fail "the cluster has $REPLICAS nodes: change replicas with helm, not with kubectl scale"
                  rm -f "$volume/founders"
              fi
              if [ -e "$data/joining" ]; then
                  others=
                  for each in $(seq "$REPLICAS"); do
                      [ "$each" = "$id" ] || others=$others${others:+,}$(address "$each")
                  done
                  exec kvd --join "${others:-$(address "$id")}" --peer-address "$(address "$id")" "$@"
              fi
              # A first member keeps the list with which it began, whatever size the cluster has now.
              founders=$REPLICAS
              if [ -s "$volume/founders" ]; then
                  read -r founders <"$volume/founders"
              else
                  echo "$founders" >"$volume/founders" || true
              fi
              members=
              for each in $(seq "$founders"); do
                  members=$members${members:+,}$each=$(address "$each")
              done
              exec kvd --node-id "$id" --members "$members" "$@"
            - sh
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
              value: ""
            - name: KVD_REJOIN
              value: "true"
            - name: KVD_CLIENT_ADDRESS
              value: $(POD_NAME).kvd-peers.$(POD_NAMESPACE).svc:4700
            # Sentinel clients then follow the leader.
            - name: KVD_REDIS_ADDRESS
              value: $(POD_NAME).kvd-peers.$(POD_NAMESPACE).svc:4703
            # Behind the Service the nodes look like one Redis. Only a new cluster takes this over.
            - name: KVD_REDIS_WIDE
              value: "true"
            # The volume's own directory belongs to root.
            - name: KVD_DATA_DIR
              value: /var/lib/kvd/data
            # Where pods have public addresses, use TLS and users, or "any" and a NetworkPolicy.
            - name: KVD_OPEN_TO
              value: private
            - name: POD_UID
              valueFrom:
                fieldRef: {fieldPath: metadata.uid}
            - name: REPLICAS
              valueFrom:
                configMapKeyRef: {name: kvd-cluster, key: REPLICAS}
          ports:
            - {name: client, containerPort: 4700}
            - {name: peer, containerPort: 4701}
            - {name: http, containerPort: 4702}
            - {name: redis, containerPort: 4703}
          # It also passes while the node loads or fetches its data, however long that takes.
          startupProbe:
            httpGet: {path: /livez, port: http}
            failureThreshold: 900
            periodSeconds: 2
            timeoutSeconds: 2
          # It needs no majority: a restart would not bring the other pods back.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            failureThreshold: 6
            periodSeconds: 10
            timeoutSeconds: 5
          # The node has the data and reaches a majority. This also works with TLS and users.
          readinessProbe:
            exec:
              command: [kvctl, --local, /var/lib/kvd/data, health]
            # The successes give a node that has rejoined the time to become a voter. The failures
            # keep the pods in the Service during an election.
            failureThreshold: 3
            periodSeconds: 3
            successThreshold: 3
            timeoutSeconds: 3
          # The node serves until the proxies have taken its pod out of the Services.
          lifecycle:
            preStop:
              exec:
                command: [sleep, "5"]
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvd}
  volumeClaimTemplates:
    - metadata:
        name: data
        # Kubernetes allows no change of them.
        labels: {app.kubernetes.io/name: kvd}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
