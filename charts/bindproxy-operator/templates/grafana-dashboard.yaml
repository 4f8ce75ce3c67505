{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- if .Values.grafanaDashboard.enabled }}
{{- with .Files.Get "files/dashboard.json" }}
{{- $settings := $.Values.grafanaDashboard }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (printf "%s-dashboard" (include "bindproxy-operator.fullname" $))
        "namespace" (default (include "bindproxy-operator.namespace" $) $settings.namespace)
        "labels" (dict $settings.labelKey $settings.labelValue)
        "annotations" (ternary (dict $settings.folderAnnotation $settings.folder) (dict) (ne $settings.folder ""))) | nindent 2 }}
data:
  bindproxy.json: |
    {{- . | nindent 4 }}
{{- end }}
{{- end }}
