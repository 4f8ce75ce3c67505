apiVersion: v2
name: bindproxy-crds
description: The custom resource definitions of bindproxy, for installing them separately from the operator
type: application
version: 0.9.0
appVersion: "0.9.0"
kubeVersion: ">=1.33.0-0"
keywords: [ldap, active-directory, account-lockout, crd]
home: https://github.com/bindproxy/bindproxy
sources: [https://github.com/bindproxy/bindproxy]
icon: https://github.com/bindproxy/bindproxy/raw/main/docs/icon.svg
maintainers:
- {name: The bindproxy maintainers, url: https://github.com/bindproxy/bindproxy}
annotations:
  artifacthub.io/category: security
  artifacthub.io/license: Apache-2.0
  artifacthub.io/prerelease: "true"
  artifacthub.io/crds: |
    - kind: BindProxy
      version: v1alpha1
      name: bindproxies.bindproxy.io
      displayName: BindProxy
      description: A set of LDAP proxies that prevent account lockouts caused by old passwords
