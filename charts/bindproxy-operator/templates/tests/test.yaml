{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- if .Values.tests.enabled }}
{{- $pods := list }}
{{- range $proxy, $object := .Values.bindProxies }}
{{- $spec := $object.spec }}
{{- $namespace := default $.Release.Namespace $object.namespace }}
{{- /* An existing BindProxy keeps its listeners if the values list none. */}}
{{- $stored := (lookup "bindproxy.io/v1alpha1" "BindProxy" $namespace $proxy).spec }}
{{- $listeners := $spec.listeners | default ($stored).listeners | default (list (dict "port" 636 "tls" "LDAPS")) }}
{{- $tls := $spec.serverTLS | default dict }}
{{- $canVerify := not (or $tls.secretRef $tls.certManager (eq ($tls.clientCertificate | default "") "Required")) }}
{{- /* Uses the first listener that needs no PROXY header, and for LDAPS no other CA than the operator's. */}}
{{- $pod := dict }}
{{- range $listeners }}
{{- $args := list "probe" "--ldap" (printf "%s.%s.svc:%v" $proxy $namespace .port) }}
{{- if or $pod .relay (eq ($spec.mode | default "") "Sidecar") (ne ((.proxyProtocol).mode | default "Disabled") "Disabled") }}
{{- else if ne (.tls | default "Disabled") "LDAPS" }}
{{- $pod = dict "args" $args }}
{{- else if $canVerify }}
{{- $pod = dict "args" (concat $args (list "--tls" "--ca" "/etc/bindproxy/ca/ca.crt")) "ca" (printf "%s-server-ca" $proxy) "namespace" $namespace "pullSecrets" ($spec.image).pullSecrets }}
{{- end }}
{{- end }}
{{- if $pod }}
{{- $pods = append $pods $pod }}
{{- end }}
{{- end }}
{{- range .Values.tests.ldap }}
{{- $pods = append $pods (dict "args" (list "probe" "--ldap" .)) }}
{{- end }}
{{- range $index, $pod := $pods }}
---
{{ include "bindproxy-operator.testPod" (merge (dict "root" $ "name" (printf "%s-test-%d" (include "bindproxy-operator.fullname" $) $index)) $pod) }}
{{- end }}
{{- end }}
