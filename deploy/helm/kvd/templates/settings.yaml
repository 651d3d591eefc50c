{{- /* With shards, the Job that adds them also applies the settings. */}}
{{- if and .Values.settings (not .Values.shards) (not (include "kvd.restores" .)) }}
{{- $pod := include "kvd.settingsPod" . -}}
# No hook: an upgrade must succeed while the cluster is down. A Job cannot change, so its name does.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "kvd.name" . }}-settings-{{ sha256sum $pod | trunc 6 }}
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  template:
    {{- $pod | nindent 4 }}
{{- end }}

{{- define "kvd.settingsPod" -}}
{{ include "kvd.jobPod" . }}
  containers:
    - name: settings
      {{- include "kvd.container" . | nindent 6 }}
      {{- include "kvd.resources" (list . "10m" "64Mi" "64Mi") | nindent 6 }}
      {{- include "kvd.script" (print (.Files.Get "files/settings.sh") "apply_settings") | nindent 6 }}
      {{- include "kvd.envFrom" (list .) | indent 6 }}
      env:
        {{- include "kvd.settings" . | nindent 8 }}
        {{- include "kvd.jobEnv" . | nindent 8 }}
      volumeMounts:
        {{- include "kvd.mounts" . | nindent 8 }}
  volumes:
    {{- include "kvd.volumes" . | nindent 4 }}
{{- end }}

{{- /* The variable of files/settings.sh. */}}
{{- define "kvd.settings" -}}
{{- $lines := list }}
{{- range $name, $value := .Values.settings }}
{{- if not (kindIs "invalid" $value) }}
{{- $lines = append $lines (print $name " " (include "kvd.word" $value)) }}
{{- end }}
{{- end -}}
- {name: SETTINGS, value: {{ join "\n" $lines | replace "$" "$$" | quote }}}
{{- end }}
