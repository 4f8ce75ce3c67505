# Without a status page, its name and its port are free.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: status, port: 8443, tls: Disabled}]
