# A Secret and an issuer.
# refused: spec.serverTLS
# refused: serverTLS.secretRef and serverTLS.certManager must not both be set
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  serverTLS: {secretRef: {name: corp-tls}, certManager: {issuerRef: {name: corp}}}
