# Two people with the same typing error are no spray.
# refused: spec.spraying.names
# refused: greater than or equal to 3
# by: schema
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  spraying: {names: 2}
