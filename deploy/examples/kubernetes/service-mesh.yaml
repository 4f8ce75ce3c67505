# For pods in a service mesh with sidecars and strict mutual TLS. Clients reach the listeners through the mesh.
# The annotations follow the Istio and Linkerd documentation, but have not been tested with either.
#
# Two ports must bypass the mesh, because they are accessed by pod IP address:
# - 9390, where the operator reads each pod's state. Without this exclusion, the BindProxy never becomes Ready. The API
#   on this port is available only inside the pod; networkPolicy.metricsFrom restricts who can read the metrics.
# - 7946 (cluster.port), where the pods use their own mutual TLS.
#
# If the operator or Prometheus also has a mesh sidecar, exclude 9390 from its outbound ports. For the operator, use the
# chart's podAnnotations.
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
  pod:
    annotations:
      traffic.sidecar.istio.io/excludeInboundPorts: "9390,7946"
      traffic.sidecar.istio.io/excludeOutboundPorts: "7946"
      config.linkerd.io/skip-inbound-ports: "9390,7946"
      config.linkerd.io/skip-outbound-ports: "7946"
