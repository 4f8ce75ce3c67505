# A header that nobody is believed to send.
# refused: spec.listeners[0]
# refused: proxyProtocol.mode V1 or V2 needs proxyProtocol.trustedCIDRs
# refused: list the networks of the load balancers
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldap, port: 389, tls: Disabled, proxyProtocol: {mode: V2}}]
