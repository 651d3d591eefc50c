{{- $name := include "kvd.name" . }}
{{- $labels := merge (include "kvd.selector" . | fromYaml) .Values.monitoring.labels (include "kvd.labels" . | fromYaml) | toJson }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
  annotations: {{ .Values.commonAnnotations | default dict | toJson }}
spec:
  selector:
    matchLabels: {{ include (empty .Values.shards | ternary "kvd.selector" "kvd.shardLabels") . }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: 15s
      relabelings:
        # The alerts expect a job for each cluster, with a name that begins with "kvd".
        - action: replace
          targetLabel: job
          sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_name]
          replacement: kvd/{{ .Release.Namespace }}/$1
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- with include "kvd.tlsSecret" . }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ $.Release.Namespace }}.svc
        ca:
          {{- include "kvd.ca" $ | nindent 10 }}
        {{- if $.Values.tls.requireClientCert }}
        cert:
          secret: {name: {{ include "kvd.clientSecret" $ | quote }}, key: tls.crt}
        keySecret: {name: {{ include "kvd.clientSecret" $ | quote }}, key: tls.key}
        {{- end }}
      {{- end }}
      {{- with .Values.monitoring.loginSecret }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
{{- end }}
{{- if .Values.monitoring.prometheusRule }}
{{- $rules := .Files.Get "files/kvd.rules.yml" | fromYaml }}
{{- /* A pending pod is no target. Only the release knows the jobs that should have one. */}}
{{- if .Values.monitoring.podMonitor }}
{{- $absent := list }}
{{- range include "kvd.eachShard" (list "kvd.name" .) | trim | splitList "\n---\n" }}
{{- $absent = append $absent (printf "absent(up{job=\"kvd/%s/%s\"})" $.Release.Namespace .) }}
{{- end }}
{{- range $group := $rules.groups }}
{{- range $rule := .rules }}
{{- if ne $rule.alert "KvdNoNodes" }}
{{- else if kindIs "bool" $.Values.monitoring.prometheusRule }}
{{- $_ := set $rule "expr" (printf "%s or (%s)" (join " or " $absent) (trim $rule.expr)) }}
{{- else }}
{{- $rules = dict "groups" (list (set $group "rules" (list (set $rule "expr" (join " or " $absent))))) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
  annotations: {{ .Values.commonAnnotations | default dict | toJson }}
spec:
  {{- toYaml $rules | nindent 2 }}
{{- end }}
