# A network with bits behind its length.
# refused: spec.listeners[0].proxyProtocol.trustedCIDRs
# refused: without host bits
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldap, port: 389, tls: Disabled, proxyProtocol: {mode: V2, trustedCIDRs: [10.0.0.0/8, 10.1.2.3/8]}}]
