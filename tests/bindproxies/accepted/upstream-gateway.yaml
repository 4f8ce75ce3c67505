# The upstream is a gateway for a second factor.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: gateway, host: gateway.corp.example}
  upstreamPolicy: {reuseConnections: false, requestTimeoutSeconds: 90}
