# Clients would lose port 389.
# refused: listeners cannot be removed
# refused: [{name: ldap, port: 389, tls: Disabled}]
# before: the first document
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldap, port: 389, tls: Disabled}]
---
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
