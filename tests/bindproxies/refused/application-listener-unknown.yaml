# A listener that is written differently.
# refused: spec.applications
# refused: applications[].listeners must be names of listeners
# refused: correct the name
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams: [{name: dc1, host: dc1.corp.example}]
  listeners: [{name: ldap, port: 389, tls: Disabled}, {name: webmail, port: 1389, tls: Disabled}]
  applications: [{name: Webmail, listeners: [webmial]}]
