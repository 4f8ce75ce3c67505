# LDAPS with a certificate from cert-manager. The operator creates the Certificate corp-server-tls, which includes the
# names of the Services. Pods load a renewed certificate without a restart.
#
# You need an issuer. For example, to sign with your own certificate authority:
#
#   kubectl create secret tls corp-authority -n mail --cert=ca.crt --key=ca.key
#   apiVersion: cert-manager.io/v1
#   kind: Issuer
#   metadata: {name: corp-authority, namespace: mail}
#   spec: {ca: {secretName: corp-authority}}
#
# Without cert-manager, the Accepted condition is False with the reason CertManagerMissing.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata:
  name: corp
spec:
  upstreams:
  - name: dc1
    host: dc1.corp.example
  # Create this Secret with the keys username (a service account's bind DN) and password, as in minimal.yaml.
  directory: {credentialsSecretRef: {name: corp-reader}}
  serverTLS:
    certManager:
      issuerRef:
        name: corp-authority
        kind: Issuer            # or ClusterIssuer, or an external issuer such as AWSPCAClusterIssuer
        group: cert-manager.io  # for AWSPCAClusterIssuer: awspca.cert-manager.io
      includeServiceNames: true # set to false if the issuer signs only names in its own domains, as with ACME
      dnsNames:
      - ldap.corp.example       # the name for clients outside the cluster
  audit:                        # the directory does not log binds that the proxy rejects
    output: {stdout: true}
    operations: [Logins, Writes]
