{{- if and .Values.shards (not (include "kvd.restores" .)) }}
{{- $name := include "kvd.name" . }}
{{- $ports := include "kvd.ports" . | fromYaml }}
{{- $labels := include "kvd.controllerLabels" . -}}
# Clients that route read the map from any shard.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-shards
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  selector: {{ include "kvd.shardLabels" . }}
  ports:
    - {name: client, port: {{ $ports.client }}, targetPort: client}
    - {name: redis, port: {{ $ports.redis }}, targetPort: redis}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-controller
  {{- include "kvd.metadata" (list . .Values.workloadAnnotations) | nindent 2 }}
spec:
  replicas: 2
  selector:
    matchLabels: {{ $labels }}
  template:
    {{- include "kvd.podMetadata" (list . "kvd.controllerLabels") | nindent 4 }}
    spec:
      {{- include "kvd.pod" . | nindent 6 }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ $labels }}
      containers:
        - name: controller
          # After an upgrade, the version for links becomes active long after the Job has ended.
          # An image of 0.11.0 has no links.
          command:
            - sh
            - -c
            - |
              case $(kvctl shard controller --help) in
              *--link*) exec kvctl shard controller --link ;;
              *) exec kvctl shard controller ;;
              esac
          env:
            - {name: KVCTL_ENDPOINTS, value: "{{ $name }}:{{ $ports.client }},{{ $name }}-shards:{{ $ports.client }}"}
            {{- include "kvd.login" . | nindent 12 }}
            {{- include "kvd.extraEnv" . | indent 12 }}
          {{- include "kvd.mover" . | nindent 10 }}
      volumes:
        {{- include "kvd.volumes" . | nindent 8 }}
---
# No hook: the moves may take longer than Helm waits. A Job cannot change, so its name does.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-rebalance-{{ list .Values .Chart.Version .Release.IsInstall | toJson | sha256sum | trunc 6 }}
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  template:
    {{- include "kvd.jobPod" . | nindent 4 }}
      containers:
        - name: rebalance
          {{- include "kvd.script" (print (.Files.Get "files/settings.sh") (.Files.Get "files/rebalance.sh")) | nindent 10 }}
          args: {{ include "kvd.allEndpoints" . | splitList " " | rest | toJson }}
          env:
            - {name: IS_INSTALL, value: {{ quote .Release.IsInstall }}}
            {{- include "kvd.settings" . | nindent 12 }}
            {{- include "kvd.jobEnv" . | nindent 12 }}
          {{- include "kvd.mover" . | nindent 10 }}
      volumes:
        {{- include "kvd.volumes" . | nindent 8 }}
{{- end }}

{{- define "kvd.mover" -}}
{{ include "kvd.container" . }}
{{- include "kvd.envFrom" (list .) }}
# A piece of a move may hold a value of the largest size.
{{ include "kvd.resources" (list . "50m" "64Mi" "256Mi") }}
volumeMounts:
  {{- include "kvd.mounts" . | nindent 2 }}
{{- end }}
