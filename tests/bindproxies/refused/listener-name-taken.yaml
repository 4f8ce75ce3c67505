# A name of the proxy's own ports.
# refused: spec.listeners
# refused: listeners[].name must not be admin or peers
# refused: choose another name
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: admin, port: 389, tls: Disabled}]
