{{/*
helm upgrade --reuse-values takes the defaults of the former chart. So each value that 0.11.0 lacks
may be absent, and has its default in the templates too.
*/}}

{{- define "kvd.release" -}}
{{- $chart := .Values.nameOverride | default "kvd" }}
{{- with .Values.fullnameOverride }}{{ . }}
{{- else }}{{ .Release.Name }}{{ if not (contains $chart .Release.Name) }}-{{ $chart }}{{ end }}{{ end }}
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

{{- define "kvd.selector" -}}
{app.kubernetes.io/name: {{ include "kvd.name" . }}}
{{- end }}

{{/* No selector has these labels, so the user's labels may replace them. */}}
{{- define "kvd.standardLabels" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion | splitList "@" | first | trunc 63 -}}
app.kubernetes.io/instance: {{ quote .Release.Name }}
app.kubernetes.io/managed-by: {{ quote .Release.Service }}
app.kubernetes.io/part-of: {{ include "kvd.release" . | quote }}
app.kubernetes.io/version: {{ regexReplaceAll "[^-._a-zA-Z0-9]" $tag "_" | trimAll "-._" | quote }}
{{- end }}

{{/*
Those of an object. The selector's label wins. Pods lack helm.sh/chart, so that a new version of the
chart does not replace them by itself.
*/}}
{{- define "kvd.labels" -}}
{{- $chart := dict "helm.sh/chart" (print .Chart.Name "-" .Chart.Version | replace "+" "_" | trunc 63 | trimAll "-._") -}}
{{ merge (include "kvd.selector" . | fromYaml) (.Values.commonLabels | default dict) (include "kvd.standardLabels" . | fromYaml) $chart | toJson }}
{{- end }}

{{/* The labels and annotations of an object. Takes the context, then the object's own annotations. */}}
{{- define "kvd.metadata" -}}
{{- $annotations := dict }}
{{- range append (rest .) (first .).Values.commonAnnotations }}
{{- $annotations = merge $annotations (. | default dict) }}
{{- end -}}
labels: {{ include "kvd.labels" (first .) }}
{{- with $annotations }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{/*
Takes the context, then the names of the templates with the pod's own labels. Other pods than nodes
have their component in their name label, because the Services select by that label.
*/}}
{{- define "kvd.podMetadata" -}}
{{- $values := (first .).Values }}
{{- $labels := dict }}
{{- range rest . }}
{{- $labels = merge $labels (include . (first $) | fromYaml) }}
{{- end }}
{{- $standard := include "kvd.standardLabels" (first .) | fromYaml }}
{{- $_ := set $standard "app.kubernetes.io/component" "node" }}
{{- $_ = set $standard "app.kubernetes.io/name" (print (include "kvd.release" (first .)) "-" (get $labels "app.kubernetes.io/component")) -}}
metadata:
  labels: {{ merge $labels ($values.podLabels | default dict) ($values.commonLabels | default dict) $standard | toJson }}
  {{- with $values.podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{/* The annotations of a hook. Takes its events. */}}
{{- define "kvd.hook" -}}
helm.sh/hook: {{ . }}
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{- define "kvd.jobHook" -}}
{{ include "kvd.hook" . }}
helm.sh/hook-output-log-policy: hook-failed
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

{{/* The Secret with the client certificate of the Jobs and of Prometheus. */}}
{{- define "kvd.clientSecret" -}}
{{ .Values.tls.clientSecret | default (print (include "kvd.release" .) "-client-tls") }}
{{- end }}

{{/* Where the CAs are, in the form of a PodMonitor. */}}
{{- define "kvd.ca" -}}
{{ empty .Values.tls.caConfigMap | ternary "secret" "configMap" }}:
  name: {{ or .Values.tls.caConfigMap .Values.tls.caSecret (include "kvd.tlsSecret" .) | quote }}
  key: {{ .Values.tls.caKey | default "ca.crt" | quote }}
{{- end }}

{{/* Empty unless the release only restores. Else the name of the value that says so. */}}
{{- define "kvd.restores" -}}
{{ if .Values.restore.claim }}restore.claim{{ else if .Values.restore.remote }}restore.remote{{ end }}
{{- end }}

