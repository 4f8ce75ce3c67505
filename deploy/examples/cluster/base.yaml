# Shared configuration for a cluster on one machine. start.sh generates three more lines for each member.
upstreams:
- name: directory
  host: localhost
  port: 389
# Account state tracking. If anonymous clients cannot read the state of accounts, add a service account with bindDN and
# passwordFile. `bindproxy check --connect` prints the access rule that it needs.
directory: {}
cache:
  # Must be the same file on all members.
  keyFile: hash.key
cluster:
  # Must match the URI in the certificate (bindproxy://mail/corp).
  name: mail/corp
  certificateFile: member.crt
  keyFile: member.key
  caFile: ca.crt
