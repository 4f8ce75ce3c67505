# A site of Active Directory and a headless Service, behind a network policy.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: berlin, discover: {srv: _ldap._tcp.Berlin._sites.dc._msdcs.corp.example}, port: 636}
  - {name: slapd, discover: {addresses: openldap.ldap.svc.cluster.local.}}
  networkPolicy: {enabled: true, upstreamCIDRs: [10.1.2.0/24]}
