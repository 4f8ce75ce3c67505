# One listener speaks LDAP, with nobody behind it.
# refused: spec.upstreams
# refused: upstreams must not be empty unless every listener has relay
# refused: add at least one
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  relays:
  - {name: mail, targets: [{name: mx1, host: mx1.corp.example, port: 25}]}
  listeners: [{name: smtp, port: 25, relay: mail}, {name: ldap, port: 389, tls: Disabled}]
