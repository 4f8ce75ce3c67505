# LDAPS on port 636 with your own certificate from a Secret, instead of the operator's certificate.
#
# Create the Secret first. To renew the certificate, run the same command again; no restart is needed:
#
#   kubectl create secret tls corp-ldaps -n mail --cert=tls.crt --key=tls.key \
#     --dry-run=client -o yaml | kubectl apply -f -
#   kubectl apply -n mail -f tls-secret.yaml
#
# The certificate must contain all names that clients use: corp.mail.svc and the name for clients outside the cluster.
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
    secretRef:
      name: corp-ldaps
    # minVersion: TLSv1.3       # refuses connections that use TLS 1.2
  audit:                        # the directory does not log binds that the proxy rejects
    output: {stdout: true}
    operations: [Logins, Writes]
