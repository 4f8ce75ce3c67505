# Active Directory (or a Samba AD domain): the PDC emulator, with failover to the other domain controllers.
# yaml-language-server: $schema=../bindproxy.schema.json
#
# Required files in this folder: server.crt and server.key (for client connections), ad-ca.crt (the root CA
# certificate of the domain's certificate services), directory.password, hash.key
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
# On Windows, only the PDC emulator counts failures from all controllers, so it comes first. DNS tracks the role.
# To use a fixed server, set `host: dc1.corp.example` instead of `discover`.
# Samba's auto-generated certificate fails verification with caFile. See "Self-signed certificates and certificate
# pinning" in docs/tls.md.
- name: pdc
  discover: {srv: _ldap._tcp.pdc._msdcs.corp.example}
  port: 636
  tls: {mode: LDAPS, caFile: ad-ca.crt}
# Used while the PDC emulator is down. This SRV record also lists the PDC emulator, which is harmless.
- name: corp
  discover: {srv: _ldap._tcp.dc._msdcs.corp.example}
  priority: 1
  port: 636
  tls: {mode: LDAPS, caFile: ad-ca.crt}
upstreamPolicy:
  # All binds and searches go to the PDC emulator. If it is distant or busy, see "Trade-offs of preferring the PDC
  # emulator" in docs/directories.md.
  # Domain controllers close idle connections after MaxConnIdleTime, 900 seconds by default.
  idleTimeoutSeconds: 600
cache:
  # Set this longer than the domain's "Reset account lockout counter after" (30 minutes in many domains).
  ttlSeconds: 2100
  keyFile: hash.key
  stateFile: /var/lib/bindproxy/failures
  # Reads the sub-code in the diagnostic message: 52e means an incorrect password; 532 (expired) and
  # 773 (must change) mean that the password was correct.
  verdicts: {preset: activeDirectory}
# The service account that the proxy uses to read lockouts and password changes. An ordinary user account is
# sufficient. The form 'CORP\bindproxy' requires single quotes.
directory:
  bindDN: 'bindproxy@corp.example'
  passwordFile: directory.password
# Throttles guesses before they lock an account, and reserves two failures for logins that bypass the proxy.
# It allows more guesses than the directory alone. Read docs/soft-lockout.md before you enable it.
# softLockout: {reserve: 2}
# Help desk staff log in at https://THIS-HOST:8443 with their own accounts. Adding or moving the page needs a restart.
statusPage:
  address: "[::]:8443"
  login:
    viewers: '(memberOf=CN=Helpdesk,CN=Users,DC=corp,DC=example)'
# The directory does not log binds that the proxy rejects, and it sees every client as the proxy's address.
audit:
  output: {file: /var/log/bindproxy/audit.json}
  operations: [Logins, Writes]
admin:
  address: "127.0.0.1:9390"
  tokenFile: admin.token
