# The members' certificate for wiki.yaml from cert-manager, with an authority of its own. See docs/sidecar.md.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: wiki-self-signed
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: wiki-members-ca
spec:
  isCA: true
  commonName: bindproxy cluster wiki
  secretName: wiki-members-ca
  duration: 87600h
  # With a new key, pods that have the renewed authority would refuse those that do not yet.
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  issuerRef: {name: wiki-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: wiki-members-ca
spec:
  ca: {secretName: wiki-members-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: wiki-member
spec:
  commonName: member
  uris: ["bindproxy://wiki"]          # cluster.name
  usages: [digital signature, server auth, client auth]
  secretName: wiki-member
  privateKey: {algorithm: ECDSA}
  issuerRef: {name: wiki-members-ca}
