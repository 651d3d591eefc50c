{{- if and (.Values.apply).document (not (include "kvd.restores" .)) }}
{{- $name := include "kvd.name" . }}
{{- $apply := .Values.apply -}}
# It names the files and variables of secrets, and holds none.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-apply
  {{- include "kvd.metadata" (list .) | nindent 2 }}
data:
  document.yaml: {{ include "kvd.document" $apply.document | toJson }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-apply
  {{- include "kvd.metadata" (list . (include "kvd.jobHook" "post-install,post-upgrade,post-rollback" | fromYaml)) | nindent 2 }}
spec:
  backoffLimit: 0
  # Above Helm's default timeout: a cluster that starts slowly still gets its users.
  activeDeadlineSeconds: 3600
  ttlSecondsAfterFinished: 86400
  template:
    {{- include "kvd.jobPod" . | nindent 4 }}
      containers:
        - name: apply
          {{- include "kvd.container" . | nindent 10 }}
          {{- include "kvd.resources" (list . "50m" "64Mi" "256Mi") | nindent 10 }}
          {{- include "kvd.script" (.Files.Get "files/apply.sh") | nindent 10 }}
          args: [/run/kvd-apply/document.yaml{{ if $apply.prune }}, --prune{{ end }}{{ if eq (toString $apply.prune) "force" }}, --yes{{ end }}]
          {{- include "kvd.envFrom" (prepend ($apply.envSecrets | default list) .) | indent 10 }}
          env:
            {{- if .Values.shards }}
            - {name: SHARDS, value: {{ include "kvd.eachShard" (list "kvd.name" .) | trim | replace "\n---\n" " " | quote }}}
            {{- else }}
            - {name: SHARDS, value: ""}
            {{- end }}
            {{- include "kvd.jobEnv" . | nindent 12 }}
          volumeMounts:
            - {name: apply, mountPath: /run/kvd-apply, readOnly: true}
            {{- range $index, $secret := $apply.secrets }}
            - {name: apply-{{ $index }}, mountPath: /run/secrets/{{ $secret }}, readOnly: true}
            {{- end }}
            {{- include "kvd.mounts" . | nindent 12 }}
      volumes:
        - name: apply
          projected:
            defaultMode: 0440
            sources: [{configMap: {name: {{ $name }}-apply}}]
        {{- range $index, $secret := $apply.secrets }}
        - name: apply-{{ $index }}
          projected:
            defaultMode: 0440
            sources: [{secret: {name: {{ quote $secret }}}}]
        {{- end }}
        {{- include "kvd.volumes" . | nindent 8 }}
{{- end }}

{{- /* Takes a text or a map. An entry that a later file of values deletes is null. */}}
{{- define "kvd.document" -}}
{{- if kindIs "string" . }}{{ . }}
{{- else }}
{{- $document := deepCopy . }}
{{- range $section := values $document }}
{{- if kindIs "map" $section }}
{{- range $entry, $value := $section }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $section $entry }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- toYaml $document }}
{{ end }}
{{- end }}
