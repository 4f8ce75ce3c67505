# A URL instead of a name.
# by: schema
# refused: spec.serverTLS.dnsNames
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  serverTLS: {dnsNames: ["ldaps://ldap.corp.example"]}
