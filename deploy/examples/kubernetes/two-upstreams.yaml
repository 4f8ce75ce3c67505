# Two directory servers with certificates from a private CA, whose certificate is stored in a ConfigMap. dc2 is used
# only while dc1 is down. A bind that was sent to one server is never retried on the other, so an incorrect password
# counts only once.
#
# Replace the certificate below with your CA certificate. To change it later without a restart, run:
#
#   kubectl create configmap corp-ca -n mail --from-file=ca.crt=/path/to/ca.pem \
#     --dry-run=client -o yaml | kubectl apply -f -
apiVersion: v1
kind: ConfigMap
metadata:
  name: corp-ca
data:
  ca.crt: |
    -----BEGIN CERTIFICATE-----
    MIIBpzCCAU2gAwIBAgIUC/nBD0qPCR6d8zscDK0x6MiphA0wCgYIKoZIzj0EAwIw
    IDEeMBwGA1UEAwwVcGxhY2Vob2xkZXIgYXV0aG9yaXR5MCAXDTI2MTEyMTIwNDU0
    OFoYDzIxMjYxMDI4MjA0NTQ4WjAgMR4wHAYDVQQDDBVwbGFjZWhvbGRlciBhdXRo
    b3JpdHkwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAARqh7mT7aplWVXK6VouyJbi
    iPAqkiX36r211lLkjLEppKMo2o5eDTdzT3jQQPWRpbqRiRarkXCFTWJsG/mH+dlg
    o2MwYTAdBgNVHQ4EFgQUD7QXNBCoJbrlkTvOROhKSHdZ9UUwHwYDVR0jBBgwFoAU
    D7QXNBCoJbrlkTvOROhKSHdZ9UUwDwYDVR0TAQH/BAUwAwEB/zAOBgNVHQ8BAf8E
    BAMCAgQwCgYIKoZIzj0EAwIDSAAwRQIhALKDgxqflA6zi89zkDwokJ+BJTC7GwZ0
    3PEZFP0D/M+jAiBR01RPy+OfTFgnjkL6XT16DjyVXuV37uh/1CAgPEuk0A==
    -----END CERTIFICATE-----
---
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata:
  name: corp
spec:
  upstreams:
  - name: dc1
    host: dc1.corp.example
    priority: 0
    tls:
      ca: {kind: ConfigMap, name: corp-ca}
  - name: dc2
    host: dc2.corp.example
    priority: 1
    tls:
      ca: {kind: ConfigMap, name: corp-ca}
  # Create this Secret with the keys username (a service account's bind DN) and password, as in minimal.yaml.
  directory: {credentialsSecretRef: {name: corp-reader}}
  upstreamPolicy:
    strategy: Priority          # RoundRobin and LeastConnections use both servers
    connectTimeoutSeconds: 3
  audit:                        # the directory does not log binds that the proxy rejects
    output: {stdout: true}
    operations: [Logins, Writes]
