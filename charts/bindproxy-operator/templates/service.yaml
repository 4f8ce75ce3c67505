{{- include "bindproxy-operator.restoreDefaults" . -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (include "bindproxy-operator.metricsService" .)) | nindent 2 }}
spec:
  selector:
    {{- include "bindproxy-operator.selectorLabels" . | nindent 4 }}
  ports:
    - name: metrics
      port: {{ .Values.metrics.port }}
      targetPort: metrics
      protocol: TCP
