{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- $pod := .Values.metrics.podMonitor }}
{{- $service := .Values.metrics.serviceMonitor }}
{{- if and $pod.enabled $service.enabled }}
{{- fail "metrics.podMonitor.enabled and metrics.serviceMonitor.enabled are both true, so all metrics would be scraped twice; disable one of them" }}
{{- end }}
{{- if include "bindproxy-operator.optional" (dict "root" $ "value" "metrics.podMonitor" "settings" $pod "api" "monitoring.coreos.com/v1/PodMonitor") }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (include "bindproxy-operator.fullname" .) "labels" $pod.labels) | nindent 2 }}
spec:
  # The job name does not depend on the release's name.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "bindproxy-operator.selectorLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      path: /metrics
      {{- with $pod.interval }}
      interval: {{ . }}
      {{- end }}
{{- end }}
{{- if include "bindproxy-operator.optional" (dict "root" $ "value" "metrics.serviceMonitor" "settings" $service "api" "monitoring.coreos.com/v1/ServiceMonitor") }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (include "bindproxy-operator.fullname" .) "labels" $service.labels) | nindent 2 }}
spec:
  # The job name does not depend on the release's name.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "bindproxy-operator.selectorLabels" . | nindent 6 }}
  endpoints:
    - port: metrics
      path: /metrics
      {{- with $service.interval }}
      interval: {{ . }}
      {{- end }}
{{- end }}
