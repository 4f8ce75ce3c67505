# Scales by the number of client connections: one pod per 2,000 connections, with a minimum of 3. Omit spec.replicas,
# or applying this file again will undo the autoscaler's changes.
#
# The autoscaler needs the bindproxy_connections_active metric from prometheus-adapter. Add this adapter rule:
#   - seriesQuery: 'bindproxy_connections_active{namespace!="",pod!=""}'
#     resources: {overrides: {namespace: {resource: namespace}, pod: {resource: pod}}}
#     name: {as: bindproxy_connections_active}
#     metricsQuery: 'sum(<<.Series>>{<<.LabelMatchers>>}) by (<<.GroupBy>>)'
# To scale by CPU instead, set a realistic request in spec.pod.resources, because the utilization is relative to it.
# Scaling down is slow, because the clients of removed pods must reconnect.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata:
  name: corp
spec:
  upstreams:
  - name: dc1
    host: dc1.corp.example
  # Create this Secret with the keys username (a service account's bind DN) and password, as in minimal.yaml.
  directory: {credentialsSecretRef: {name: corp-reader}}
  limits:
    maxConnectionAgeSeconds: 3600   # moves clients to new pods; can fail a login in pooling clients such as Keycloak
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: corp
spec:
  scaleTargetRef:
    apiVersion: bindproxy.io/v1alpha1
    kind: BindProxy
    name: corp
  minReplicas: 3
  maxReplicas: 10                   # a BindProxy can have at most 15 replicas
  metrics:
  - type: Pods
    pods:
      metric:
        name: bindproxy_connections_active
      target:
        type: AverageValue
        averageValue: "2000"
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 1800
      policies:
      - type: Pods
        value: 1
        periodSeconds: 600
