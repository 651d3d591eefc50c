{{- if and (or .Values.backup.claim .Values.backup.remote) (not (include "kvd.restores" .)) -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "kvd.name" . }}-backup
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A Job that hangs would prevent all later ones.
      activeDeadlineSeconds: 21600
      template:
        {{- include "kvd.jobPod" . | nindent 8 }}
          containers:
            - name: backup
              {{- include "kvd.container" . | nindent 14 }}
              {{- include "kvd.nodeResources" . | nindent 14 }}
              {{- if not (or .Values.backup.remote .Values.backup.noHistory) }}
              command: [/usr/libexec/kvd-backup]
              {{- else }}
              # An older image would ignore these values, and report a backup.
              command:
                - sh
                - -c
                - |
                  [ -e /usr/libexec/kvd-offsite ] && exec /usr/libexec/kvd-backup
                  echo "backup.remote and backup.noHistory need an image of 0.12.0 or newer: change image.tag" >&2
                  exit 1
              {{- end }}
              {{- include "kvd.envFrom" (list . (and .Values.backup.remote .Values.backup.rcloneSecret)) | indent 14 }}
              env:
                - {name: KVD_BACKUP_DIR, value: /backups}
                - {name: KVD_BACKUP_KEEP, value: {{ int .Values.backup.keep | quote }}}
                {{- if .Values.backup.noHistory }}
                - {name: KVD_BACKUP_NO_HISTORY, value: "yes"}
                {{- end }}
                {{- with .Values.backup.remote }}
                - {name: KVD_BACKUP_REMOTE, value: {{ quote . }}}
                - {name: KVD_BACKUP_RECIPIENTS, value: {{ join " " $.Values.backup.recipients | quote }}}
                {{- end }}
                {{- include "kvd.jobEnv" . | nindent 16 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                {{- include "kvd.mounts" . | nindent 16 }}
          volumes:
            {{- include "kvd.backupVolume" .Values.backup.claim | nindent 12 }}
            {{- include "kvd.volumes" . | nindent 12 }}
{{- end }}
