# What the custom resource definition adds to the types that it shares with the configuration file.
#
# Each key is a path below `spec`, and its keywords replace those that the type derives. The API server needs a bound
# for every number, string, and list, and it shows no descriptions for the values of an enum.

applications[].name: {minLength: 1, maxLength: 256}
applications[].listeners: {maxItems: 16, x-kubernetes-list-type: set}
applications[].listeners[]: {minLength: 1, maxLength: 15}
applications[].hint: {minLength: 1, maxLength: 1024}

cache.verdicts.rules: {maxItems: 32, x-kubernetes-list-type: atomic}

directory.people.filter: {minLength: 1, maxLength: 4096}
directory.people.nameAttributes: {minItems: 1, maxItems: 16, x-kubernetes-list-type: atomic}
directory.people.nameAttributes[]: {minLength: 1, maxLength: 256}
directory.people.displayNameAttribute: {minLength: 1, maxLength: 256}

elsewhere[].name: {minLength: 1, maxLength: 256}
elsewhere[].hint: {minLength: 1, maxLength: 1024}

searchCache:
  required: [rules]
  x-kubernetes-validations:
  - rule: self.maxAnswerBytes <= self.maxBytes
    message: "searchCache.maxAnswerBytes exceeds maxBytes: lower it, or raise maxBytes"
searchCache.sealedClients:
  description: >-
    What the pods assume about clients that use a SASL security layer, whose requests they cannot read. With
    `MayWrite`, no search is served from the cache while such a client is active. With `OnlyRead`, cached results
    reflect such a client's writes only after their TTL expires.
searchCache.rules: {minItems: 1, maxItems: 64, default: null}
searchCache.rules[]:
  x-kubernetes-validations:
  - rule: "!has(self.negativeTTLSeconds) || self.negativeTTLSeconds <= self.ttlSeconds"
    message: "searchCache.rules[].negativeTTLSeconds is longer than ttlSeconds: lower it, or raise ttlSeconds"
searchCache.rules[].name: {minLength: 1, maxLength: 63}
searchCache.rules[].base: {minLength: 1, maxLength: 1024}
searchCache.rules[].filter: {minLength: 1, maxLength: 2048}
searchCache.rules[].attributes: {minItems: 1, maxItems: 128}
searchCache.rules[].attributes[]: {minLength: 1, maxLength: 128}
searchCache.rules[].identities: {minItems: 1, maxItems: 32}
searchCache.rules[].identities[]: {minLength: 1, maxLength: 1024}
searchCache.rules[].negativeTTLSeconds: {maximum: 86400}
searchCache.rules[].dependsOn: {minItems: 1, maxItems: 16}
searchCache.rules[].dependsOn[]: {minLength: 1, maxLength: 1024}

softLockout.reserve: {maximum: 999999}
softLockout.unresolvedNames:
  description: >-
    How the proxy handles a bind name for which it finds no account. `Limit` (the default) gives the name the same
    failure budget as an account. `Refuse` rejects its binds without forwarding them, unless the proxy has seen a
    successful login with that name.

sources[].cidr: {minLength: 1, maxLength: 64}
sources[].name: {minLength: 1, maxLength: 256}
sources[].hint: {minLength: 1, maxLength: 1024}

spraying.mode:
  description: >-
    How the proxy handles a bind with a sprayed password. `Report` processes the bind normally. `Refuse` rejects it
    as if the password were incorrect, unless the proxy has seen a successful login for that name or its account.

statusPage.login.viewers: {minLength: 1, maxLength: 4096}
statusPage.login.flushers: {minLength: 1, maxLength: 4096}
statusPage.proxyLogin.userHeader: {minLength: 1, maxLength: 64, pattern: "^[-A-Za-z0-9_]+$"}
statusPage.proxyLogin.trustedCIDRs:
  minItems: 1
  maxItems: 16
  x-kubernetes-list-type: set
  x-kubernetes-validations:
  - rule: self.all(c, isCIDR(c) && cidr(c).masked() == cidr(c))
    message: "statusPage.proxyLogin.trustedCIDRs must be networks in CIDR notation without host bits: use 10.0.0.5/32 for one address"
statusPage.proxyLogin.trustedCIDRs[]: {minLength: 1, maxLength: 43}

upstreamPolicy.healthCheck.failureThreshold: {maximum: 100}
upstreamPolicy.healthCheck.successThreshold: {maximum: 100}

upstreams[].discover:
  x-kubernetes-validations:
  - rule: has(self.srv) != has(self.addresses)
    message: "discover needs exactly one of srv and addresses: set srv for SRV records, or addresses for a headless Service"
upstreams[].discover.srv:
  minLength: 1
  maxLength: 253
  x-kubernetes-validations:
  - rule: "self.matches('^_[-A-Za-z0-9]+[.]_tcp([.][-A-Za-z0-9_]+)*[.][-A-Za-z0-9]+[.]?$')"
    message: "upstreams[].discover.srv must be a service name: use a name such as _ldap._tcp.corp.example"
upstreams[].discover.addresses:
  minLength: 1
  maxLength: 253
  x-kubernetes-validations:
  - rule: "!isIP(self) && !self.endsWith('.svc') && self.matches('^[A-Za-z0-9][-A-Za-z0-9_]*([.][-A-Za-z0-9_]+)+[.]?$')"
    message: "upstreams[].discover.addresses must be a full host name, because search domains are not used: use a name such as openldap.ldap.svc.cluster.local"
