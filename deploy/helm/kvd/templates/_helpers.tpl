{{- define "kvd.release" -}}
{{ .Release.Name }}{{ if not (contains "kvd" .Release.Name) }}-kvd{{ end }}
{{- end }}

{{/*
The name of the objects. It is also the one label of the selector, which cannot change. Shard 1 has
the name of a release without shards, which can thus become that shard.
*/}}
{{- define "kvd.name" -}}
{{ include "kvd.release" . }}{{ if gt (int .shard) 1 }}-s{{ .shard }}{{ end }}
{{- end }}

{{/* Takes a template's name and the context. Renders it for each shard, with .shard; or once. */}}
{{- define "kvd.eachShard" -}}
{{- range until (max 1 (last .).Values.shards | int) }}
{{ if . }}---{{ end }}
{{ include (first $) (set (omit (last $) "shard") "shard" (add1 .)) }}
{{- end }}
{{- end }}

{{- define "kvd.labels" -}}
{app.kubernetes.io/name: {{ include "kvd.name" . }}}
{{- end }}

{{/* The Services and the disruption budget must not select the pods of Jobs. */}}
{{- define "kvd.jobLabels" -}}
{app.kubernetes.io/part-of: {{ include "kvd.release" . }}, app.kubernetes.io/component: job}
{{- end }}

{{- define "kvd.controllerLabels" -}}
{app.kubernetes.io/part-of: {{ include "kvd.release" . }}, app.kubernetes.io/component: controller}
{{- end }}

{{/* The nodes of all shards have these. */}}
{{- define "kvd.shardLabels" -}}
{app.kubernetes.io/part-of: {{ include "kvd.release" . }}, app.kubernetes.io/component: node}
{{- end }}

{{/* Empty without TLS. */}}
{{- define "kvd.tlsSecret" -}}
{{ if .Values.tls.certManager.enabled }}{{ include "kvd.release" . }}-tls
{{- else }}{{ .Values.tls.secret | default "" }}{{ end }}
{{- end }}

{{- define "kvd.tlsMode" -}}
{{ if include "kvd.tlsSecret" . }}{{ .Values.tls.mode }}{{ else }}off{{ end }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "kvd.pod" -}}
# The Services would set variables that begin with KVD_, like the options.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Otherwise each start would make the files writable for the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The template of a Job's pod, up to its containers. */}}
{{- define "kvd.jobPod" -}}
metadata:
  labels: {{ include "kvd.jobLabels" . }}
  annotations: {{ toJson .Values.podAnnotations }}
spec:
  restartPolicy: Never
  {{- include "kvd.pod" . | nindent 2 }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "kvd.container" -}}
image: {{ print .Values.image.repository ":" (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* Takes the text of a script. The container's args are its arguments. */}}
{{- define "kvd.script" -}}
command:
  - sh
  - -c
  - |
    {{- regexReplaceAll "\n+" (trim .) "\n" | nindent 4 }}
  - sh
{{- end }}

{{- define "kvd.resources" -}}
resources:
  requests: {cpu: {{ .Values.cpu }}, memory: {{ .Values.memory }}}
  limits: {memory: {{ .Values.memory }}}
{{- end }}

{{- define "kvd.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .Values.storage.size }}}
{{- end }}

{{/* The variables with which kvctl trusts the nodes, and logs in. */}}
{{- define "kvd.login" -}}
{{- if include "kvd.tlsSecret" . }}
- {name: KVCTL_CA, value: /run/kvd/ca.crt}
{{- end }}
{{- if .Values.rootPasswordSecret }}
- {name: KVCTL_USER, value: root}
- {name: KVCTL_PASSWORD_FILE, value: /run/kvd/password}
{{- end }}
{{- end }}

{{- define "kvd.endpoints" -}}
{{- $name := include "kvd.name" . }}
{{- $endpoints := list }}
{{- range until (int .Values.replicas) }}
{{- $endpoints = append $endpoints (printf "%s-%d.%s-peers:4700" $name . $name) }}
{{- end -}}
{{ join "," $endpoints }}
{{- end }}

{{/* Those of each shard, divided by spaces. */}}
{{- define "kvd.allEndpoints" -}}
{{ include "kvd.eachShard" (list "kvd.endpoints" .) | trim | replace "\n---\n" " " }}
{{- end }}

{{/* The variables of kvctl in a Job. */}}
{{- define "kvd.jobEnv" -}}
- {name: KVCTL_ENDPOINTS, value: {{ include "kvd.endpoints" . | quote }}}
{{- include "kvd.login" . }}
{{- end }}

{{/*
The volume for /run/kvd in a Job, which gets no private key. The Secrets are optional, because the
hook may run before they are made.
*/}}
{{- define "kvd.jobSecrets" -}}
- name: secrets
  projected:
    defaultMode: 0440
    sources:{{ if not (or (include "kvd.tlsSecret" .) .Values.rootPasswordSecret) }} []{{ end }}
      {{- with include "kvd.tlsSecret" . }}
      - secret: {name: {{ quote . }}, optional: true, items: [{key: ca.crt, path: ca.crt}]}
      {{- end }}
      {{- with .Values.rootPasswordSecret }}
      - secret: {name: {{ quote . }}, optional: true, items: [{key: password, path: password}]}
      {{- end }}
{{- end }}

{{/* Takes any value. */}}
{{- define "kvd.digest" -}}
{{ toJson . | sha256sum | trunc 16 | quote }}
{{- end }}

{{/* Takes a size. The API server rewrites 1024Mi as 1Gi. */}}
{{- define "kvd.mebibytes" -}}
{{ mul (regexFind "^[0-9]+" .) (get (dict "Mi" 1 "Gi" 1024 "Ti" 1048576) (trunc -2 .)) }}
{{- end }}
