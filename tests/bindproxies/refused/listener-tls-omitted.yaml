# Cleartext must be stated.
# refused: listeners[].tls is required
# refused: `tls: Disabled`
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldap, port: 389}]
