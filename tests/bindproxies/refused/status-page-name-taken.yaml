# A listener with the name of the status page's port.
# refused: spec.listeners
# refused: listeners[].name must not be status with statusPage
# refused: choose another name
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: status, port: 389, tls: Disabled}]
  serverTLS: {secretRef: {name: corp-tls}}
  statusPage:
    enabled: true
    proxyLogin: {userHeader: X-Forwarded-User, trustedCIDRs: [10.0.0.5/32]}
