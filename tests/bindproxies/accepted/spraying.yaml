# The detection of spraying, at its limits.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  spraying: {mode: Refuse, names: 3, windowSeconds: 604800}
