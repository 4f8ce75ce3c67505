{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- /*
BindProxies that are part of the release. Helm looks up every kind before it creates anything, so the CRD must already be installed.
*/ -}}
{{- if .Values.bindProxies }}
{{- if not (.Capabilities.APIVersions.Has "bindproxy.io/v1alpha1/BindProxy") }}
{{- fail "bindProxies: this cluster does not have the CRD of BindProxy yet. Install the operator without bindProxies and add them with `helm upgrade`, or install the chart bindproxy-crds first. (Without a cluster add --api-versions bindproxy.io/v1alpha1/BindProxy)" }}
{{- end }}
{{- range $name, $proxy := .Values.bindProxies }}
{{- $namespace := default $.Release.Namespace $proxy.namespace }}
{{- if and $.Values.watchNamespaces (not (has $namespace $.Values.watchNamespaces)) }}
{{- fail (printf "bindProxies.%s.namespace is %q, which is not in watchNamespaces, so the operator would ignore it" $name $namespace) }}
{{- end }}
---
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels:
    {{- mergeOverwrite (dict) $.Values.commonLabels ($proxy.labels | default dict) (dict
          "app.kubernetes.io/part-of" "bindproxy"
          "app.kubernetes.io/managed-by" $.Release.Service
          "helm.sh/chart" (include "bindproxy-operator.chart" $)) | toYaml | nindent 4 }}
  {{- with mergeOverwrite (dict) $.Values.commonAnnotations ($proxy.annotations | default dict) }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- toYaml $proxy.spec | nindent 2 }}
{{- end }}
{{- end }}
