{{- if and .Values.backup.claim (not .Values.restore.claim) -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "kvd.name" . }}-backup
  labels: {{ include "kvd.labels" . }}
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
              {{- include "kvd.resources" . | nindent 14 }}
              command: [/usr/libexec/kvd-backup]
              env:
                - {name: KVD_BACKUP_DIR, value: /backups}
                - {name: KVD_BACKUP_KEEP, value: {{ int .Values.backup.keep | quote }}}
                {{- if .Values.backup.noHistory }}
                - {name: KVD_BACKUP_NO_HISTORY, value: "yes"}
                {{- end }}
                {{- include "kvd.jobEnv" . | nindent 16 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: secrets, mountPath: /run/kvd, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ quote .Values.backup.claim }}}
            {{- include "kvd.jobSecrets" . | nindent 12 }}
{{- end }}
