# Source: bindproxy-operator/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: bp-bpo
  namespace: directories
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: bpo
      app.kubernetes.io/instance: bp
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - {port: metrics, protocol: TCP}
      from:
        # The kubelet's probes are always allowed.
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
  egress:
    # DNS.
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
    # The API server.
    - ports:
        - {port: 443, protocol: TCP}
        - {port: 6443, protocol: TCP}
      to:
        - ipBlock: {cidr: "10.0.0.0/24"}
    # The admin port of the proxies, from which the operator reads their status.
    - ports:
        - {port: 9390, protocol: TCP}
      to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: bindproxy
              app.kubernetes.io/managed-by: bindproxy-operator
---
# Source: bindproxy-operator/templates/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bp-bpo
  namespace: directories
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
spec:
  maxUnavailable: 1
  # A pod that is not ready must not block the draining of its node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: bpo
      app.kubernetes.io/instance: bp
---
# Source: bindproxy-operator/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: bpo
  namespace: directories
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
    example.org/role: none
# The operator's pods mount the token explicitly, so that other pods with this account do not get it by accident.
automountServiceAccountToken: false
---
# Source: bindproxy-operator/templates/extra-objects.yaml
apiVersion: v1
data:
  port: '9391'
kind: ConfigMap
metadata:
  name: 'bp-extra'
---
# Source: bindproxy-operator/templates/extra-objects.yaml
apiVersion: v1
kind: ConfigMap
metadata: {name: text}
data: {release: bp}
---
# Source: bindproxy-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    example.org/owner: identity@example.org
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  name: bindproxies.bindproxy.io
# cut here
---
# Source: bindproxy-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bp-bpo
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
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
  name: bp-bpo-view
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    team: identity
  annotations:
    example.org/owner: identity@example.org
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
  name: bp-bpo-edit
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    team: identity
  annotations:
    example.org/owner: identity@example.org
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
  name: bp-bpo
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bp-bpo
subjects:
  - kind: ServiceAccount
    name: bpo
    namespace: directories
---
# Source: bindproxy-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bp-bpo-lease
  namespace: directories
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
rules:
  # The Lease for leader election, in the operator's namespace. (A role cannot limit "create" to a name.)
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [bp-bpo]
    verbs: [get, patch, update]
---
# Source: bindproxy-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bp-bpo-lease
  namespace: directories
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bp-bpo-lease
subjects:
  - kind: ServiceAccount
    name: bpo
    namespace: directories
---
# Source: bindproxy-operator/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: bp-bpo
  namespace: directories
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
spec:
  selector:
    app.kubernetes.io/name: bpo
    app.kubernetes.io/instance: bp
  ports:
    - name: metrics
      port: 9391
      targetPort: metrics
      protocol: TCP
---
# Source: bindproxy-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: bp-bpo
  namespace: directories
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
spec:
  replicas: 2
  revisionHistoryLimit: 3
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: bpo
      app.kubernetes.io/instance: bp
  template:
    metadata:
      labels:
        app.kubernetes.io/component: operator
        app.kubernetes.io/instance: bp
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: bpo
        app.kubernetes.io/part-of: bindproxy
        app.kubernetes.io/version: 0.9.0
        helm.sh/chart: bindproxy-operator-0.9.0
        team: identity
        tier: control
      annotations:
        example.org/note: pods
        example.org/owner: identity@example.org
    spec:
      serviceAccountName: bpo
      automountServiceAccountToken: true
      enableServiceLinks: false
      # On SIGTERM the operator finishes running reconciles and releases the Lease.
      terminationGracePeriodSeconds: 30
      imagePullSecrets:
        - name: registry
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      hostUsers: false
      priorityClassName: system-cluster-critical
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - effect: NoSchedule
          key: control
          operator: Exists
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: bpo
              topologyKey: kubernetes.io/hostname
            weight: 1
      topologySpreadConstraints:
        -
          labelSelector:
            matchLabels:
              app.kubernetes.io/instance: bp
              app.kubernetes.io/name: bpo
          maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
      containers:
        - name: operator
          image: "registry.example/bindproxy-operator@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
          imagePullPolicy: Always
          args:
            - run
            - --proxy-image=registry.example/bindproxy@sha256:fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210
            - --proxy-image-pull-policy=IfNotPresent
            - --cluster-domain=k8s.example
            - --runbook-base-url=https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks
            - --leader-election=true
            - --lease-name=bp-bpo
            - --lease-seconds=30
            - --lease-renew-seconds=20
            - --max-concurrent-reconciles=8
            - --resync-seconds=60
            - --address=[::]:9391
            - --log-level=debug
            - --log-format=text
          env:
            - name: BINDPROXY_OPERATOR_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: BINDPROXY_OPERATOR_POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: RUST_BACKTRACE
              value: "1"
          ports:
            - name: metrics
              containerPort: 9391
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
---
# Source: bindproxy-operator/templates/bindproxies.yaml
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata:
  name: corp
  namespace: mail
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: bindproxy
    helm.sh/chart: bindproxy-operator-0.9.0
    team: mail
  annotations:
    example.org/owner: identity@example.org
