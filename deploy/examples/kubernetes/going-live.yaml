# The final BindProxy from docs/going-live-kubernetes.md. That guide creates the Secrets and starts in shadow mode.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  replicas: 3
  listeners:
  - {name: ldaps, port: 636, tls: LDAPS}
  - {name: intranet, port: 6361, tls: LDAPS}    # a port for each application
  applications:
  - name: Intranet
    listeners: [intranet]
    hint: "kubectl logs -n mail -l app=intranet --tail=-1 | grep 'user {login}: authentication failure'"
  upstreams:
  - {name: ldap1, host: ldap1.example.org, port: 636, tls: {ca: {kind: ConfigMap, name: corp-ca}}}
  directory: {credentialsSecretRef: {name: corp-reader}}
  lockoutPolicy: {maxFailures: 5, windowSeconds: 600, lockoutSeconds: 1800}    # OpenLDAP only: your default policy
  cache: {mode: Enforce, ttlSeconds: 900}
  softLockout: {reserve: 2}
  monitoring: {podMonitor: {enabled: true, labels: {release: prometheus}}}
  audit: {output: {stdout: true}, operations: [Logins, Writes]}
  statusPage: {enabled: true, login: {viewers: '(|(uid=hanna)(uid=jonas))', flushers: '(uid=hanna)'}}
  spraying: {mode: Report}
