# Two listeners with one port.
# refused: spec.listeners
# refused: listeners[].port must be unique
# refused: change one of the equal ports
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: a, port: 389, tls: Disabled}, {name: b, port: 389, tls: Disabled}]