{{/* Empty for the default account. */}}
{{- define "kvd.serviceAccount" -}}
{{- with .Values.serviceAccount }}
{{- if .create }}{{ .name | default (include "kvd.release" $) }}{{ if $.isHook }}-prepare{{ end }}
{{- else }}{{ .name | default "" }}{{ end }}
{{- end }}
{{- end }}

{{/* Without OnRootMismatch, each start would make the files writable for the group. */}}
{{- define "kvd.securityContext" -}}
{{- $fields := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.openshift }}
{{- $fields = merge $fields (dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001) }}
{{- end }}
{{- range $field, $value := omit (.Values.podSecurityContext | default dict) "enabled" }}
{{- $fields = set $fields $field $value }}
{{- end }}
{{- toYaml $fields }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "kvd.pod" -}}
# The Services would set variables that begin with KVD_, like the options.
enableServiceLinks: false
automountServiceAccountToken: false
{{- with include "kvd.serviceAccount" . }}
serviceAccountName: {{ quote . }}
{{- end }}
securityContext:
  {{- include "kvd.securityContext" . | nindent 2 }}
{{- $secrets := list }}
{{- range concat (.Values.image.pullSecrets | default list) (.Values.imagePullSecrets | default list) }}
{{- $secrets = append $secrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end }}
{{- with $secrets }}
imagePullSecrets: {{ uniq . | toJson }}
{{- end }}
{{- include "kvd.fields" (pick .Values "nodeSelector" "tolerations" "priorityClassName" "runtimeClassName" "schedulerName" "hostAliases" "dnsPolicy" "dnsConfig") }}
{{- /* A rule about other pods is meant for the nodes, and could leave a Job without a host. */}}
{{- if and (.Values.affinity).nodeAffinity (not .isNode) }}
affinity: {{ pick .Values.affinity "nodeAffinity" | toJson }}
{{- end }}
{{- end }}

