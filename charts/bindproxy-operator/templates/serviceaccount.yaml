{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (include "bindproxy-operator.serviceAccountName" .) "annotations" .Values.serviceAccount.annotations) | nindent 2 }}
# The operator's pods mount the token explicitly, so that other pods with this account do not get it by accident.
automountServiceAccountToken: false
{{- end }}
