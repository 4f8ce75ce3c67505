# Two listeners whose ports are one inside the pod.
# refused: spec.listeners
# refused: listeners[].port must be unique, also inside the pod, where 389 is 3389
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: a, port: 389, tls: Disabled}, {name: b, port: 3389, tls: Disabled}]
