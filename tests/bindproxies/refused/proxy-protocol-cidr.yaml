# An address without a length.
# refused: spec.listeners[0].proxyProtocol.trustedCIDRs
# refused: proxyProtocol.trustedCIDRs must be networks in CIDR notation
# refused: 10.1.2.3/32 for one address
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldap, port: 389, tls: Disabled, proxyProtocol: {mode: V2, trustedCIDRs: [10.0.0.1]}}]
