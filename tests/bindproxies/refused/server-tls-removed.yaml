# Clients would get a certificate that they do not trust.
# refused: serverTLS cannot be removed
# before: the first document
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldaps, port: 636, tls: LDAPS}]
  serverTLS: {secretRef: {name: corp-tls}}
---
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldaps, port: 636, tls: LDAPS}]
