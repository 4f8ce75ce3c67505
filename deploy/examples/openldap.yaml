# Two OpenLDAP servers (slapd with the ppolicy overlay) behind one name.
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
- name: local
  socket: /run/bindproxy/ldapi
  mode: "0666"
serverTLS:
  certificateFile: server.crt
  keyFile: server.key
upstreams:
- name: ldap1
  host: ldap1.example.org
  tls: {mode: LDAPS, caFile: ldap-ca.crt}
# Used only while ldap1 is down, because each server counts failures separately unless they are replicated
# (ppolicy_forward_updates).
- name: ldap2
  host: ldap2.example.org
  priority: 1
  tls: {mode: LDAPS, caFile: ldap-ca.crt}
cache:
  # Set this longer than pwdFailureCountInterval, so that a failure expires in the directory before the next attempt.
  ttlSeconds: 900
  keyFile: hash.key
  stateFile: /var/lib/bindproxy/failures
  verdicts: {preset: openldap}
  # Requests the password policy control, which ppolicy uses to report expired passwords.
  requestPasswordPolicy: Auto
# The service account that the proxy uses to read lockouts and password changes. `bindproxy check --connect`
# prints the access rule that the account needs.
directory:
  bindDN: 'cn=bindproxy,ou=services,dc=example,dc=org'
  passwordFile: directory.password
# Throttles guesses before they lock an account, and reserves two failures for logins that bypass the proxy.
# It allows more guesses than the directory alone. Read docs/soft-lockout.md before you enable it.
# softLockout: {reserve: 2}
# Help desk staff log in at https://THIS-HOST:8443 with their own accounts. Adding or moving the page needs a restart.
statusPage:
  address: "[::]:8443"
  login:
    # memberOf requires the memberof or dynlist overlay.
    viewers: '(memberOf=cn=helpdesk,ou=groups,dc=example,dc=org)'
# The directory does not log binds that the proxy rejects, and it sees every client as the proxy's address.
audit:
  output: {file: /var/log/bindproxy/audit.json}
  operations: [Logins, Writes]
admin:
  address: "127.0.0.1:9390"
  tokenFile: admin.token
