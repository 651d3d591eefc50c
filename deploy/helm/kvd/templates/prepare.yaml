{{- include "kvd.eachShard" (list "kvd.prepare" .) }}
{{- define "kvd.prepare" }}
{{- $hook := set (omit . "isHook") "isHook" true }}
{{- $name := include "kvd.name" . -}}
# A rollback runs the hook that was rendered with its revision, so the script decides what to do.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-prepare
  {{- include "kvd.metadata" (list . (include "kvd.jobHook" "pre-upgrade,pre-rollback" | fromYaml)) | nindent 2 }}
spec:
  backoffLimit: 0
  # Below Helm's default timeout: no member leaves after Helm has given up.
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 86400
  template:
    {{- include "kvd.jobPod" $hook | nindent 4 }}
      containers:
        - name: prepare
          {{- include "kvd.container" . | nindent 10 }}
          {{- include "kvd.script" (.Files.Get "files/prepare.sh") | nindent 10 }}
          envFrom:
            - prefix: OLD_
              configMapRef: {name: {{ $name }}-cluster, optional: true}
          env:
            - {name: NAME, value: {{ $name }}}
            - {name: NEW_REPLICAS, value: {{ empty (include "kvd.restores" .) | ternary .Values.replicas 0 | quote }}}
            - {name: NEW_SHARDS, value: {{ int .Values.shards | quote }}}
            - {name: NEW_POD, value: {{ include "kvd.nodePodDigest" . }}}
            {{- with .Values.forceRollout }}
            - {name: NEW_FORCE, value: {{ include "kvd.digest" . }}}
            {{- end }}
            - {name: SHARD, value: {{ quote .shard }}}
            - {name: NEW_TLS, value: {{ include "kvd.tlsMode" . | quote }}}
            - {name: NEW_USERS, value: {{ empty .Values.rootPasswordSecret | not | quote }}}
            {{- include "kvd.jobEnv" $hook | nindent 12 }}
          {{- include "kvd.resources" (list . "10m" "64Mi" "64Mi") | nindent 10 }}
          volumeMounts:
            {{- include "kvd.mounts" . | nindent 12 }}
      volumes:
        {{- include "kvd.volumes" $hook | nindent 8 }}
{{- end }}
