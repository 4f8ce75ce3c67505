# The operator issues the certificate, also for the status page.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  serverTLS: {dnsNames: [ldap.corp.example, "*.ldap.corp.example", 192.0.2.1, "2001:db8::1"], minVersion: TLSv1.3}
  applications: [{name: Mail, listeners: [ldaps]}]
  directory: {}
  statusPage: {enabled: true, login: {viewers: "(title=help desk)"}}
