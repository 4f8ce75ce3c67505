# 389 is 3389 inside the pod, where the pods talk to each other.
# refused: spec.listeners
# refused: is already used inside the pod
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  cluster: {port: 3389}
  listeners: [{name: ldap, port: 389, tls: Disabled}]
