# Two applications at one listener.
# refused: spec.applications
# refused: must not name a listener of another application
# refused: give each application a listener of its own
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams: [{name: dc1, host: dc1.corp.example}]
  listeners: [{name: ldap, port: 389, tls: Disabled}, {name: webmail, port: 1389, tls: Disabled}]
  applications: [{name: Webmail, listeners: [webmail]}, {name: Wiki, listeners: [ldap, webmail]}]
