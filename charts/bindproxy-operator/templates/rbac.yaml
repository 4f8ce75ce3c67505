{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- define "bindproxy-operator.rules" -}}
{{- $withheld := include "bindproxy-operator.withheldRights" . | splitList "," -}}
# The operator reads BindProxies and never changes them.
- apiGroups: [bindproxy.io]
  resources: [bindproxies]
  verbs: [get, list, watch]
# Conditions and other status fields of BindProxies.
- apiGroups: [bindproxy.io]
  resources: [bindproxies/status]
  verbs: [patch]
# The pods of the proxies.
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
# The proxies' Services, configuration and ServiceAccount, which has no permissions. The operator also reads ConfigMaps with
# certificate authorities. (A role cannot distinguish types of Services, so the operator itself enforces
# rbac.externalServices.)
- apiGroups: [""]
  resources: [services, configmaps, serviceaccounts]
  verbs: [get, list, watch, create, patch, delete]
# Limits how many proxies are evicted at the same time.
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
{{- if not (has "networkPolicies" $withheld) }}
# For spec.networkPolicy (rbac.networkPolicies).
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, list, watch, create, patch, delete]
{{- end }}
# State and addresses of the proxies. An annotation makes the kubelet load a changed ConfigMap at once.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, patch]
# The hashing key and the certificates are created once. The operator never reads a Secret.
# (A role cannot limit "create" to a name.)
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
# Events for `kubectl describe`.
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
# Only events say why a pod is refused, or its volume cannot be mounted. The conditions quote them.
- apiGroups: [""]
  resources: [events]
  verbs: [list]
# The member of a cluster of sidecars starts only if it leaves the application enough of its quota.
- apiGroups: [""]
  resources: [resourcequotas]
  verbs: [list]
{{- if not (has "monitoring" $withheld) }}
# For spec.monitoring (rbac.monitoring).
- apiGroups: [monitoring.coreos.com]
  resources: [podmonitors, servicemonitors, prometheusrules]
  verbs: [get, list, watch, create, patch, delete]
{{- end }}
{{- if not (has "certManager" $withheld) }}
# For spec.serverTLS.certManager (rbac.certManager).
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [get, list, watch, create, patch, delete]
{{- end }}
{{- end }}

{{- define "bindproxy-operator.subject" -}}
- kind: ServiceAccount
  name: {{ include "bindproxy-operator.serviceAccountName" . }}
  namespace: {{ include "bindproxy-operator.namespace" . }}
{{- end }}

{{- $name := include "bindproxy-operator.fullname" . }}
{{- if .Values.rbac.create }}
{{- if .Values.watchNamespaces }}
{{- range .Values.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" $name "namespace" .) | nindent 2 }}
rules:
  {{- include "bindproxy-operator.rules" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" $name "namespace" .) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  {{- include "bindproxy-operator.subject" $ | nindent 2 }}
{{- end }}
{{- else }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" $name "namespace" "") | nindent 2 }}
rules:
  {{- include "bindproxy-operator.rules" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" $name "namespace" "") | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  {{- include "bindproxy-operator.subject" $ | nindent 2 }}
{{- end }}
{{- if .Values.operator.leaderElection.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (printf "%s-lease" $name)) | nindent 2 }}
rules:
  # The Lease for leader election, in the operator's namespace. (A role cannot limit "create" to a name.)
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ $name }}]
    verbs: [get, patch, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (printf "%s-lease" $name)) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-lease
subjects:
  {{- include "bindproxy-operator.subject" . | nindent 2 }}
{{- end }}
{{- end }}
