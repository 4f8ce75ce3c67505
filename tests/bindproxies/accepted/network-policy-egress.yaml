# A directory inside the cluster, selected by its labels.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  networkPolicy:
    enabled: true
    egress:
    - to:
      - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ldap}}
        podSelector: {matchLabels: {app: openldap}}
      ports: [{port: 1636}, {port: ldaps, protocol: TCP}]
