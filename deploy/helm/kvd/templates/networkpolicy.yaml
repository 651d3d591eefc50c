{{- include "kvd.eachShard" (list "kvd.networkPolicy" .) }}
{{- define "kvd.networkPolicy" }}
{{- if .Values.networkPolicy.enabled }}
{{- $selector := include "kvd.selector" . -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "kvd.name" . }}
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ $selector }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 4700}, {port: 4701}, {port: 4702}]
      from:
        - podSelector:
            matchLabels: {{ $selector }}
    - ports: [{port: 4700}]
      from:
        - podSelector:
            matchLabels: {{ include "kvd.jobLabels" . }}
        {{- if .Values.shards }}
        - podSelector:
            matchLabels: {{ include "kvd.controllerLabels" . }}
        # For the links between shards, and for kvctl in the pod of a node.
        - podSelector:
            matchLabels: {{ include "kvd.shardLabels" . }}
        {{- end }}
    {{- /* A rule with an empty list would admit all sources. */}}
    {{- with .Values.networkPolicy.clients }}
    - ports: [{port: 4700}, {port: 4703}{{ if $.Values.sentinel }}, {port: 26379}{{ end }}]
      from: {{ toJson . }}
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - ports: [{port: 4702}]
      from: {{ toJson . }}
    {{- end }}
    {{- range .Values.networkPolicy.extraIngress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
{{- end }}
