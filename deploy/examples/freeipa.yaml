# FreeIPA: a server and a replica.
# yaml-language-server: $schema=../bindproxy.schema.json
#
# Required files in this folder: server.crt and server.key (for client connections; `ipa-getcert request`
# creates and renews them), ipa-ca.crt (a copy of /etc/ipa/ca.crt), directory.password, hash.key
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
# krbLoginFailedCount is not replicated, so servers count failures separately. Prefer one of them.
- name: ipa1
  host: ipa1.example.org
  tls: {mode: LDAPS, caFile: ipa-ca.crt}
- name: ipa2
  host: ipa2.example.org
  priority: 1
  tls: {mode: LDAPS, caFile: ipa-ca.crt}
cache:
  # Set this longer than the password policy's failure interval (`ipa pwpolicy-show`, 60 seconds by default).
  ttlSeconds: 900
  keyFile: hash.key
  stateFile: /var/lib/bindproxy/failures
  verdicts: {preset: freeipa}
# The service account that the proxy uses to read lockouts and password changes. `bindproxy check --connect`
# prints the commands to set up its role. The password of a system account does not expire.
directory:
  bindDN: 'uid=bindproxy,cn=sysaccounts,cn=etc,dc=example,dc=org'
  passwordFile: directory.password
# Throttles guesses before they lock an account, and reserves 2 of FreeIPA's 6 failures for logins that bypass the
# proxy. Omit this if users append a one-time code to their password: a few typos would prevent them from logging in.
# It allows more guesses than the directory alone. Read docs/soft-lockout.md before you enable it.
# softLockout: {reserve: 2}
# Help desk staff log in at https://THIS-HOST:8443 with their own accounts. Adding or moving the page needs a restart.
statusPage:
  address: "[::]:8443"
  login:
    viewers: '(memberOf=cn=helpdesk,cn=groups,cn=accounts,dc=example,dc=org)'
# The directory does not log binds that the proxy rejects, and it sees every client as the proxy's address.
audit:
  output: {file: /var/log/bindproxy/audit.json}
  operations: [Logins, Writes]
admin:
  address: "127.0.0.1:9390"
  tokenFile: admin.token
