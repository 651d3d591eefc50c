{{- include "kvd.eachShard" (list "kvd.services" .) }}
{{- define "kvd.services" }}
{{- $name := include "kvd.name" . -}}
# Gives each pod a name in DNS. Pods must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  {{- include "kvd.metadata" (list . ((.Values.service).headless).annotations) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "kvd.selector" . }}
  ports:
    - {name: client, port: 4700, targetPort: client}
    - {name: peer, port: 4701, targetPort: peer}
    - {name: http, port: 4702, targetPort: http}
{{- if eq .shard 1 }}
{{- $service := .Values.service | default dict }}
---
# For clients: the pods that serve.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "kvd.metadata" (list . $service.annotations) | nindent 2 }}
spec:
  {{- /* Without a type here, an upgrade keeps the one that was set by hand. */}}
  {{- with include "kvd.fields" (omit $service "annotations" "headless" "ports" "nodePorts" "extraPorts") }}
  {{- trim . | nindent 2 }}
  {{- end }}
  selector: {{ include "kvd.selector" . }}
  ports:
    {{- range $port, $number := include "kvd.ports" . | fromYaml }}
    - {name: {{ $port }}, port: {{ $number }}, targetPort: {{ $port }}{{ with get ($service.nodePorts | default dict) $port }}, nodePort: {{ . }}{{ end }}}
    {{- end }}
    {{- range $service.extraPorts }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "kvd.selector" . }}
{{- end }}
