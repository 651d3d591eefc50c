{{- include "kvd.eachShard" (list "kvd.nodes" .) }}
{{- define "kvd.nodes" }}
{{- if not (include "kvd.restores" .) }}
{{- $name := include "kvd.name" . }}
{{- $labels := include "kvd.labels" . -}}
# The size is not in the pod template, so that a resize restarts no node. The hook of the next
# upgrade compares its values with these.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-cluster
  labels: {{ $labels }}
data:
  REPLICAS: {{ quote .Values.replicas }}
  TLS: {{ include "kvd.tlsMode" . | quote }}
  {{- if .Values.tls.requireClientCert }}
  CLIENT_CERT: require
  {{- end }}
  USERS: {{ empty .Values.rootPasswordSecret | not | quote }}
  POD: {{ include "kvd.nodePodDigest" . }}
  {{- with .Values.forceRollout }}
  FORCE: {{ include "kvd.digest" . }}
  {{- end }}
  {{- with .Values.shards }}
  SHARDS: {{ quote . }}
  {{- end }}
---
{{ include "kvd.statefulSet" . }}
{{- end }}
{{- end }}

{{- /* It changes exactly when an upgrade replaces the pods. */}}
{{- define "kvd.nodePodDigest" -}}
{{ include "kvd.digest" (include "kvd.statefulSet" . | fromYaml).spec.template }}
{{- end }}

{{- define "kvd.statefulSet" }}
{{- $name := include "kvd.name" . }}
{{- $selector := include "kvd.selector" . }}
{{- $node := set (omit . "isNode") "isNode" true }}
{{- $sleep := hasKey .Values "preStopSleepSeconds" | ternary .Values.preStopSleepSeconds 5 | int }}
{{- $tls := include "kvd.tlsSecret" . }}
{{- $hasVolumes := or $tls .Values.rootPasswordSecret .Values.extraVolumes -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "kvd.labels" . }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  # No pod becomes ready alone.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ $selector }}
  template:
    {{- if .Values.shards }}
    {{- include "kvd.podMetadata" (list . "kvd.selector" "kvd.shardLabels") | nindent 4 }}
    {{- else }}
    {{- include "kvd.podMetadata" (list . "kvd.selector") | nindent 4 }}
    {{- end }}
    spec:
      {{- include "kvd.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add 30 $sleep }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.spread.hosts "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ $selector }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ $selector }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          {{- if eq .Values.spread.zones "required" }}
          # One of two zones would hold a majority.
          minDomains: 3
          whenUnsatisfiable: DoNotSchedule
          {{- else }}
          whenUnsatisfiable: ScheduleAnyway
          {{- end }}
          labelSelector:
            matchLabels: {{ $selector }}
      containers:
        - name: kvd
          {{- include "kvd.container" . | nindent 10 }}
          {{- include "kvd.nodeResources" . | nindent 10 }}
          {{- include "kvd.script" (.Files.Get "files/start.sh") | nindent 10 }}
          {{- with .Values.options }}
          args:
            {{- range $option, $value := . }}
            - {{ print "--" $option "=" (include "kvd.word" $value) | quote }}
            {{- end }}
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: KVD_CLUSTER
              value: $(POD_NAMESPACE){{ if ne $name "kvd" }}.{{ $name }}{{ end }}
            - name: KVD_MEMBERS
              value: ""
            - name: KVD_REJOIN
              value: "true"
            - name: KVD_CLIENT_ADDRESS
              value: $(POD_NAME).{{ $name }}-peers.$(POD_NAMESPACE).svc:4700
            # Sentinel clients then follow the leader.
            - name: KVD_REDIS_ADDRESS
              value: $(POD_NAME).{{ $name }}-peers.$(POD_NAMESPACE).svc:4703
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
                configMapKeyRef: {name: {{ $name }}-cluster, key: REPLICAS}
            {{- if .Values.shards }}
            - {name: KVD_SHARDED, value: "true"}
            {{- end }}
            {{- if .Values.sentinel }}
            - {name: KVD_SENTINEL_LISTEN, value: ":26379"}
            {{- end }}
            {{- if $tls }}
            - {name: KVD_TLS, value: {{ .Values.tls.mode }}}
            - {name: KVD_PEER_TLS, value: {{ .Values.tls.mode }}}
            - {name: KVD_TLS_CERT, value: /run/kvd/tls.crt}
            - {name: KVD_TLS_KEY, value: /run/kvd/tls.key}
            - {name: KVD_TLS_CA, value: /run/kvd/ca.crt}
            {{- if .Values.tls.requireClientCert }}
            - {name: KVD_TLS_CLIENT_CERT, value: require}
            {{- end }}
            - {name: KVCTL_ENDPOINTS, value: $(KVD_CLIENT_ADDRESS)}
            {{- end }}
            {{- if .Values.rootPasswordSecret }}
            - {name: KVD_ROOT_PASSWORD_FILE, value: /run/kvd/password}
            {{- end }}
            {{- with include "kvd.login" $node }}{{ trim . | nindent 12 }}{{ end }}
          ports:
            - {name: client, containerPort: 4700}
            - {name: peer, containerPort: 4701}
            - {name: http, containerPort: 4702}
            - {name: redis, containerPort: 4703}
            {{- if .Values.sentinel }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          # It also passes while the node loads or fetches its data, however long that takes.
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
          {{- with $sleep }}
          # The node serves until the proxies have taken its pod out of the Services.
          lifecycle:
            preStop:
              exec:
                command: [sleep, {{ quote . }}]
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvd}
      {{- if $hasVolumes }}
            {{- include "kvd.mounts" . | nindent 12 }}
      volumes:
        {{- include "kvd.volumes" $node | nindent 8 }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        # Kubernetes allows no change of them.
        labels: {{ $selector }}
      spec:
        {{- include "kvd.claim" . | nindent 8 }}
{{- end }}
