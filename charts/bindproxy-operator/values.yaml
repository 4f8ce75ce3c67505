# Every value needs a comment that starts with "# --". The table in README.md is generated from these comments.

# -- Overrides the chart name in object names.
nameOverride: ""
# -- Overrides both the release name and the chart name in object names.
fullnameOverride: ""
# -- The namespace for the operator. If empty, the release namespace is used.
namespaceOverride: ""
# -- Labels to add to all objects, including pods.
commonLabels: {}
# -- Annotations to add to all objects.
commonAnnotations: {}
# -- The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

crds:
  # -- Installs the CRDs. The chart does not modify a CRD that belongs to another release, such as a release of the
  # bindproxy-crds chart. Set this to `false` if another release owns the CRDs but Helm cannot detect that, which is the
  # case with Argo CD or if the installing user is not allowed to read CRDs.
  install: true
  # -- Keeps the CRDs, and therefore all BindProxies, when the release is uninstalled.
  keep: true

image:
  # -- The image repository of the operator.
  repository: ghcr.io/bindproxy/bindproxy-operator
  # -- The image tag. If empty, the chart's `appVersion` is used.
  tag: ""
  # -- The image digest (`sha256:...`), which takes precedence over the tag.
  digest: ""
  # -- The image pull policy.
  pullPolicy: IfNotPresent

# -- Pull secrets for the operator's image. For the pods of a BindProxy, use `spec.image.pullSecrets`.
imagePullSecrets: []

proxyImage:
  # -- The default image repository of the proxies.
  repository: ghcr.io/bindproxy/bindproxy
  # -- The image tag. If empty, the chart's `appVersion` is used.
  tag: ""
  # -- The image digest (`sha256:...`), which takes precedence over the tag.
  digest: ""
  # -- The image pull policy.
  pullPolicy: IfNotPresent

# -- The namespaces to watch for BindProxies. If empty, the operator watches all namespaces. Otherwise, it gets a Role
# in each listed namespace and no cluster-wide permissions. The namespaces must already exist.
watchNamespaces: []

operator:
  # -- The number of operator pods. One pod is the leader, and the others are on standby. The proxies keep working while
  # the operator is down.
  replicas: 1
  # -- The minimum severity of the messages that are logged: `error`, `warn`, `info`, `debug`, or `trace`.
  logLevel: info
  # -- The log format: `json` or `text`.
  logFormat: json
  leaderElection:
    # -- Enables leader election using a Lease. Required if two operator pods can run at the same time, including during
    # an update.
    enabled: true
    # -- The time after which another pod takes over from a leader that has not renewed its lease, in seconds.
    leaseSeconds: 15
    # -- The interval at which the leader renews its lease, in seconds.
    renewSeconds: 10
  # -- The maximum number of BindProxies that are reconciled at the same time.
  maxConcurrentReconciles: 4
  # -- The interval between reconciliations of a healthy BindProxy, in seconds.
  resyncSeconds: 60
  # -- Additional arguments for `bindproxy-operator run`.
  extraArgs: []
  # -- Additional environment variables for the operator.
  extraEnv: []

rbac:
  # -- Creates the operator's roles and role bindings. If you create them yourself, use the other `rbac` values to tell
  # the operator which permissions it does not have.
  create: true
  # -- Adds permissions for BindProxies to the `view`, `edit`, and `admin` cluster roles. Not available with
  # `watchNamespaces`, because these roles are cluster-wide.
  aggregateClusterRoles: true
  # -- Allows the operator to manage PodMonitors, ServiceMonitors, and PrometheusRules (`spec.monitoring`).
  monitoring: true
  # -- Allows the operator to manage cert-manager Certificates (`serverTLS.certManager`) for any name and from any
  # issuer.
  certManager: true
  # -- Allows the operator to manage NetworkPolicies (`networkPolicy.enabled`) with any egress rules.
  networkPolicies: true
  # -- Allows the operator to create NodePort and LoadBalancer Services (`service.type`). RBAC cannot restrict the type
  # of a Service, so the operator enforces this setting itself.
  externalServices: true

serviceAccount:
  # -- Creates the operator's ServiceAccount.
  create: true
  # -- The name of the ServiceAccount. If empty, it has the same name as the operator's other objects.
  name: ""
  # -- Annotations for the ServiceAccount.
  annotations: {}
  # -- Mounts the ServiceAccount token into the operator's pods. The operator cannot work without a token.
  automount: true

# -- The security context of the operator's pods. If you set no user or group IDs, the pods use the IDs that the cluster
# assigns, as OpenShift does, or otherwise the image's user, 65532.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile:
    type: RuntimeDefault

# -- The security context of the operator's container.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# -- Labels for the operator's pods.
podLabels: {}
# -- Annotations for the operator's pods.
podAnnotations: {}
# -- Resource requests and limits for the operator's container. There is no CPU limit, to avoid CPU throttling.
resources:
  requests:
    cpu: 10m
    memory: 32Mi
  limits:
    memory: 128Mi
# -- The node selector for the operator's pods.
nodeSelector: {kubernetes.io/os: linux}
# -- Tolerations for the operator's pods.
tolerations: []
# -- Affinity rules for the operator's pods.
affinity: {}
# -- Topology spread constraints for the operator's pods. The chart adds a `labelSelector` if you omit it.
topologySpreadConstraints: []
# -- The priority class of the operator's pods.
priorityClassName: ""
# -- Set to `false` to run the operator's pods and the `helm test` pods in a user namespace.
hostUsers: null
# -- The update strategy of the operator's Deployment.
updateStrategy:
  type: RollingUpdate
  rollingUpdate:
    maxSurge: 1
    maxUnavailable: 0
