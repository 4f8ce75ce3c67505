# The proxy of ../compose.yaml.
# yaml-language-server: $schema=../../../bindproxy.schema.json
#
# Files in the same folder: server.crt and server.key (for clients), ldap-ca.crt (the authority of the server's
# certificate), directory.password, hash.key (`openssl rand -base64 32`).
listeners:
- {name: ldaps, address: "0.0.0.0:3636", tls: LDAPS}
serverTLS: {certificateFile: server.crt, keyFile: server.key}
upstreams:
- {name: ldap1, host: ldap1.example.org, tls: {mode: LDAPS, caFile: ldap-ca.crt}}
directory:
  bindDN: 'cn=bindproxy,ou=services,dc=example,dc=org'
  passwordFile: directory.password
cache:
  # Forwards every bind. Write Enforce when `bindproxy report` has shown no refused right password for a week.
  mode: Shadow
  keyFile: hash.key
  stateFile: /var/lib/bindproxy/failures
audit:
  output: {file: /var/log/bindproxy/audit.json}
  operations: [Logins, Writes]
