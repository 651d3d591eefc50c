{{- include "kvd.eachShard" (list "kvd.nodes" .) }}
{{- define "kvd.nodes" }}
{{- if not (include "kvd.restores" .) }}
{{- $name := include "kvd.name" . -}}
# The size is not in the pod template, so that a resize restarts no node. The hook of the next
# upgrade compares its values with these.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-cluster
  {{- include "kvd.metadata" (list .) | nindent 2 }}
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
  {{- include "kvd.metadata" (list . .Values.workloadAnnotations) | nindent 2 }}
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
      {{- include "kvd.pod" $node | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default (add 30 $sleep) | int }}
      {{- include "kvd.placement" . | nindent 6 }}
      {{- with concat (.Values.initContainers | default list) (.Values.extraInitContainers | default list) }}
      initContainers: {{ toJson . }}
      {{- end }}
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
          {{- with include "kvd.envFrom" (list .) }}{{ trim . | nindent 10 }}{{ end }}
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
            {{- with include "kvd.extraEnv" . }}{{ trim . | nindent 12 }}{{ end }}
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
            {{- include "kvd.timing" (list .Values.startupProbe "periodSeconds" 2 "timeoutSeconds" 2 "failureThreshold" 900) | nindent 12 }}
          # It needs no majority: a restart would not bring the other pods back.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            {{- include "kvd.timing" (list .Values.livenessProbe "periodSeconds" 10 "timeoutSeconds" 5 "failureThreshold" 6) | nindent 12 }}
          # The node has the data and reaches a majority. This also works with TLS and users.
          readinessProbe:
            exec:
              command: [kvctl, --local, /var/lib/kvd/data, health]
            # The successes give a node that has rejoined the time to become a voter. The failures
            # keep the pods in the Service during an election.
            {{- include "kvd.timing" (list .Values.readinessProbe "periodSeconds" 3 "timeoutSeconds" 3 "successThreshold" 3 "failureThreshold" 3) | nindent 12 }}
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
            {{- end }}
        {{- range concat (.Values.extraContainers | default list) (.Values.sidecars | default list) }}
        - {{ toJson . }}
        {{- end }}
      {{- if $hasVolumes }}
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

{{- /* Takes the user's values of a probe, then the names and values of the defaults. */}}
{{- define "kvd.timing" -}}
{{- $fields := omit (first . | default dict) "enabled" }}
{{- range rest . | chunk 2 }}
{{- $fields = merge $fields (dict (first .) (last .)) }}
{{- end }}
{{- toYaml $fields }}
{{- end }}

{{- /*
The affinity and the spread of one shard's nodes. The user's podAntiAffinity and constraints replace
those of the value spread. Where they lack a labelSelector, they get that of the shard.
*/}}
{{- define "kvd.placement" -}}
{{- $host := dict "topologyKey" "kubernetes.io/hostname" }}
{{- $apart := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $host)) }}
{{- if eq .Values.spread.hosts "required" }}
{{- $apart = dict "requiredDuringSchedulingIgnoredDuringExecution" (list $host) }}
{{- end }}
{{- $zones := dict "topologyKey" "topology.kubernetes.io/zone" "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway" }}
{{- if eq .Values.spread.zones "required" }}
{{- /* One of two zones would hold a majority. */}}
{{- $zones = merge (dict "minDomains" 3 "whenUnsatisfiable" "DoNotSchedule") $zones }}
{{- end }}
{{- $affinity := .Values.affinity | default dict | deepCopy }}
{{- $apart = $affinity.podAntiAffinity | default $apart }}
{{- $constraints := .Values.topologySpreadConstraints | default (list $zones) | deepCopy }}
{{- range concat $constraints ($apart.requiredDuringSchedulingIgnoredDuringExecution | default list) ($apart.preferredDuringSchedulingIgnoredDuringExecution | default list) }}
{{- $term := .podAffinityTerm | default . }}
{{- if not (hasKey $term "labelSelector") }}
{{- $_ := set $term "labelSelector" (dict "matchLabels" (include "kvd.selector" $ | fromYaml)) }}
{{- end }}
{{- end }}
{{- dict "affinity" (set $affinity "podAntiAffinity" $apart) "topologySpreadConstraints" $constraints | toYaml }}
{{- end }}
