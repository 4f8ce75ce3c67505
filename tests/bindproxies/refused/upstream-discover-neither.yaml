# No name.
# refused: spec.upstreams[0].discover
# refused: discover needs exactly one of srv and addresses
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: corp, discover: {}}
