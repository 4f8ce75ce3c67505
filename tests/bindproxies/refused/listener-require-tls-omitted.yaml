# StartTLS alone accepts cleartext too.
# refused: listeners[].requireTLS is required
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldap, port: 389, tls: StartTLS}]
