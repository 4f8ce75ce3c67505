# A name with upper case.
# refused: spec.listeners[0].name
# refused: listeners[].name must start with a letter
# refused: choose another name
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: LDAP, port: 389, tls: Disabled}]
