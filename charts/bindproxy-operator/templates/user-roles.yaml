{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- /* Permissions of users, not of the operator. Aggregation works only for ClusterRoles, so a release with watchNamespaces has none. */ -}}
{{- if and .Values.rbac.create .Values.rbac.aggregateClusterRoles (not .Values.watchNamespaces) }}
{{- $name := include "bindproxy-operator.fullname" . }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (printf "%s-view" $name) "namespace" "" "labels" (dict
        "rbac.authorization.k8s.io/aggregate-to-view" "true"
        "rbac.authorization.k8s.io/aggregate-to-edit" "true"
        "rbac.authorization.k8s.io/aggregate-to-admin" "true")) | nindent 2 }}
rules:
  # BindProxies contain no secrets, so everybody who may view the namespace may view them.
  - apiGroups: [bindproxy.io]
    resources: [bindproxies, bindproxies/status, bindproxies/scale]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (printf "%s-edit" $name) "namespace" "" "labels" (dict
        "rbac.authorization.k8s.io/aggregate-to-edit" "true"
        "rbac.authorization.k8s.io/aggregate-to-admin" "true")) | nindent 2 }}
rules:
  # Everybody who may create pods in a namespace may create proxies. Only the operator writes the status.
  - apiGroups: [bindproxy.io]
    resources: [bindproxies]
    verbs: [create, update, patch, delete, deletecollection]
  # For `kubectl scale`.
  - apiGroups: [bindproxy.io]
    resources: [bindproxies/scale]
    verbs: [update, patch]
{{- end }}