{{/* Takes a map. Renders each field that is not empty, after a line break. */}}
{{- define "kvd.fields" -}}
{{- range $field, $value := . }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The template of a Job's pod, up to its containers. */}}
{{- define "kvd.jobPod" -}}
{{ include "kvd.podMetadata" (list . "kvd.jobLabels") }}
spec:
  restartPolicy: Never
  {{- include "kvd.pod" . | nindent 2 }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "kvd.container" -}}
{{- $image := print (list .Values.image.registry .Values.image.repository | compact | join "/") ":" (.Values.image.tag | default .Chart.AppVersion) -}}
image: {{ list $image .Values.image.digest | compact | join "@" | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
{{- $fields := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{- range list .Values.securityContext .Values.containerSecurityContext }}
{{- range $field, $value := omit (. | default dict) "enabled" }}
{{- $fields = set $fields $field $value }}
{{- end }}
{{- end }}
securityContext:
  {{- toYaml $fields | nindent 2 }}
{{- end }}

{{/*
The user's variables, as items of env. Each is after a line break. The hook before an upgrade gets
none: their Secrets may not exist yet.
*/}}
{{- define "kvd.extraEnv" -}}
{{- range $name, $value := .Values.env }}
{{- if not (kindIs "invalid" $value) }}
- {{ dict "name" $name "value" (include "kvd.word" $value) | toJson }}
{{- end }}
{{- end }}
{{- range concat (.Values.extraEnv | default list) (.Values.extraEnvVars | default list) }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* The field envFrom, after a line break. Takes the context, then the container's own Secrets. */}}
{{- define "kvd.envFrom" -}}
{{- $values := (first .).Values }}
{{- $sources := $values.extraEnvFrom | default list }}
{{- with $values.extraEnvVarsCM }}
{{- $sources = append $sources (dict "configMapRef" (dict "name" .)) }}
{{- end }}
{{- range prepend (rest .) $values.extraEnvVarsSecret | compact }}
{{- $sources = append $sources (dict "secretRef" (dict "name" .)) }}
{{- end }}
{{- include "kvd.fields" (dict "envFrom" $sources) }}
{{- end }}

{{/* The ports of the Services for clients, by name. */}}
{{- define "kvd.ports" -}}
{{- $ports := (.Values.service).ports | default dict -}}
client: {{ $ports.client | default 4700 }}
redis: {{ $ports.redis | default 4703 }}
{{- if .Values.sentinel }}
sentinel: {{ $ports.sentinel | default 26379 }}
{{- end }}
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

{{/* Takes the context, the requests of CPU and memory, and the limit of memory. */}}
{{- define "kvd.resources" -}}
{{- $further := (first .).Values.resources | default dict -}}
resources:
  requests: {{ merge (dict "cpu" (index . 1) "memory" (index . 2)) ($further.requests | default dict) | toJson }}
  limits: {{ merge (dict "memory" (index . 3)) ($further.limits | default dict) | toJson }}
{{- end }}

{{/* For a container that loads all data. */}}
{{- define "kvd.nodeResources" -}}
{{ include "kvd.resources" (list . .Values.cpu .Values.memory .Values.memory) }}
{{- end }}

{{- define "kvd.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .Values.storage.size }}}
{{- end }}

{{/* The variables with which kvctl trusts the nodes, and logs in. prepare.sh adds its certificate. */}}
{{- define "kvd.login" -}}
{{- if include "kvd.tlsSecret" . }}
- {name: KVCTL_CA, value: /run/kvd/ca.crt}
{{- end }}
{{- if and .Values.tls.requireClientCert (not .isHook) }}
- {name: KVCTL_CERT, value: /run/kvd/{{ if .isNode }}tls{{ else }}client{{ end }}.crt}
- {name: KVCTL_KEY, value: /run/kvd/{{ if .isNode }}tls{{ else }}client{{ end }}.key}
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
{{- if not .isHook }}{{ include "kvd.extraEnv" . }}{{ end }}
{{- end }}

{{/*
The volume for /run/kvd. Only nodes get the key of the nodes. The hook may run before the Secrets are
made, and needs a client certificate if the former values require one.
*/}}
{{- define "kvd.secrets" -}}
{{- $optional := empty .isHook | ternary "" ", optional: true" }}
{{- $tls := include "kvd.tlsSecret" . -}}
- name: secrets
  projected:
    defaultMode: 0440
    sources:{{ if not (or $tls .Values.rootPasswordSecret) }} []{{ end }}
      {{- if $tls }}
      {{- range $kind, $ca := include "kvd.ca" . | fromYaml }}
      - {{ $kind }}: {name: {{ quote $ca.name }}{{ $optional }}, items: [{key: {{ quote $ca.key }}, path: ca.crt}]}
      {{- end }}
      {{- if .isNode }}
      - secret: {name: {{ quote $tls }}, items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]}
      {{- else if or .isHook .Values.tls.requireClientCert }}
      - secret: {name: {{ include "kvd.clientSecret" . | quote }}{{ $optional }}, items: [{key: tls.crt, path: client.crt}, {key: tls.key, path: client.key}]}
      {{- end }}
      {{- end }}
      {{- with .Values.rootPasswordSecret }}
      - secret: {name: {{ quote . }}{{ $optional }}, items: [{key: password, path: password}]}
      {{- end }}
{{- end }}

{{/* These two are for all pods but that of a restore, which connects to no node. */}}
{{- define "kvd.volumes" -}}
{{ include "kvd.secrets" . }}
{{- range .Values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "kvd.mounts" -}}
- {name: secrets, mountPath: /run/kvd, readOnly: true}
{{- range .Values.extraVolumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Takes the name of a claim. Without one, the backup only passes through the pod. */}}
{{- define "kvd.backupVolume" -}}
- name: backups
  {{- if . }}
  persistentVolumeClaim: {claimName: {{ quote . }}}
  {{- else }}
  emptyDir: {}
  {{- end }}
{{- end }}

{{/* Takes a text or a number. print would give 1e+06. */}}
{{- define "kvd.word" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}

{{/* Takes a quantity of CPU. */}}
{{- define "kvd.millicores" -}}
{{ if hasSuffix "m" (toString .) }}{{ trimSuffix "m" . }}{{ else }}{{ mulf . 1000 | int }}{{ end }}
{{- end }}

{{/* Takes any value. */}}
{{- define "kvd.digest" -}}
{{ toJson . | sha256sum | trunc 16 | quote }}
{{- end }}

{{/* Takes a size. The API server rewrites 1024Mi as 1Gi. */}}
{{- define "kvd.mebibytes" -}}
{{ mul (regexFind "^[0-9]+" .) (get (dict "Mi" 1 "Gi" 1024 "Ti" 1048576) (trunc -2 .)) }}
{{- end }}
