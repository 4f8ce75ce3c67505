# A directory server without a host.
# refused: spec.upstreams[0]
# refused: an upstream needs exactly one of host and discover
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1}
