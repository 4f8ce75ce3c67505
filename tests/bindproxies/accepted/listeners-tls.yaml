# All kinds of listeners, with a certificate from a Secret.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners:
  - {name: ldap, port: 389, tls: StartTLS, requireTLS: true}
  - {name: ldaps, port: 636, tls: LDAPS, requireTLS: true}
  - {name: gc, port: 3268, tls: Disabled}
  - name: lb
    port: 1389
    tls: Disabled
    proxyProtocol: {mode: V2, trustedCIDRs: [10.0.0.0/8, "fd00::/8", 192.0.2.1/32]}
  serverTLS: {secretRef: {name: corp-tls}}
