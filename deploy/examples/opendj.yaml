# Two replicated OpenDJ servers behind one name.
# yaml-language-server: $schema=../bindproxy.schema.json
#
# Required files in this folder: server.crt and server.key (for client connections), ldap-ca.crt (the directory's CA
# certificate), directory.password, hash.key (`head -c 32 /dev/urandom | base64`), admin.token (`openssl rand -hex 32`).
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
  stateFile: /var/lib/bindproxy/failures
# The service account that the proxy uses to read lockouts and password changes. To let it read the password policies,
# grant it `ds-privilege-name: config-read`. `bindproxy check --connect` prints the ACI that it needs on the suffix.
directory:
  bindDN: 'cn=bindproxy,ou=services,dc=example,dc=org'
  passwordFile: directory.password
  # Lets the proxy skip a server whose backend is offline.
  baseDNs: ['dc=example,dc=org']
# Use this only if you cannot grant config-read and all accounts use the Default Password Policy. Copy that policy's
# lockout-failure-count, lockout-failure-expiration-interval, and lockout-duration. As in OpenDJ, 0 seconds is forever.
# lockoutPolicy: {maxFailures: 5, windowSeconds: 0, lockoutSeconds: 0}
# Throttles guesses before they lock an account, and reserves two failures for logins that bypass the proxy.
# It allows more guesses than the directory alone. Read docs/soft-lockout.md before you enable it.
# softLockout: {reserve: 2}
# Help desk staff log in at https://THIS-HOST:8443 with their own accounts. Adding or moving the page needs a restart.
statusPage:
  address: "[::]:8443"
  login:
    viewers: '(isMemberOf=cn=helpdesk,ou=groups,dc=example,dc=org)'
# The directory does not log binds that the proxy rejects, and it sees every client as the proxy's address.
audit:
  output: {file: /var/log/bindproxy/audit.json}
  operations: [Logins, Writes]
admin:
  address: "127.0.0.1:9390"
  tokenFile: admin.token
