# FreeIPA: a server and a replica.
# yaml-language-server: $schema=../bindproxy.schema.json
#
# Files in the same folder: server.crt and server.key (for clients; `ipa-getcert request` makes
# and renews them), ipa-ca.crt (a copy of /etc/ipa/ca.crt), directory.password, hash.key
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
  # Longer than the password policy's failure interval (`ipa pwpolicy-show`, 60 seconds by default).
  ttlSeconds: 900
  keyFile: hash.key
  # With hash.key, this file lets a thief test guesses of present passwords. Keep it out of backups.
  stateFile: /var/lib/bindproxy/failures
  verdicts: {preset: freeipa}
# The account with which the proxy reads locks and password changes. `bindproxy check --connect`
# prints the commands for the role that it needs. The password of a system account does not expire.
directory:
  bindDN: 'uid=bindproxy,cn=sysaccounts,cn=etc,dc=example,dc=org'
  passwordFile: directory.password
# Holds guesses back before they lock an account, and leaves 2 of FreeIPA's 6 failures for logins that come another way.
# Leave it out if people add a one-time code to their password: a few typing errors would keep them out.
softLockout: {reserve: 2}
# The help desk signs in at https://THIS-HOST:8443 with its own accounts. Adding or moving the page needs a restart.
statusPage:
  address: "[::]:8443"
  login:
    viewers: '(memberOf=cn=helpdesk,cn=groups,cn=accounts,dc=example,dc=org)'
# The directory's log lacks the failed logins that the proxy answers, and shows all clients at the proxy's address.
audit:
  output: {file: /var/log/bindproxy/audit.json}
  operations: [Logins, Writes]
admin:
  address: "127.0.0.1:9390"
  tokenFile: admin.token
