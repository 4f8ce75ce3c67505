# Ports that are the same neither at the Service nor inside the pod.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners:
  - {name: ldap, port: 389, tls: Disabled}
  - {name: other, port: 390, tls: Disabled}
  - {name: high, port: 65535, tls: Disabled}
  - {name: half-way, port: 10388, tls: Disabled}
