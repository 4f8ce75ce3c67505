# Two listeners whose ports are one inside the pod, by the rule for low ports.
# refused: spec.listeners
# refused: others below 1024 are 10000 higher
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: a, port: 390, tls: Disabled}, {name: b, port: 10390, tls: Disabled}]
