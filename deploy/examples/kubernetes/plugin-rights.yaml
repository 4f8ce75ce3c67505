# Grants a group of users the permissions that `kubectl bindproxy` needs in a namespace.
#
# These permissions expose the names of users who cannot log in, and every port of every pod in this namespace, so run
# other workloads in separate namespaces.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bindproxy-plugin
rules:
- apiGroups: [bindproxy.io]
  resources: [bindproxies]
  verbs: [get]
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list]
- apiGroups: [""]
  resources: [pods/portforward]
  verbs: [create, get]
- apiGroups: [""]
  resources: [pods/log]         # for kubectl bindproxy report --bundle
  verbs: [get]
# With image.pullSecrets, kubectl bindproxy inject also reads the workload and its ServiceAccount, and warns if it cannot.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bindproxy-plugin
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bindproxy-plugin
subjects:
- apiGroup: rbac.authorization.k8s.io
  kind: Group
  name: helpdesk                # the group name from your cluster's authentication provider
