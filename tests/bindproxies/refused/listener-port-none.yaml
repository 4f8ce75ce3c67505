# Port 0.
# refused: spec.listeners[0].port
# refused: greater than or equal to 1
# by: schema
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldap, port: 0, tls: Disabled}]
