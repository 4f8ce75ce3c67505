# An application at a relay.
# refused: spec.applications
# refused: must not name a relay
# refused: name a listener without relay
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams: [{name: dc1, host: dc1.corp.example}]
  relays: [{name: mail, targets: [{name: mx1, host: mx1.corp.example, port: 25}]}]
  listeners: [{name: ldap, port: 389, tls: Disabled}, {name: smtp, port: 25, relay: mail}]
  applications: [{name: Webmail, listeners: [smtp]}]
