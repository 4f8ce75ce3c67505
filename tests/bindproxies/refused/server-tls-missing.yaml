# A sidecar with TLS and no certificate.
# refused: spec.serverTLS
# refused: serverTLS.secretRef is required for a sidecar
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  mode: Sidecar
  listeners: [{name: ldaps, port: 636, tls: LDAPS}]
