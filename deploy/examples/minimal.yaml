# A minimal configuration, with the directory server and the clients on the same host.
# yaml-language-server: $schema=../bindproxy.schema.json
listeners:
- name: ldap
  address: "127.0.0.1:3389"
upstreams:
- name: directory
  host: localhost
# Account state tracking. If anonymous clients cannot read the state of accounts, add a service account with bindDN and
# passwordFile. `bindproxy check --connect` prints the access rule that it needs.
directory: {}
