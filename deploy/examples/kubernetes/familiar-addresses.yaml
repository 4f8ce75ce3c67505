# A mail server and a VPN, each with one listener for new addresses and one for familiar addresses.
# See docs/familiar-addresses.md. docs/going-live-kubernetes.md creates the Secret and the ConfigMap.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  listeners:
  - {name: ldaps, port: 636, tls: LDAPS}
  - {name: mail, port: 6361, tls: LDAPS}
  - {name: mail-familiar, port: 6362, tls: LDAPS}
  - {name: vpn, port: 6363, tls: LDAPS}
  - {name: vpn-familiar, port: 6364, tls: LDAPS}
  applications:
  - {name: Mail from new addresses, listeners: [mail]}
  - {name: Mail from familiar addresses, listeners: [mail-familiar]}
  - {name: VPN from new addresses, listeners: [vpn]}
  - {name: VPN from familiar addresses, listeners: [vpn-familiar]}
  softLockout: {reserve: 2}
  lockoutPolicy: {maxFailures: 5, windowSeconds: 1800, lockoutSeconds: 1800}    # your directory's default policy
  upstreams:
  - {name: ldap1, host: ldap1.example.org, port: 636, tls: {ca: {kind: ConfigMap, name: corp-ca}}}
  directory: {credentialsSecretRef: {name: corp-reader}}
  audit: {output: {stdout: true}, operations: [Logins, Writes]}
