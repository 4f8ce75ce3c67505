# Every value has a line that starts with "# --": the table in README.md and its test are made from these lines.

# -- Replaces the chart's name in object names.
nameOverride: ""
# -- Replaces the release name and the chart's name in object names.
fullnameOverride: ""
# -- Namespace for the operator, if not the release's.
namespaceOverride: ""
# -- Labels for all objects, including pods.
commonLabels: {}
# -- Annotations for all objects.
commonAnnotations: {}
# -- DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

crds:
  # -- Install the CRDs. A CRD that belongs to another release, such as that of the chart bindproxy-crds, is left alone.
  # Set it to false if another release has the CRDs and Helm cannot see that: with Argo CD, or if the installing user may
  # not read CRDs.
  install: true
  # -- Keep the CRDs, and thereby all BindProxies, when the release is uninstalled.
  keep: true

image:
  # -- Image of the operator.
  repository: ghcr.io/bindproxy/bindproxy-operator
  # -- Tag of the image; empty means the chart's appVersion.
  tag: ""
  # -- Digest of the image (`sha256:...`); takes precedence over the tag.
  digest: ""
  # -- Pull policy of the image.
  pullPolicy: IfNotPresent

# -- Pull secrets for the operator's image. For the pods of a BindProxy use `spec.image.pullSecrets`.
imagePullSecrets: []

proxyImage:
  # -- Default image of the proxies.
  repository: ghcr.io/bindproxy/bindproxy
  # -- Tag of the image; empty means the chart's appVersion.
  tag: ""
  # -- Digest of the image (`sha256:...`); takes precedence over the tag.
  digest: ""
  # -- Pull policy of the image.
  pullPolicy: IfNotPresent

# -- Namespaces to watch for BindProxies; empty means all. With a list, the operator gets a Role in each of these
# namespaces, which must exist, and no cluster-wide permissions.
watchNamespaces: []

operator:
  # -- Number of operator pods. One is the leader, the others are standby. Proxies keep working without the operator.
  replicas: 1
  # -- Lowest level that is logged: error, warn, info, debug or trace.
  logLevel: info
  # -- Format of the log: json or text.
  logFormat: json
  leaderElection:
    # -- Elect a leader with a Lease. Required if there can be two operator pods, which includes updates.
    enabled: true
    # -- Seconds after which another pod takes over from a leader that does not renew its lease.
    leaseSeconds: 15
    # -- Seconds after which the leader renews its lease.
    renewSeconds: 10
  # -- Number of BindProxies that are reconciled at the same time.
  maxConcurrentReconciles: 4
  # -- Seconds between two reconciles of a healthy BindProxy.
  resyncSeconds: 60
  # -- Additional arguments for `bindproxy-operator run`.
  extraArgs: []
  # -- Additional environment variables for the operator.
  extraEnv: []

rbac:
  # -- Create the operator's roles and bindings. If you create them yourself, use the options below to tell the operator
  # which permissions are missing.
  create: true
  # -- Add BindProxies to the cluster roles view, edit and admin. Not possible with `watchNamespaces`, because these
  # roles are cluster-wide.
  aggregateClusterRoles: true
  # -- Allow the operator to manage PodMonitors, ServiceMonitors and PrometheusRules (`spec.monitoring`).
  monitoring: true
  # -- Allow the operator to manage cert-manager Certificates (`serverTLS.certManager`), for any name and from any
  # issuer.
  certManager: true
  # -- Allow the operator to manage NetworkPolicies (`networkPolicy.enabled`), with any egress.
  networkPolicies: true
  # -- Allow the operator to create Services of type NodePort and LoadBalancer (`service.type`). A role cannot restrict
  # this, so the operator enforces it.
  externalServices: true

serviceAccount:
  # -- Create the operator's ServiceAccount.
  create: true
  # -- Name of the ServiceAccount; empty means the name of the operator's other objects.
  name: ""
  # -- Annotations for the ServiceAccount.
  annotations: {}
  # -- Mount the token into the operator's pods. They need one to work.
  automount: true

# -- Security context of the operator's pods. Without IDs they get those that the cluster assigns, as OpenShift does, or
# else the user of the image, 65532.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile:
    type: RuntimeDefault

# -- Security context of the operator's container.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# -- Labels for the operator's pods.
podLabels: {}
# -- Annotations for the operator's pods.
podAnnotations: {}
# -- Resources of the operator's container. There is no CPU limit, to avoid throttling.
resources:
  requests:
    cpu: 10m
    memory: 32Mi
  limits:
    memory: 128Mi
# -- Node selector of the operator's pods.
nodeSelector: {kubernetes.io/os: linux}
# -- Tolerations of the operator's pods.
tolerations: []
# -- Affinity of the operator's pods.
affinity: {}
# -- Topology spread constraints of the operator's pods. The labelSelector is filled in if it is missing.
topologySpreadConstraints: []
# -- Priority class of the operator's pods.
priorityClassName: ""
# -- Set to `false` to run the operator's pods, and those of `helm test`, in a user namespace.
hostUsers: null
# -- Update strategy of the operator's Deployment.
updateStrategy:
  type: RollingUpdate
  rollingUpdate:
    maxSurge: 1
    maxUnavailable: 0
