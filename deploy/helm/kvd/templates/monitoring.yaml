{{- $name := include "kvd.name" . }}
{{- $labels := merge (include "kvd.labels" . | fromYaml) .Values.monitoring.labels | toJson }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  selector:
    matchLabels: {{ include (empty .Values.shards | ternary "kvd.labels" "kvd.shardLabels") . }}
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
          secret: {name: {{ quote . }}, key: ca.crt}
      {{- end }}
      {{- with .Values.monitoring.loginSecret }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
{{- end }}
{{- if .Values.monitoring.prometheusRule }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  {{- .Files.Get "files/kvd.rules.yml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
