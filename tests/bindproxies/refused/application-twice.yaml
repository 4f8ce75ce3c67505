# Two applications with one name.
# refused: spec.applications[1]
# refused: Duplicate value
# refused: Webmail
# by: schema
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams: [{name: dc1, host: dc1.corp.example}]
  listeners: [{name: ldap, port: 389, tls: Disabled}, {name: webmail, port: 1389, tls: Disabled}]
  applications: [{name: Webmail, listeners: [webmail]}, {name: Webmail, listeners: [ldap]}]
