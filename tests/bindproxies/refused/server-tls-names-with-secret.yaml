# Names for a certificate that the operator does not issue.
# refused: serverTLS.dnsNames applies only
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  serverTLS: {secretRef: {name: corp-tls}, dnsNames: [ldap.corp.example]}
