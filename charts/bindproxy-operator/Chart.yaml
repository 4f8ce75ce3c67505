apiVersion: v2
name: bindproxy-operator
description: Operator for bindproxy, an LDAP proxy that prevents account lockouts caused by old passwords
type: application
version: 0.9.0
appVersion: "0.9.0"
kubeVersion: ">=1.33.0-0"
keywords: [ldap, active-directory, account-lockout, proxy, operator]
home: https://github.com/bindproxy/bindproxy
sources: [https://github.com/bindproxy/bindproxy]
icon: https://github.com/bindproxy/bindproxy/raw/main/docs/icon.svg
maintainers:
- {name: The bindproxy maintainers, url: https://github.com/bindproxy/bindproxy}
annotations:
  artifacthub.io/category: security
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Deep Insights
  artifacthub.io/prerelease: "true"
  artifacthub.io/containsSecurityUpdates: "false"
  artifacthub.io/images: |
    - name: bindproxy-operator
      image: ghcr.io/bindproxy/bindproxy-operator:0.9.0
      platforms: [linux/amd64, linux/arm64]
    - name: bindproxy
      image: ghcr.io/bindproxy/bindproxy:0.9.0
      platforms: [linux/amd64, linux/arm64]
  artifacthub.io/links: |
    - name: Installation
      url: https://github.com/bindproxy/bindproxy/blob/main/docs/install.md
    - name: Troubleshooting
      url: https://github.com/bindproxy/bindproxy/blob/main/docs/troubleshooting.md
    - name: Threat model
      url: https://github.com/bindproxy/bindproxy/blob/main/docs/threat-model.md
    - name: support
      url: https://github.com/bindproxy/bindproxy/issues
  artifacthub.io/crds: |
    - kind: BindProxy
      version: v1alpha1
      name: bindproxies.bindproxy.io
      displayName: BindProxy
      description: A set of LDAP proxies that prevent account lockouts caused by old passwords
  artifacthub.io/crdsExamples: |
    - apiVersion: bindproxy.io/v1alpha1
      kind: BindProxy
      metadata:
        name: corp
      spec:
        replicas: 3
        upstreams:
        - name: dc1
          host: dc1.corp.example
        # Create this Secret with the keys username (a service account's bind DN) and password.
        directory: {credentialsSecretRef: {name: corp-reader}}
        cache:
          ttlSeconds: 900
  artifacthub.io/changes: |
    - kind: added
      description: First version of the chart