spec:
  cache:
    ttlSeconds: 600
  upstreams:
  - host: dc1.corp.example
    name: dc1
---
# Source: bindproxy-operator/templates/bindproxies.yaml
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata:
  name: secure
  namespace: bindproxy
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: bindproxy
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
spec:
  listeners:
  - name: ldaps
    port: 636
    tls: LDAPS
  replicas: 2
  serverTLS:
    secretRef:
      name: secure-tls
  upstreams:
  - host: dc1.corp.example
    name: dc1
---
# Source: bindproxy-operator/templates/sidecar-injection.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: bp-bpo-sidecar
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
    helm.sh/resource-policy: keep
spec:
  failurePolicy: Fail
  # Evaluate the policy again if a later policy or webhook changes the pod.
  reinvocationPolicy: IfNeeded
  matchConstraints:
    objectSelector:
      matchLabels:
        bindproxy.io/inject: "true"
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
  matchConditions:
    # Skip pods that already have the sidecar.
    - name: not-injected
      expression: >-
        !(has(object.spec.initContainers) && object.spec.initContainers.exists(c, c.name == "bindproxy"))
        && !object.spec.containers.exists(c, c.name == "bindproxy")
  variables:
    - name: configMap
      expression: >-
        has(object.metadata.annotations) && "bindproxy.io/config" in object.metadata.annotations
        ? object.metadata.annotations["bindproxy.io/config"]
        : "bindproxy-sidecar"
    - name: secret
      expression: >-
        has(object.metadata.annotations) && "bindproxy.io/secret" in object.metadata.annotations
        ? object.metadata.annotations["bindproxy.io/secret"]
        : ""
    # The sidecar never runs as root, even if its pod does.
    - name: runsAsRoot
      expression: >-
        has(object.spec.securityContext) && has(object.spec.securityContext.runAsUser) && object.spec.securityContext.runAsUser == 0
    # A sleep of 15 s lets the replacement of an evicted pod copy the cache. It would only delay a Job or a StatefulSet, and
    # it would make a pod with a shorter grace period invalid. A pod does not show its Deployment's strategy, so `Recreate`
    # needs the annotation.
    - name: sleeps
      expression: >-
        has(object.metadata.ownerReferences) && object.metadata.ownerReferences.exists(o, o.kind == "ReplicaSet")
        && object.spec.terminationGracePeriodSeconds >= 25
        && !(has(object.metadata.annotations) && "bindproxy.io/no-pre-stop" in object.metadata.annotations
        && object.metadata.annotations["bindproxy.io/no-pre-stop"] == "true")
  mutations:
    # JSONPatch, because an apply configuration does not allow atomic lists such as capabilities.drop. Missing arrays are
    # created first. The sidecar comes first, so that other init containers can log in through it.
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (has(object.spec.initContainers) ? [] : [JSONPatch{op: "add", path: "/spec/initContainers", value: []}])
          + [JSONPatch{op: "add", path: "/spec/initContainers/0", value:
          {"args": dyn([dyn("run"), dyn("--config"), dyn("/etc/bindproxy/config/bindproxy.yaml")]), "env": dyn([dyn({"name": dyn("BINDPROXY_TERMINATION_LOG"), "value": dyn("/dev/termination-log")})]), "image": dyn("registry.example/bindproxy:1.2.3"), "imagePullPolicy": dyn("IfNotPresent"), "livenessProbe": dyn({"failureThreshold": dyn(3), "httpGet": dyn({"path": dyn("/livez"), "port": dyn(9390)}), "periodSeconds": dyn(10)}), "name": dyn("bindproxy"), "ports": dyn([dyn({"containerPort": dyn(9390), "name": dyn("bindproxy-admin"), "protocol": dyn("TCP")})]), "resources": dyn({"limits": dyn({"memory": dyn("128Mi")}), "requests": dyn({"cpu": dyn("10m"), "memory": dyn("32Mi")})}), "restartPolicy": dyn("Always"), "securityContext": dyn({"allowPrivilegeEscalation": dyn(false), "capabilities": dyn({"drop": dyn([dyn("ALL")])}), "privileged": dyn(false), "readOnlyRootFilesystem": dyn(true), "runAsNonRoot": dyn(true), "seccompProfile": dyn({"type": dyn("RuntimeDefault")})}), "startupProbe": dyn({"failureThreshold": dyn(60), "httpGet": dyn({"path": dyn("/readyz?requireDirectory=true"), "port": dyn(9390)}), "periodSeconds": dyn(1)}), "volumeMounts": dyn([dyn({"mountPath": dyn("/etc/bindproxy/config"), "name": dyn("bindproxy-config"), "readOnly": dyn(true)})])}
          }]
          + (variables.runsAsRoot ? ["runAsUser", "runAsGroup"].map(id,
          JSONPatch{op: "add", path: "/spec/initContainers/0/securityContext/" + id, value: 65532}) : [])
          + (variables.secret != "" && variables.sleeps ? [JSONPatch{op: "add", path: "/spec/initContainers/0/lifecycle",
          value: {"preStop": {"sleep": {"seconds": 15}}}}] : [])
          + (has(object.spec.volumes) ? [] : [JSONPatch{op: "add", path: "/spec/volumes", value: []}])
          + (has(object.spec.volumes) && object.spec.volumes.exists(v, v.name == "bindproxy-config") ? [] :
          [JSONPatch{op: "add", path: "/spec/volumes/-", value: {"name": dyn("bindproxy-config"), "configMap": dyn({"name": variables.configMap})}}])
          + (variables.secret == "" ? [] : [JSONPatch{op: "add", path: "/spec/initContainers/0/volumeMounts/-",
          value: {"name": dyn("bindproxy-secret"), "mountPath": dyn("/etc/bindproxy/secret"), "readOnly": dyn(true)}}])
          + (variables.secret == "" ? [] : [JSONPatch{op: "add", path: "/spec/initContainers/0/env/-",
          value: {"name": dyn("BINDPROXY_LOOPBACK_TOKEN"), "valueFrom": dyn({"secretKeyRef":
          {"name": dyn(variables.secret), "key": dyn("admin.token"), "optional": dyn(true)}})}}])
          + (variables.secret == "" || has(object.spec.volumes) && object.spec.volumes.exists(v, v.name == "bindproxy-secret") ? [] :
          [JSONPatch{op: "add", path: "/spec/volumes/-", value: {"name": dyn("bindproxy-secret"), "secret": dyn({"secretName": variables.secret})}}])
