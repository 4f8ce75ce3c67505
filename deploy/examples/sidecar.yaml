# A sidecar in an application's pod. The application connects to ldap://127.0.0.1:3389.
# yaml-language-server: $schema=../bindproxy.schema.json
#
# On Kubernetes, store this file in a ConfigMap as `bindproxy.yaml`, and the directory's CA certificate as `ca.crt`.
# This sidecar is standalone. For sidecars that share state between pods, see sidecars/wiki.yaml.
listeners:
- name: ldap
  # Only containers in the same pod can connect to the loopback address, so the listener does not need TLS.
  address: "127.0.0.1:3389"
upstreams:
- name: directory
  host: ldap.example.org
  tls: {mode: LDAPS, caFile: ca.crt}
upstreamPolicy:
  # The maximum number of connections from each pod to the directory server.
  maxConnections: 16
# Account state tracking. If anonymous clients cannot read the state of accounts, add a service account with bindDN and
# passwordFile. `bindproxy check --connect` prints the access rule that it needs.
directory: {}
cache:
  maxEntries: 10000
limits:
  maxConnections: 200
# The directory does not log binds that the proxy rejects.
audit:
  output: {stdout: true}
drain:
  # The sidecar stops after the application, so few connections are still open.
  timeoutSeconds: 10
admin:
  # The kubelet's probes and Prometheus connect from outside the pod. Without a tokenFile, the API is available only
  # inside the pod. [::] also accepts IPv4 connections.
  address: "[::]:9390"
