# A rule with every field, and one whose TTL is below the default for negative answers.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams: [{name: dc1, host: dc1.corp.example}]
  searchCache:
    maxBytes: 1048576
    maxAnswerBytes: 1048576
    share: false
    sealedClients: OnlyRead
    rules:
    - name: groups
      base: ou=groups,dc=corp,dc=example
      filter: "(&(objectClass=posixGroup)(memberUid=*))"
      attributes: [cn, "*", "1.1"]
      identities: ["cn=mail,dc=corp,dc=example", Anonymous]
      ttlSeconds: 30
      negativeTTLSeconds: 30
      dependsOn: ["ou=groups,dc=corp,dc=example"]
    - {name: people, base: "ou=people,dc=corp,dc=example", ttlSeconds: 5}
