# Two OpenDJ servers that replicate, behind one name.
# yaml-language-server: $schema=../bindproxy.schema.json
#
# Files in the same folder: server.crt and server.key (for clients), ldap-ca.crt (the authority of the servers'
# certificates), directory.password, hash.key (`head -c 32 /dev/urandom | base64`), admin.token (`openssl rand -hex 32`).
listeners:
- name: ldap
  address: "[::]:389"
  tls: StartTLS
  requireTLS: true
- name: ldaps
  address: "[::]:636"
  tls: LDAPS
serverTLS:
  certificateFile: server.crt
  keyFile: server.key
upstreams:
- name: ds1
  host: ds1.example.org
  port: 1636
  tls: {mode: LDAPS, caFile: ldap-ca.crt}
- name: ds2
  host: ds2.example.org
  port: 1636
  tls: {mode: LDAPS, caFile: ldap-ca.crt}
cache:
  keyFile: hash.key
  # With hash.key, this file lets a thief test guesses of present passwords. Keep it out of backups.
  stateFile: /var/lib/bindproxy/failures
# The account with which the proxy reads locks and password changes. Give it `ds-privilege-name: config-read`, so that
# it sees the password policies. `bindproxy check --connect` prints the ACI that it needs on the suffix.
directory:
  bindDN: 'cn=bindproxy,ou=services,dc=example,dc=org'
  passwordFile: directory.password
  # By this, the proxy skips a server whose backend is offline.
  baseDNs: ['dc=example,dc=org']
# Without config-read, and only if all accounts have the Default Password Policy: its lockout-failure-count,
# lockout-failure-expiration-interval and lockout-duration. 0 seconds means for ever, here as there.
# lockoutPolicy: {maxFailures: 5, windowSeconds: 0, lockoutSeconds: 0}
# Holds guesses back before they lock an account, and leaves two failures for logins that come another way.
softLockout: {reserve: 2}
# The help desk signs in at https://THIS-HOST:8443 with its own accounts. Adding or moving the page needs a restart.
statusPage:
  address: "[::]:8443"
  login:
    viewers: '(isMemberOf=cn=helpdesk,ou=groups,dc=example,dc=org)'
# The directory's log lacks the failed logins that the proxy answers, and shows all clients at the proxy's address.
audit:
  output: {file: /var/log/bindproxy/audit.json}
  operations: [Logins, Writes]
admin:
  address: "127.0.0.1:9390"
  tokenFile: admin.token
