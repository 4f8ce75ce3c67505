# How pods are scheduled and labelled, in the types of Kubernetes itself.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  paused: true
  pod:
    labels: {team: directory}
    annotations: {example.com/why: because}
    resources:
      requests: {cpu: 100m, memory: 128Mi}
      limits: {memory: 1Gi}
    securityContext: {runAsUser: 1000680000, runAsGroup: 0, fsGroup: 1000680000}
    nodeSelector: {kubernetes.io/os: linux}
    tolerations: [{key: ldap, operator: Exists, effect: NoSchedule, tolerationSeconds: 30}]
    affinity:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
          - matchExpressions: [{key: disk, operator: In, values: [ssd]}]
    topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: topology.kubernetes.io/zone
      whenUnsatisfiable: ScheduleAnyway
      labelSelector: {matchLabels: {app.kubernetes.io/instance: corp}}
    priorityClassName: system-cluster-critical
    runtimeClassName: gvisor
    hostUsers: false
    dnsConfig: {nameservers: [10.0.0.53], searches: [corp.example], options: [{name: ndots, value: "1"}]}
