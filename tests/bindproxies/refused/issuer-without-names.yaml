# A certificate without any name.
# refused: spec.serverTLS.certManager
# refused: list the names that clients use in certManager.dnsNames
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  serverTLS: {certManager: {issuerRef: {name: acme}, includeServiceNames: false}}
