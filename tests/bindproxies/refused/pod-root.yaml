# Pods never run as root.
# refused: spec.pod.securityContext.runAsUser
# refused: should be greater than or equal to 1
# by: schema
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  pod: {securityContext: {runAsUser: 0}}
