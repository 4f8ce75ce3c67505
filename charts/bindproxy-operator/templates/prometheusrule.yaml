{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- if include "bindproxy-operator.optional" (dict "root" $ "value" "prometheusRule" "settings" .Values.prometheusRule "api" "monitoring.coreos.com/v1/PrometheusRule") }}
{{- /*
The operator uses the same files for the alerts of a single BindProxy and replaces $selector by its namespace and name. Here the
alerts apply to all BindProxies, so $selector is removed.
*/ -}}
{{- $groups := list }}
{{- range list "files/proxy-alerts.yaml" "files/operator-alerts.yaml" }}
{{- $path := . }}
{{- with $.Files.Get $path }}
{{- $file := . | replace ",$selector" "" | replace "$selector," "" | replace "$selector" "" | replace "$runbookBaseURL" (trimSuffix "/" $.Values.prometheusRule.runbookBaseURL) | fromYaml }}
{{- with $file.Error }}{{ fail (printf "%s: %s" $path .) }}{{ end }}
{{- range $group := $file.groups }}
{{- $rules := list }}
{{- range $rule := $group.rules }}
{{- if not (has ($rule.alert | default "") $.Values.prometheusRule.disabled) }}
{{- $rules = append $rules $rule }}
{{- end }}
{{- end }}
{{- if $rules }}
{{- $groups = append $groups (mergeOverwrite (dict) $group (dict "rules" $rules)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if $groups }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (include "bindproxy-operator.fullname" .) "labels" .Values.prometheusRule.labels) | nindent 2 }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
{{- end }}