# -- The number of old ReplicaSets to keep.
revisionHistoryLimit: 3

podDisruptionBudget:
  # -- Creates a PodDisruptionBudget for the operator's pods.
  enabled: false
  # -- The number or percentage of pods that can be unavailable.
  maxUnavailable: 1

networkPolicy:
  # -- Creates a NetworkPolicy for the operator's pods. For the proxies, use `spec.networkPolicy` in the BindProxy.
  enabled: false
  # -- The clients that can read the operator's metrics, in the format of a NetworkPolicy's `from` list. If empty, all
  # clients are allowed.
  metricsFrom: []
  # -- The networks of the API server. If empty, any address is allowed. Leave it empty if you use Cilium, which does
  # not match nodes by address.
  apiServerCIDRs: []
  # -- The ports of the API server. Include both its Service port and the port that it listens on.
  apiServerPorts: [443, 6443]

metrics:
  # -- The port for metrics and probes.
  port: 9390
  # -- The listen address for metrics and probes. `::` also accepts IPv4 connections, and works on nodes without IPv6.
  bindAddress: "::"
  podMonitor:
    # -- Creates a PodMonitor for the operator. For the proxies, use `spec.monitoring.podMonitor` in the BindProxy.
    enabled: false
    # -- What the chart does if the CRD is not installed: `skipIfMissing`, `failIfMissing`, or `alwaysRender`.
    renderMode: skipIfMissing
    # -- The labels that Prometheus uses to select the object.
    labels: {}
    # -- The scrape interval. If empty, the Prometheus default is used.
    interval: ""
  serviceMonitor:
    # -- Creates a ServiceMonitor for the operator, as an alternative to a PodMonitor.
    enabled: false
    # -- What the chart does if the CRD is not installed: `skipIfMissing`, `failIfMissing`, or `alwaysRender`.
    renderMode: skipIfMissing
    # -- The labels that Prometheus uses to select the object.
    labels: {}
    # -- The scrape interval. If empty, the Prometheus default is used.
    interval: ""

prometheusRule:
  # -- Creates a PrometheusRule with the alerts for the operator and all BindProxies.
  enabled: false
  # -- What the chart does if the CRD is not installed: `skipIfMissing`, `failIfMissing`, or `alwaysRender`.
  renderMode: skipIfMissing
  # -- The labels that Prometheus uses to select the object.
  labels: {}
  # -- The base URL of the runbooks, used in the `runbook_url` annotation of each alert. It also applies to the alerts
  # of an individual BindProxy (`spec.monitoring.prometheusRule`).
  runbookBaseURL: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks
  # -- The names of alerts to omit.
  disabled: []

grafanaDashboard:
  # -- Creates a ConfigMap with the dashboard, for Grafana's dashboard sidecar to load.
  enabled: false
  # -- The label that Grafana's sidecar uses to find the ConfigMap.
  labelKey: grafana_dashboard
  # -- The value of the label in `labelKey`.
  labelValue: "1"
  # -- The annotation from which Grafana's sidecar reads the folder name.
  folderAnnotation: grafana_folder
  # -- The Grafana folder for the dashboard. If empty, no folder is set.
  folder: ""
  # -- The namespace of the ConfigMap. If empty, the operator's namespace is used.
  namespace: ""

sidecarInjection:
  # -- Injects the proxy into labeled pods as a native sidecar, using admission policies. Requires Kubernetes 1.36 or
  # later, or 1.34 or 1.35 with the beta API enabled. Of the other `sidecarInjection` values, only `failurePolicy`
  # applies to a BindProxy with `mode: Sidecar`. The policies remain after you disable this value or uninstall the
  # release.
  enabled: false
  # -- The namespace label that enables injection when its value is `enabled`.
  namespaceLabel: bindproxy.io/inject
  # -- The ConfigMap that contains the proxy's configuration under the key `bindproxy.yaml`. A pod can override it with
  # the `bindproxy.io/config` annotation.
  defaultConfigMap: bindproxy-sidecar
  # -- What happens if injection fails. `Fail` rejects the pod, and `Ignore` starts it without the sidecar.
  failurePolicy: Fail
  image:
    # -- The image repository of the sidecar. If empty, `proxyImage` is used, including its tag and digest.
    repository: ""
    # -- The image tag. If empty, the chart's `appVersion` is used.
    tag: ""
    # -- The image digest, which takes precedence over the tag.
    digest: ""
    # -- The image pull policy. If empty, `proxyImage.pullPolicy` is used.
    pullPolicy: ""
  # -- Resource requests and limits for the sidecar.
  resources:
    requests:
      cpu: 10m
      memory: 32Mi
    limits:
      memory: 128Mi
  # -- The port for the sidecar's probes. The sidecar's configuration must set `admin.address` to the same port, for
  # example `admin.address: "[::]:9390"`.
  adminPort: 9390
  # -- The time that the sidecar has to start, in seconds. The pod's other containers wait until it has started.
  startupSeconds: 60

# -- BindProxies to create with this release, as a map from each name to `{namespace, labels, annotations, spec}`. The
# CRDs must already be installed.
bindProxies: {}

tests:
  # -- Creates the pods for `helm test`. Each pod reads the root DSE of a directory server through the proxies.
  enabled: true
  # -- Additional proxies for `helm test` to check without TLS, each as `HOST:PORT`, such as `legacy.mail.svc:389`.
  ldap: []

# -- Additional objects to create, given as maps or strings. Helm templates in them are evaluated.
extraObjects: []
