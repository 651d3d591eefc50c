{{- include "kvd.eachShard" (list "kvd.services" .) }}
{{- define "kvd.services" }}
{{- $name := include "kvd.name" . -}}
# Gives each pod a name in DNS. Pods must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: {{ include "kvd.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "kvd.selector" . }}
  ports:
    - {name: client, port: 4700, targetPort: client}
    - {name: peer, port: 4701, targetPort: peer}
    - {name: http, port: 4702, targetPort: http}
{{- if eq .shard 1 }}
---
# For clients: the pods that serve.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ include "kvd.labels" . }}
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- /* Without a type here, an upgrade keeps the one that was set by hand. */}}
  {{- range $field, $value := omit (.Values.service | default dict) "annotations" }}
  {{- if $value }}
  {{ $field }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  selector: {{ include "kvd.selector" . }}
  ports:
    - {name: client, port: 4700, targetPort: client}
    - {name: redis, port: 4703, targetPort: redis}
    {{- if .Values.sentinel }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{ include "kvd.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "kvd.selector" . }}
{{- end }}
