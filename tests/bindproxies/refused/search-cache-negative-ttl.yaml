# Answers without an entry would be kept longer than others.
# refused: negativeTTLSeconds is longer than ttlSeconds
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams: [{name: dc1, host: dc1.corp.example}]
  searchCache: {rules: [{name: groups, base: "dc=corp,dc=example", negativeTTLSeconds: 600}]}
