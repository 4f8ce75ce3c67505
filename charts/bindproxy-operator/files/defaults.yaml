nameOverride: ""
fullnameOverride: ""
namespaceOverride: ""
commonLabels: {}
commonAnnotations: {}
clusterDomain: cluster.local
crds:
  install: true
  keep: true
image:
  repository: ghcr.io/bindproxy/bindproxy-operator
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
proxyImage:
  repository: ghcr.io/bindproxy/bindproxy
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
watchNamespaces: []
operator:
  replicas: 1
  logLevel: info
  logFormat: json
  leaderElection:
    enabled: true
    leaseSeconds: 15
    renewSeconds: 10
  maxConcurrentReconciles: 4
  resyncSeconds: 60
  extraArgs: []
  extraEnv: []
rbac:
  create: true
  aggregateClusterRoles: true
  monitoring: true
  certManager: true
  networkPolicies: true
  externalServices: true
serviceAccount:
  create: true
  name: ""
  annotations: {}
  automount: true
podSecurityContext:
  runAsNonRoot: true
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
podLabels: {}
podAnnotations: {}
resources:
  requests:
    cpu: 10m
    memory: 32Mi
  limits:
    memory: 128Mi
nodeSelector: {kubernetes.io/os: linux}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
hostUsers: null
updateStrategy:
  type: RollingUpdate
  rollingUpdate:
    maxSurge: 1
    maxUnavailable: 0
revisionHistoryLimit: 3
podDisruptionBudget:
  enabled: false
  maxUnavailable: 1
networkPolicy:
  enabled: false
  metricsFrom: []
  apiServerCIDRs: []
  apiServerPorts: [443, 6443]
metrics:
  port: 9390
  bindAddress: "::"
  podMonitor:
    enabled: false
    renderMode: skipIfMissing
    labels: {}
    interval: ""
  serviceMonitor:
    enabled: false
    renderMode: skipIfMissing
    labels: {}
    interval: ""
prometheusRule:
  enabled: false
  renderMode: skipIfMissing
  labels: {}
  runbookBaseURL: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks
  disabled: []
grafanaDashboard:
  enabled: false
  labelKey: grafana_dashboard
  labelValue: "1"
  folderAnnotation: grafana_folder
  folder: ""
  namespace: ""
sidecarInjection:
  enabled: false
  namespaceLabel: bindproxy.io/inject
  defaultConfigMap: bindproxy-sidecar
  failurePolicy: Fail
  image:
    repository: ""
    tag: ""
    digest: ""
    pullPolicy: ""
  resources:
    requests:
      cpu: 10m
      memory: 32Mi
    limits:
      memory: 128Mi
  adminPort: 9390
  startupSeconds: 60
bindProxies: {}
tests:
  enabled: true
  ldap: []
extraObjects: []
