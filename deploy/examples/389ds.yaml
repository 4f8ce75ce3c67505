# 389 Directory Server: two replicas of one suffix.
# yaml-language-server: $schema=../bindproxy.schema.json
#
# Required files in this folder: server.crt and server.key (for client connections), ds-ca.crt (the
# directory's CA certificate; for a self-signed instance, print it with
# `certutil -L -d /etc/dirsrv/slapd-NAME -n "Self-Signed-CA" -a`), directory.password, hash.key
# (`head -c 32 /dev/urandom | base64`), admin.token (`openssl rand -hex 32`).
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
# Servers count failures separately unless passwordIsGlobalPolicy is enabled, so prefer one server.
- name: ds1
  host: ds1.example.org
  tls: {mode: LDAPS, caFile: ds-ca.crt}
- name: ds2
  host: ds2.example.org
  priority: 1
  tls: {mode: LDAPS, caFile: ds-ca.crt}
cache:
  # Set this longer than passwordResetFailureCount (600 by default).
  ttlSeconds: 900
  keyFile: hash.key
  stateFile: /var/lib/bindproxy/failures
  verdicts: {preset: 389ds}
# The service account that the proxy uses to read lockouts and password changes. `bindproxy check --connect`
# prints the access rule that the account needs.
directory:
  bindDN: 'uid=bindproxy,ou=services,dc=example,dc=org'
  passwordFile: directory.password
# Throttles guesses before they lock an account. A reserve of 1 suits the default passwordMaxFailure of 3.
# If yours is 4 or more, set the reserve to 2 to leave room for failed logins that bypass the proxy.
# It allows more guesses than the directory alone. Read docs/soft-lockout.md before you enable it.
# softLockout: {reserve: 1}
# Help desk staff log in at https://THIS-HOST:8443 with their own accounts. Adding or moving the page needs a restart.
statusPage:
  address: "[::]:8443"
  login:
    # memberOf requires the MemberOf plugin, and the service account must be allowed to search the attribute.
    viewers: '(memberOf=cn=helpdesk,ou=groups,dc=example,dc=org)'
# The directory does not log binds that the proxy rejects, and it sees every client as the proxy's address.
audit:
  output: {file: /var/log/bindproxy/audit.json}
  operations: [Logins, Writes]
admin:
  address: "127.0.0.1:9390"
  tokenFile: admin.token
