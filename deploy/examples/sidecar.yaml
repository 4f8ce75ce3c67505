# For a sidecar in the pod of an application, which connects to ldap://127.0.0.1:3389.
# yaml-language-server: $schema=../bindproxy.schema.json
#
# In Kubernetes, put this file into a ConfigMap as `bindproxy.yaml`, and the certificate authority of the directory
# server as `ca.crt`. This sidecar shares nothing with other pods; those of sidecars/wiki.yaml do.
listeners:
- name: ldap
  # Only containers of the same pod can connect to loopback, so the listener needs no TLS.
  address: "127.0.0.1:3389"
upstreams:
- name: directory
  host: ldap.example.org
  tls: {mode: LDAPS, caFile: ca.crt}
upstreamPolicy:
  # The most connections from each pod to the directory server.
  maxConnections: 16
cache:
  maxEntries: 10000
limits:
  maxConnections: 200
# The directory's log lacks the failed logins that the proxy answers.
audit:
  output: {stdout: true}
drain:
  # The sidecar stops after the application, so there are hardly any open connections.
  timeoutSeconds: 10
admin:
  # The kubelet's probes and Prometheus connect from outside the pod. Without a tokenFile, the API works only inside the
  # pod. [::] includes IPv4.
  address: "[::]:9390"
