{{- include "kvd.eachShard" (list "kvd.restore" .) }}
{{- define "kvd.restore" }}
{{- if .Values.restore.claim }}
{{- $name := include "kvd.name" . -}}
# The StatefulSet takes this claim later. The Job uses it first, so that the volume is made in the
# zone of the backups.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  labels: {{ include "kvd.labels" . }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  {{- include "kvd.claim" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  labels: {{ include "kvd.labels" . }}
spec:
  backoffLimit: 0
  template:
    {{- include "kvd.jobPod" . | nindent 4 }}
      containers:
        - name: restore
          {{- include "kvd.container" . | nindent 10 }}
          {{- include "kvd.resources" . | nindent 10 }}
          {{- include "kvd.script" (.Files.Get "files/restore.sh") | nindent 10 }}
          args: [{{ print "/backups/" .Values.restore.path | clean | quote }}{{ if gt (int .Values.shards) 1 }}, --shard={{ .shard }}{{ end }}]
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvd}
            - {name: backups, mountPath: /backups, readOnly: true}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-0}
        - name: backups
          persistentVolumeClaim: {claimName: {{ quote .Values.restore.claim }}}
{{- end }}
{{- end }}
