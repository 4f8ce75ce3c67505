# A NetworkPolicy that restricts connections to and from the pods. It works only if the cluster's network plugin
# enforces network policies.
#
# The policy always allows connections between the pods, DNS, and the operator's connections to the admin port.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata:
  name: corp
spec:
  upstreams:
  - name: dc1
    host: dc1.corp.example
  # Create this Secret with the keys username (a service account's bind DN) and password, as in minimal.yaml.
  directory: {credentialsSecretRef: {name: corp-reader}}
  networkPolicy:
    enabled: true
    upstreamCIDRs:              # network policies do not support host names
    - 10.1.2.0/24
    egress:                     # for servers inside the cluster: Cilium does not match pods by upstreamCIDRs
    - to:
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: ldap
        podSelector:
          matchLabels:
            app.kubernetes.io/name: openldap
      ports:
      - port: 1636              # the port of the pods, not of their Service
    ingressFrom:                # default: all clients
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: wiki
    - podSelector:              # in the same namespace
        matchLabels:
          ldap: "yes"
    metricsFrom:                # default: all pods in the cluster
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
