# A minimal BindProxy: three pods in front of a directory server that uses LDAPS (port 636) with a certificate from a
# public CA. Clients in the cluster connect to ldaps://corp.NAMESPACE.svc:636, and must trust the CA in the ConfigMap
# corp-server-ca. The pods read account state with a service account; docs/account-state.md lists its permissions.
#
#   kubectl create secret generic corp-reader -n mail \
#     --from-literal=username=cn=bindproxy,ou=services,dc=corp,dc=example --from-file=password=reader.password
#   kubectl apply -n mail -f minimal.yaml
#   kubectl wait -n mail bindproxy/corp --for=condition=Ready --timeout=2m
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata:
  name: corp
spec:
  replicas: 3
  upstreams:
  - name: dc1
    host: dc1.corp.example      # your directory server
  directory: {credentialsSecretRef: {name: corp-reader}}
  cache:
    ttlSeconds: 900             # set this longer than the directory's observation window for failed logins
