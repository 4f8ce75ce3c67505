# The cache with everything set; the three times may be equal.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  listeners: [{name: ldap, port: 389, tls: Disabled, cacheMode: Enforce}]
  cache:
    mode: Shadow
    ttlSeconds: 600
    maxTTLSeconds: 600
    firstTTLSeconds: 600
    maxEntries: 1000000
    keySecretRef: {name: corp-key}
    previousKeySecretRef: {name: corp-key, key: previous}
    answerDelayMilliseconds: 250
    foldNames: false
    requestPasswordPolicy: Never
    rejectUnauthenticated: true
    verdicts:
      preset: openldap
      rules:
      - {code: 49, diagnosticContains: locked, action: Ignore}
      - {code: 4294967295, action: Cache}
