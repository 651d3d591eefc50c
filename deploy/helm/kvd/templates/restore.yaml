{{- include "kvd.eachShard" (list "kvd.restore" .) }}
{{- define "kvd.restore" }}
{{- if include "kvd.restores" . }}
{{- $identity := and .Values.restore.remote .Values.restore.identitySecret }}
{{- $name := include "kvd.name" . -}}
# The StatefulSet takes this claim later. The Job uses it first, so that the volume is made in the
# zone of the backups.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  {{- include "kvd.metadata" (list . (dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false")) | nindent 2 }}
spec:
  {{- include "kvd.claim" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    {{- include "kvd.jobPod" . | nindent 4 }}
      containers:
        - name: restore
          {{- include "kvd.container" . | nindent 10 }}
          {{- include "kvd.nodeResources" . | nindent 10 }}
          {{- include "kvd.script" (.Files.Get "files/restore.sh") | nindent 10 }}
          args: [{{ if regexMatch "^[0-9]+$" .Values.restore.path }}/backups, --cluster-id={{ .Values.restore.path }}{{ else }}{{ print "/backups/" .Values.restore.path | clean | quote }}{{ end }}{{ if gt (int .Values.shards) 1 }}, --shard={{ .shard }}{{ end }}]
          {{- include "kvd.envFrom" (list . (and .Values.restore.remote .Values.backup.rcloneSecret)) | indent 10 }}
          {{- if or .Values.restore.remote (include "kvd.extraEnv" .) }}
          env:
            {{- with .Values.restore.remote }}
            - {name: KVD_BACKUP_REMOTE, value: {{ quote . }}}
            - {name: BACKUP_NAME, value: {{ quote $.Values.restore.path }}}
            {{- if $identity }}
            - {name: KVD_BACKUP_IDENTITY, value: /run/kvd/identity}
            {{- end }}
            {{- end }}
            {{- include "kvd.extraEnv" . | indent 12 }}
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvd}
            - {name: backups, mountPath: /backups, readOnly: {{ empty .Values.restore.remote }}}
            {{- if $identity }}
            - {name: secrets, mountPath: /run/kvd, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-0}
        {{- include "kvd.backupVolume" .Values.restore.claim | nindent 8 }}
        {{- with $identity }}
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: {{ quote . }}, items: [{key: identity, path: identity}]}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
{{- end }}
