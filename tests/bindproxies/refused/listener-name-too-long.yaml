# 16 characters.
# refused: spec.listeners[0].name
# refused: Too long
# refused: 15
# by: schema
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: abcdefghijklmnop, port: 389, tls: Disabled}]