---
# Source: bindproxy-operator/templates/sidecar-label.yaml
# Adds the sidecar that the operator publishes in the status of a BindProxy with mode Sidecar. The parameter is not a
# PodTemplate, because the API server can keep using outdated parameters of built-in kinds (kubernetes/kubernetes#130887).
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: bp-bpo-sidecar-by-label
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
    helm.sh/resource-policy: keep
spec:
  failurePolicy: Fail
  reinvocationPolicy: IfNeeded
  paramKind: {apiVersion: bindproxy.io/v1alpha1, kind: BindProxy}
  matchConstraints:
    objectSelector:
      matchExpressions:
        - {key: bindproxy.io/sidecar, operator: Exists}
        - {key: bindproxy.io/member, operator: DoesNotExist}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
  matchConditions:
    - name: named
      expression: >-
        params != null && params.metadata.name == object.metadata.labels["bindproxy.io/sidecar"]
        && has(params.status) && has(params.status.sidecar)
    - name: not-injected
      expression: >-
        !(has(object.spec.initContainers) && object.spec.initContainers.exists(c, c.name == "bindproxy"))
  variables:
    - name: sidecar
      expression: params.status.sidecar
    # The sidecar never runs as root, even if its pod does.
    - name: runsAsRoot
      expression: >-
        has(object.spec.securityContext) && has(object.spec.securityContext.runAsUser) && object.spec.securityContext.runAsUser == 0
    # A sleep of 15 s lets the replacement of an evicted pod copy the cache. It would only delay a Job or a StatefulSet, and
    # it would make a pod with a shorter grace period invalid. A pod does not show its Deployment's strategy, so `Recreate`
    # needs the annotation.
    - name: sleeps
      expression: >-
        has(object.metadata.ownerReferences) && object.metadata.ownerReferences.exists(o, o.kind == "ReplicaSet")
        && object.spec.terminationGracePeriodSeconds >= 25
        && !(has(object.metadata.annotations) && "bindproxy.io/no-pre-stop" in object.metadata.annotations
        && object.metadata.annotations["bindproxy.io/no-pre-stop"] == "true")
    - name: pullSecrets
      expression: >-
        (has(variables.sidecar.imagePullSecrets) ? variables.sidecar.imagePullSecrets : []).filter(s,
        !(has(object.spec.imagePullSecrets) && object.spec.imagePullSecrets.exists(own, has(own.name) && own.name == s.name)))
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (has(object.spec.initContainers) ? [] : [JSONPatch{op: "add", path: "/spec/initContainers", value: []}])
          + [JSONPatch{op: "add", path: "/spec/initContainers/0", value: variables.sidecar.container}]
          + (has(object.spec.volumes) ? [] : [JSONPatch{op: "add", path: "/spec/volumes", value: []}])
          + [JSONPatch{op: "add", path: "/spec/volumes/-", value: variables.sidecar.volume}]
          + (has(object.spec.imagePullSecrets) ? [] : [JSONPatch{op: "add", path: "/spec/imagePullSecrets", value: []}])
          + variables.pullSecrets.map(s, JSONPatch{op: "add", path: "/spec/imagePullSecrets/-", value: s})
          + (variables.runsAsRoot ? ["runAsUser", "runAsGroup"].map(id,
          JSONPatch{op: "add", path: "/spec/initContainers/0/securityContext/" + id, value: 65532}) : [])
          + (variables.sleeps ? [JSONPatch{op: "add", path: "/spec/initContainers/0/lifecycle",
          value: {"preStop": {"sleep": {"seconds": 15}}}}] : [])
