# A network policy for ports that only DNS knows.
# refused: upstreams[].port is required with discover.srv and networkPolicy
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: corp, discover: {srv: _ldap._tcp.corp.example}}
  networkPolicy: {enabled: true, upstreamCIDRs: [10.1.2.0/24]}
