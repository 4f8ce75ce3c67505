# FreeIPA: a server and a replica.
# yaml-language-server: $schema=../bindproxy.schema.json
#
# Files in the same folder: server.crt and server.key (for clients; `ipa-getcert request` makes
# and renews them), ipa-ca.crt (a copy of /etc/ipa/ca.crt), hash.key
# (`head -c 32 /dev/urandom | base64`), admin.token (`openssl rand -hex 32`).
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
  stateFile: /var/lib/bindproxy/failures
  verdicts: {preset: freeipa}
# Do not add `directory`: FreeIPA's lockout plugin makes every failure look like a new password, so old passwords would
# lock accounts. Without it there is no soft lockout, and nobody can sign in to the status page. So the page is for this
# host only, at https://localhost:8443, unless a reverse proxy signs people in (`proxyLogin`).
# Adding or moving the page needs a restart.
statusPage:
  address: "127.0.0.1:8443"
admin:
  address: "127.0.0.1:9390"
  tokenFile: admin.token