---
# Source: bindproxy-operator/templates/sidecar-injection.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: bp-bpo-sidecar
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
    helm.sh/resource-policy: keep
spec:
  policyName: bp-bpo-sidecar
  matchResources:
    namespaceSelector:
      matchLabels:
        bindproxy.io/inject: enabled
---
# Source: bindproxy-operator/templates/sidecar-label.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: bp-bpo-sidecar-by-label
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
    helm.sh/resource-policy: keep
spec:
  policyName: bp-bpo-sidecar-by-label
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
---
# Source: bindproxy-operator/templates/prometheusrule.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: bp-bpo
  namespace: directories
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
# cut here
---
# Source: bindproxy-operator/templates/monitors.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: bp-bpo
  namespace: directories
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
spec:
  # The job name does not depend on the release's name.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: bpo
      app.kubernetes.io/instance: bp
  endpoints:
    - port: metrics
      path: /metrics
---
# Source: bindproxy-operator/templates/sidecar-label.yaml
# Rejects a misspelled label. `parameterNotFoundAction: Deny` would admit it in a namespace with any other BindProxy.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bp-bpo-sidecar-by-label
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
    helm.sh/resource-policy: keep
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchExpressions:
        - {key: bindproxy.io/sidecar, operator: Exists}
        - {key: bindproxy.io/member, operator: DoesNotExist}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
  validations:
    - expression: has(object.spec.initContainers) && object.spec.initContainers.exists(c, c.name == "bindproxy")
      messageExpression: >-
        "this namespace has no accepted BindProxy " + object.metadata.labels["bindproxy.io/sidecar"]
        + " with mode Sidecar; create it, or correct the label bindproxy.io/sidecar"
