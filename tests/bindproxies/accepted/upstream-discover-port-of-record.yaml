# The port comes from the records.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: corp, discover: {srv: _ldap._tcp.corp.example.}, tls: {mode: StartTLS}}
