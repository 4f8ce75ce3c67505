# The page has this port in the pod.
# refused: spec.listeners
# refused: by statusPage (8443)
# refused: choose another port
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  serverTLS: {secretRef: {name: corp-tls}}
  directory: {}
  listeners: [{name: ldap, port: 8443, tls: Disabled}]
  statusPage: {enabled: true, login: {viewers: "(title=help desk)"}}