---
# Source: bindproxy-operator/templates/sidecar-label.yaml
# A policy of its own, because it also rejects pods with `failurePolicy: Ignore`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bp-bpo-sidecar-host-network
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
    helm.sh/resource-policy: keep
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchExpressions:
        - {key: bindproxy.io/sidecar, operator: Exists}
        - {key: bindproxy.io/member, operator: DoesNotExist}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
  validations:
    - expression: >-
        !(has(object.spec.hostNetwork) && object.spec.hostNetwork
        && has(object.spec.initContainers) && object.spec.initContainers.exists(c, c.name == "bindproxy"))
      message: a pod with hostNetwork would expose the sidecar's admin API to the node; remove hostNetwork or the label bindproxy.io/sidecar
---
# Source: bindproxy-operator/templates/sidecar-label.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bp-bpo-sidecar-by-label
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
    helm.sh/resource-policy: keep
spec:
  policyName: bp-bpo-sidecar-by-label
  validationActions: [Deny]
---
# Source: bindproxy-operator/templates/sidecar-label.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bp-bpo-sidecar-host-network
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
    helm.sh/resource-policy: keep
spec:
  policyName: bp-bpo-sidecar-host-network
  validationActions: [Deny]
---
# Source: bindproxy-operator/templates/tests/test.yaml
apiVersion: v1
kind: Pod
metadata:
  name: bp-bpo-test-0
  namespace: mail
  labels:
    app.kubernetes.io/component: test
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo-test
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: OnFailure
  activeDeadlineSeconds: 120
  automountServiceAccountToken: false
  enableServiceLinks: false
  hostUsers: false
  imagePullSecrets:
    - name: registry
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
    - effect: NoSchedule
      key: control
      operator: Exists
  containers:
    - name: probe
      image: "registry.example/bindproxy@sha256:fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210"
      imagePullPolicy: IfNotPresent
      args: ["probe","--ldap","corp.mail.svc:636","--tls","--ca","/etc/bindproxy/ca/ca.crt"]
      resources:
        requests: {cpu: 10m, memory: 16Mi}
        limits: {memory: 64Mi}
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      volumeMounts: [{name: ca, mountPath: /etc/bindproxy/ca, readOnly: true}]
  volumes: [{name: ca, configMap: {name: corp-server-ca}}]
---
# Source: bindproxy-operator/templates/tests/test.yaml
apiVersion: v1
kind: Pod
metadata:
  name: bp-bpo-test-1
  namespace: directories
  labels:
    app.kubernetes.io/component: test
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bpo-test
    app.kubernetes.io/part-of: bindproxy
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: bindproxy-operator-0.9.0
    team: identity
  annotations:
    example.org/owner: identity@example.org
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: OnFailure
  activeDeadlineSeconds: 120
  automountServiceAccountToken: false
  enableServiceLinks: false
  hostUsers: false
  imagePullSecrets:
    - name: registry
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
    - effect: NoSchedule
      key: control
      operator: Exists
  containers:
    - name: probe
      image: "registry.example/bindproxy@sha256:fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210"
      imagePullPolicy: IfNotPresent
      args: ["probe","--ldap","old.mail.svc:3389"]
      resources:
        requests: {cpu: 10m, memory: 16Mi}
        limits: {memory: 64Mi}
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
