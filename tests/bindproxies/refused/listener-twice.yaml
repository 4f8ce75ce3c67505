# Two listeners with one name.
# refused: spec.listeners[1]
# refused: Duplicate value
# refused: ldap
# by: schema
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldap, port: 389, tls: Disabled}, {name: ldap, port: 3268, tls: Disabled}]
