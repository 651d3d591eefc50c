{{- if (.Values.serviceAccount).create -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kvd.serviceAccount" . | quote }}
  {{- include "kvd.metadata" (list . .Values.serviceAccount.annotations) | nindent 2 }}
automountServiceAccountToken: false
---
# The hook runs before Helm makes the account above.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kvd.serviceAccount" . }}-prepare
  {{- include "kvd.metadata" (list . (include "kvd.hook" "pre-upgrade,pre-rollback" | fromYaml) (dict "helm.sh/hook-weight" "-1")) | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
