# An issuer that is not part of cert-manager and signs only names of the company.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldaps, port: 636, tls: LDAPS}]
  serverTLS:
    certManager:
      issuerRef: {name: corp-issuer, kind: AWSPCAClusterIssuer, group: awspca.cert-manager.io}
      dnsNames: [ldap.corp.example]
      includeServiceNames: false
