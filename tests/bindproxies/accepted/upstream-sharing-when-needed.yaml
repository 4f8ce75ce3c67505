# Sharing begins at the last connection that clients may keep.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  upstreamPolicy: {maxConnectionsPerPod: 40, sharing: {mode: WhenNeeded, aboveConnections: 29}}
