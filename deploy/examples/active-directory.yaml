# Active Directory (or a Samba AD domain): two domain controllers.
# yaml-language-server: $schema=../bindproxy.schema.json
#
# Files in the same folder: server.crt and server.key (for clients), ad-ca.crt (the root of the
# domain's certificate services), hash.key (`head -c 32 /dev/urandom | base64`), admin.token.
listeners:
- name: ldap
  address: "[::]:389"
  tls: StartTLS
- name: ldaps
  address: "[::]:636"
  tls: LDAPS
serverTLS:
  certificateFile: server.crt
  keyFile: server.key
upstreams:
# Domain controllers forward failed logins to the PDC emulator, so it does not matter which one is used.
- name: dc1
  host: dc1.corp.example
  tls: {mode: LDAPS, caFile: ad-ca.crt}
- name: dc2
  host: dc2.corp.example
  tls: {mode: LDAPS, caFile: ad-ca.crt}
upstreamPolicy:
  strategy: LeastConnections
  # Domain controllers close idle connections after MaxConnIdleTime, 900 seconds by default.
  idleTimeoutSeconds: 600
cache:
  # Longer than the domain's "Reset account lockout counter after" (30 minutes in many domains).
  ttlSeconds: 2100
  keyFile: hash.key
  # Reads the sub-codes of the diagnostic message: 52e is a wrong password; 532 (expired) and
  # 773 (must change) mean that it was right.
  verdicts: {preset: activeDirectory}
admin:
  address: "127.0.0.1:9390"
  tokenFile: admin.token
