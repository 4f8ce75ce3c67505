# A mail server and a VPN, each with one listener for new addresses and one for familiar addresses.
# See docs/familiar-addresses.md.
# yaml-language-server: $schema=../../bindproxy.schema.json
#
# Required files in this folder: server.crt and server.key (for client connections), ldap-ca.crt (the directory's CA
# certificate), directory.password, hash.key (`head -c 32 /dev/urandom | base64`), admin.token (`openssl rand -hex 32`).
listeners:
- {name: ldaps, address: "[::]:636", tls: LDAPS}
# Allow only the mail server and the RADIUS server to connect to these ports.
- {name: mail, address: "[::]:6361", tls: LDAPS}
- {name: mail-familiar, address: "[::]:6362", tls: LDAPS}
- {name: vpn, address: "[::]:6363", tls: LDAPS}
- {name: vpn-familiar, address: "[::]:6364", tls: LDAPS}
applications:
- name: Mail from new addresses
  listeners: [mail]
  hint: "grep '({login}[,@].*Password mismatch' /var/log/mail.log"
- name: Mail from familiar addresses
  listeners: [mail-familiar]
  hint: "grep '({login}[,@].*Password mismatch' /var/log/mail.log"
- name: VPN from new addresses
  listeners: [vpn]
  hint: "grep 'Login incorrect.*\\[{login}[]@]' /var/log/freeradius/radius.log"
- name: VPN from familiar addresses
  listeners: [vpn-familiar]
  hint: "grep 'Login incorrect.*\\[{login}[]@]' /var/log/freeradius/radius.log"
softLockout: {reserve: 2}
# Your directory's default policy.
lockoutPolicy: {maxFailures: 5, windowSeconds: 1800, lockoutSeconds: 1800}
serverTLS:
  certificateFile: server.crt
  keyFile: server.key
upstreams:
- name: ldap1
  host: ldap1.example.org
  tls: {mode: LDAPS, caFile: ldap-ca.crt}
directory:
  bindDN: 'cn=bindproxy,ou=services,dc=example,dc=org'
  passwordFile: directory.password
cache:
  keyFile: hash.key
  stateFile: /var/lib/bindproxy/failures
audit:
  output: {file: /var/log/bindproxy/audit.json}
  operations: [Logins, Writes]
admin:
  tokenFile: admin.token
