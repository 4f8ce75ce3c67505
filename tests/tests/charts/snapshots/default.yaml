# Source: bindproxy-operator/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: bp-bindproxy-operator
  namespace: bindproxy
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bindproxy-operator
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
# The operator's pods mount the token explicitly, so that other pods with this account do not get it by accident.
automountServiceAccountToken: false
---
# Source: bindproxy-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bindproxy-operator
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
  name: bindproxies.bindproxy.io
# cut here
---
# Source: bindproxy-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bp-bindproxy-operator
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bindproxy-operator
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
rules:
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
  # For spec.networkPolicy (rbac.networkPolicies).
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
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
  # For spec.monitoring (rbac.monitoring).
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, servicemonitors, prometheusrules]
    verbs: [get, list, watch, create, patch, delete]
  # For spec.serverTLS.certManager (rbac.certManager).
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [get, list, watch, create, patch, delete]
---
# Source: bindproxy-operator/templates/user-roles.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bp-bindproxy-operator-view
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bindproxy-operator
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  # BindProxies contain no secrets, so everybody who may view the namespace may view them.
  - apiGroups: [bindproxy.io]
    resources: [bindproxies, bindproxies/status, bindproxies/scale]
    verbs: [get, list, watch]
---
# Source: bindproxy-operator/templates/user-roles.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bp-bindproxy-operator-edit
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bindproxy-operator
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  # Everybody who may create pods in a namespace may create proxies. Only the operator writes the status.
  - apiGroups: [bindproxy.io]
    resources: [bindproxies]
    verbs: [create, update, patch, delete, deletecollection]
  # For `kubectl scale`.
  - apiGroups: [bindproxy.io]
    resources: [bindproxies/scale]
    verbs: [update, patch]
---
# Source: bindproxy-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bp-bindproxy-operator
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bindproxy-operator
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bp-bindproxy-operator
subjects:
  - kind: ServiceAccount
    name: bp-bindproxy-operator
    namespace: bindproxy
---
# Source: bindproxy-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bp-bindproxy-operator-lease
  namespace: bindproxy
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bindproxy-operator
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
rules:
  # The Lease for leader election, in the operator's namespace. (A role cannot limit "create" to a name.)
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [bp-bindproxy-operator]
    verbs: [get, patch, update]
---
# Source: bindproxy-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bp-bindproxy-operator-lease
  namespace: bindproxy
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bindproxy-operator
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bp-bindproxy-operator-lease
subjects:
  - kind: ServiceAccount
    name: bp-bindproxy-operator
    namespace: bindproxy
---
# Source: bindproxy-operator/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: bp-bindproxy-operator
  namespace: bindproxy
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bindproxy-operator
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
spec:
  selector:
    app.kubernetes.io/name: bindproxy-operator
    app.kubernetes.io/instance: bp
  ports:
    - name: metrics
      port: 9390
      targetPort: metrics
      protocol: TCP
---
# Source: bindproxy-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: bp-bindproxy-operator
  namespace: bindproxy
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bindproxy-operator
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
spec:
  replicas: 1
  revisionHistoryLimit: 3
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: bindproxy-operator
      app.kubernetes.io/instance: bp
  template:
    metadata:
      labels:
        app.kubernetes.io/component: operator
        app.kubernetes.io/instance: bp
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: bindproxy-operator
        app.kubernetes.io/part-of: bindproxy
        app.kubernetes.io/version: 0.9.0
        helm.sh/chart: bindproxy-operator-0.9.0
    spec:
      serviceAccountName: bp-bindproxy-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      # On SIGTERM the operator finishes running reconciles and releases the Lease.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      nodeSelector:
        kubernetes.io/os: linux
      containers:
        - name: operator
          image: "ghcr.io/bindproxy/bindproxy-operator:0.9.0"
          imagePullPolicy: IfNotPresent
          args:
            - run
            - --proxy-image=ghcr.io/bindproxy/bindproxy:0.9.0
            - --proxy-image-pull-policy=IfNotPresent
            - --cluster-domain=cluster.local
            - --runbook-base-url=https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks
            - --leader-election=true
            - --lease-name=bp-bindproxy-operator
            - --lease-seconds=15
            - --lease-renew-seconds=10
            - --max-concurrent-reconciles=4
            - --resync-seconds=60
            - --address=[::]:9390
            - --log-level=info
            - --log-format=json
          env:
            - name: BINDPROXY_OPERATOR_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: BINDPROXY_OPERATOR_POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          ports:
            - name: metrics
              containerPort: 9390
              protocol: TCP
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 1
            failureThreshold: 60
          # The probes depend neither on leadership nor on the API server: a standby pod is ready to take over, and a restart
          # would not repair the API server.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            # The default of one second is too short on a busy node, and a restart would make it busier.
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          resources:
            limits:
              memory: 128Mi
            requests:
              cpu: 10m
              memory: 32Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
