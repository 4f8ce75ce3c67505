# Relays with everything set, beside a directory server.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners:
  - {name: ldap, port: 389, tls: Disabled}
  - {name: smtp, port: 25, relay: mail}
  - {name: smtps, port: 465, relay: mail, tls: TLS}
  - {name: ssh, port: 22, relay: login, proxyProtocol: {mode: V1, trustedCIDRs: [10.0.0.0/8]}}
  serverTLS: {secretRef: {name: corp-tls}}
  relays:
  - name: mail
    targets:
    - {name: mx1, host: mx1.corp.example, port: 25}
    - name: mx-2
      host: 10.1.2.3
      port: 465
      priority: 1
      weight: 0
      tls: {mode: TLS, minVersion: TLSv1.3, serverName: mx2.corp.example, ca: {kind: ConfigMap, name: corp-ca}, clientCertificateSecretRef: {name: corp-client}}
    - {name: mx3, host: "2001:db8::3", port: 465, priority: 2, tls: {mode: TLS, pinnedCertificate: {kind: Secret, name: mx3, key: tls.crt}}}
    sendProxyProtocol: V2
    connectTimeoutSeconds: 5
    idleTimeoutSeconds: 3600
    rebalanceAfterSessions: 1000
  - {name: login, strategy: LeastConnections, targets: [{name: host-1, host: login1.corp.example, port: 22}]}