# -- Number of old ReplicaSets to keep.
revisionHistoryLimit: 3

podDisruptionBudget:
  # -- Create a PodDisruptionBudget for the operator's pods.
  enabled: false
  # -- Pods that may be unavailable, as a number or a percentage.
  maxUnavailable: 1

networkPolicy:
  # -- Create a NetworkPolicy for the operator's pods. For the proxies use `spec.networkPolicy` of a BindProxy.
  enabled: false
  # -- Clients that may read the operator's metrics, as in a NetworkPolicy's `from`; empty means all.
  metricsFrom: []
  # -- Networks of the API server; empty means any address. Leave it empty with Cilium, which does not match nodes by
  # their addresses.
  apiServerCIDRs: []
  # -- Ports of the API server: that of its Service and its own.
  apiServerPorts: [443, 6443]

metrics:
  # -- Port for metrics and probes.
  port: 9390
  # -- Address for metrics and probes. `::` includes IPv4, and works on nodes without IPv6.
  bindAddress: "::"
  podMonitor:
    # -- Create a PodMonitor for the operator. For the proxies use `spec.monitoring.podMonitor` of a BindProxy.
    enabled: false
    # -- Behaviour if the cluster lacks the CRD: skipIfMissing, failIfMissing or alwaysRender.
    renderMode: skipIfMissing
    # -- Labels by which Prometheus selects the object.
    labels: {}
    # -- Time between two scrapes; empty means the default of Prometheus.
    interval: ""
  serviceMonitor:
    # -- Create a ServiceMonitor for the operator instead of a PodMonitor.
    enabled: false
    # -- Behaviour if the cluster lacks the CRD: skipIfMissing, failIfMissing or alwaysRender.
    renderMode: skipIfMissing
    # -- Labels by which Prometheus selects the object.
    labels: {}
    # -- Time between two scrapes; empty means the default of Prometheus.
    interval: ""

prometheusRule:
  # -- Create a PrometheusRule with the alerts for all BindProxies and the operator.
  enabled: false
  # -- Behaviour if the cluster lacks the CRD: skipIfMissing, failIfMissing or alwaysRender.
  renderMode: skipIfMissing
  # -- Labels by which Prometheus selects the object.
  labels: {}
  # -- Address of the folder with the runbooks, for the `runbook_url` of alerts. It also applies to the alerts of a
  # single BindProxy (`spec.monitoring.prometheusRule`).
  runbookBaseURL: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks
  # -- Names of alerts to leave out.
  disabled: []

grafanaDashboard:
  # -- Create a ConfigMap with the dashboard for Grafana's sidecar.
  enabled: false
  # -- Label by which the sidecar finds the ConfigMap.
  labelKey: grafana_dashboard
  # -- Value of that label.
  labelValue: "1"
  # -- Annotation from which the sidecar reads the folder.
  folderAnnotation: grafana_folder
  # -- Folder in Grafana; empty means none.
  folder: ""
  # -- Namespace of the ConfigMap; empty means the operator's.
  namespace: ""

sidecarInjection:
  # -- Inject the proxy as a native sidecar into labelled pods, with a MutatingAdmissionPolicy (Kubernetes 1.36 or
  # later, or 1.34 and 1.35 with the beta API turned on).
  enabled: false
  # -- Label that enables injection in a namespace if its value is `enabled`.
  namespaceLabel: bindproxy.io/inject
  # -- ConfigMap with the proxy's configuration under the key `bindproxy.yaml`. A pod's annotation `bindproxy.io/config`
  # overrides it.
  defaultConfigMap: bindproxy-sidecar
  # -- If injection fails, `Fail` rejects the pod and `Ignore` starts it without the sidecar.
  failurePolicy: Fail
  image:
    # -- Image of the sidecar; empty means `proxyImage`, including its tag and digest.
    repository: ""
    # -- Tag of the image; empty means the chart's appVersion.
    tag: ""
    # -- Digest of the image; takes precedence over the tag.
    digest: ""
    # -- Pull policy of the image; empty means `proxyImage.pullPolicy`.
    pullPolicy: ""
  # -- Resources of the sidecar.
  resources:
    requests:
      cpu: 10m
      memory: 32Mi
    limits:
      memory: 128Mi
  # -- Port for the sidecar's probes. The sidecar's configuration must contain `admin.address: "[::]:9390"` with this
  # port.
  adminPort: 9390
  # -- Seconds within which the sidecar must start. The pod's other containers wait for it.
  startupSeconds: 60

# -- BindProxies to create with this release, by name: `{namespace, labels, annotations, spec}`. The CRDs must be
# installed before.
bindProxies: {}

tests:
  # -- Create the pods of `helm test`. Each one reads the root entry of a directory server through the proxies.
  enabled: true
  # -- Additional proxies for `helm test`, as `HOST:PORT` without TLS, such as `corp.mail.svc:389`.
  ldap: []

# -- Additional objects, as maps or text. Templates are evaluated.
extraObjects: []
