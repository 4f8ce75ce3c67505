# Active Directory (or a Samba AD domain): the PDC emulator, and the other domain controllers as spares.
# yaml-language-server: $schema=../bindproxy.schema.json
#
# Files in the same folder: server.crt and server.key (for clients), ad-ca.crt (the root of the
# domain's certificate services), directory.password, hash.key (`head -c 32 /dev/urandom | base64`),
# admin.token (`openssl rand -hex 32`).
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
# At Windows, only the PDC emulator counts the failures at all controllers, so it comes first. DNS follows the role.
# For a fixed server, write `host: dc1.corp.example` instead of `discover`.
# The certificate that Samba makes for itself fails with caFile: see "Pinning a certificate" in docs/upstreams.md.
- name: pdc
  discover: {srv: _ldap._tcp.pdc._msdcs.corp.example}
  port: 636
  tls: {mode: LDAPS, caFile: ad-ca.crt}
# These take over while it is down. The record lists the PDC emulator again, which does no harm.
- name: corp
  discover: {srv: _ldap._tcp.dc._msdcs.corp.example}
  priority: 1
  port: 636
  tls: {mode: LDAPS, caFile: ad-ca.crt}
upstreamPolicy:
  # All logins and searches go to the PDC emulator. If that is far away or busy, see "A Windows domain with several
  # controllers" in docs/directories.md.
  # Domain controllers close idle connections after MaxConnIdleTime, 900 seconds by default.
  idleTimeoutSeconds: 600
cache:
  # Longer than the domain's "Reset account lockout counter after" (30 minutes in many domains).
  ttlSeconds: 2100
  keyFile: hash.key
  # With hash.key, this file lets a thief test guesses of present passwords. Keep it out of backups.
  stateFile: /var/lib/bindproxy/failures
  # Reads the sub-codes of the diagnostic message: 52e is a wrong password; 532 (expired) and
  # 773 (must change) mean that it was right.
  verdicts: {preset: activeDirectory}
# The account with which the proxy reads locks and password changes. An ordinary user is
# enough. The form 'CORP\bindproxy' needs single quotes.
directory:
  bindDN: 'bindproxy@corp.example'
  passwordFile: directory.password
# Holds guesses back before they lock an account, and leaves two failures for logins that come another way.
softLockout: {reserve: 2}
# The help desk signs in at https://THIS-HOST:8443 with its own accounts. Adding or moving the page needs a restart.
statusPage:
  address: "[::]:8443"
  login:
    viewers: '(memberOf=CN=Helpdesk,CN=Users,DC=corp,DC=example)'
# The directory's log lacks the failed logins that the proxy answers, and shows all clients at the proxy's address.
audit:
  output: {file: /var/log/bindproxy/audit.json}
  operations: [Logins, Writes]
admin:
  address: "127.0.0.1:9390"
  tokenFile: admin.token
