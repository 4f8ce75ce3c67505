{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (include "bindproxy-operator.fullname" .)) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "bindproxy-operator.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - {port: metrics, protocol: TCP}
      {{- with .Values.networkPolicy.metricsFrom }}
      from:
        # The kubelet's probes are always allowed.
        {{- toYaml . | nindent 8 }}
      {{- end }}
  egress:
    # DNS.
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
    # The API server.
    - ports:
        {{- range .Values.networkPolicy.apiServerPorts }}
        - {port: {{ . }}, protocol: TCP}
        {{- end }}
      {{- with .Values.networkPolicy.apiServerCIDRs }}
      to:
        {{- range . }}
        - ipBlock: {cidr: {{ . | quote }}}
        {{- end }}
      {{- end }}
    # The admin port of the proxies, from which the operator reads their status.
    - ports:
        - {port: 9390, protocol: TCP}
      to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: bindproxy
              app.kubernetes.io/managed-by: bindproxy-operator
{{- end }}
