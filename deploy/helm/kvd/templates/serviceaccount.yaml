{{- if (.Values.serviceAccount).create -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kvd.serviceAccount" . | quote }}
  labels: {{ include "kvd.labels" . }}
  annotations: {{ .Values.serviceAccount.annotations | default dict | toJson }}
automountServiceAccountToken: false
---
# The hook runs before Helm makes the account above.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kvd.serviceAccount" . }}-prepare
  labels: {{ include "kvd.labels" . }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
automountServiceAccountToken: false
{{- end }}
