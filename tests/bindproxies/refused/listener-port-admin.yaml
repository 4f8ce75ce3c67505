# The port of health and metrics.
# refused: spec.listeners
# refused: listeners[].port is already used inside the pod
# refused: choose another port
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldap, port: 9390, tls: Disabled}]
