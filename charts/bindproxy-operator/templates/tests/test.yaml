{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- if .Values.tests.enabled }}
{{- $places := list }}
{{- range $proxy, $object := .Values.bindProxies }}
{{- /* Uses the first listener that takes plain LDAP, because the pod has no certificate authority and sends no PROXY header. */}}
{{- $port := 0 }}
{{- range ($object.spec.listeners | default (list (dict "port" 389))) }}
{{- if and (not $port) (not .relay) (ne (.tls | default "Disabled") "LDAPS") (eq ((.proxyProtocol).mode | default "Disabled") "Disabled") }}
{{- $port = .port }}
{{- end }}
{{- end }}
{{- if $port }}
{{- $places = append $places (printf "%s.%s.svc:%v" $proxy (default $.Release.Namespace $object.namespace) $port) }}
{{- end }}
{{- end }}
{{- range $index, $place := concat $places .Values.tests.ldap }}
---
{{ include "bindproxy-operator.testPod" (dict "root" $ "name" (printf "%s-test-%d" (include "bindproxy-operator.fullname" $) $index)
     "args" (list "probe" "--ldap" $place)) }}
{{- end }}
{{- end }}
