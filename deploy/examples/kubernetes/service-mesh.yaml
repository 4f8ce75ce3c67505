# For pods that get the sidecar of a service mesh with strict mutual TLS. Clients reach the listeners through the mesh.
# The annotations follow the documentation of Istio and Linkerd, and were not run with either.
#
# Two ports stay outside the mesh, because they are dialled by pod address:
# - 9390, from which the operator reads the state of each pod. Otherwise the BindProxy never becomes Ready. The API on
#   this port answers only inside the pod; networkPolicy.metricsFrom limits who reads the metrics.
# - 7946 (cluster.port), on which the pods use their own mutual TLS.
#
# If the operator or Prometheus has a sidecar too, exclude 9390 from its outbound ports (for the operator: the chart's
# podAnnotations).
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata:
  name: corp
spec:
  upstreams:
  - name: dc1
    host: dc1.corp.example
  pod:
    annotations:
      traffic.sidecar.istio.io/excludeInboundPorts: "9390,7946"
      traffic.sidecar.istio.io/excludeOutboundPorts: "7946"
      config.linkerd.io/skip-inbound-ports: "9390,7946"
      config.linkerd.io/skip-outbound-ports: "7946"
