# A server that wants a client certificate and has no "Who am I?", for applications that search without a login.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - name: cloud
    host: ldap.cloud.example
    insecureAllowAnonymous: true
    tls: {clientCertificateSecretRef: {name: cloud-client}}
