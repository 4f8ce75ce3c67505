# TLS is required where there is none.
# refused: spec.listeners[0]
# refused: requireTLS: true needs an LDAP listener that offers TLS
# refused: set tls to StartTLS or LDAPS
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldap, port: 389, tls: Disabled, requireTLS: true}]
