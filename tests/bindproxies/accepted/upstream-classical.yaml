# A server behind a firewall that drops a first message of TLS which takes two packets.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - name: dc1
    host: dc1.corp.example
    tls: {keyExchange: Classical}
