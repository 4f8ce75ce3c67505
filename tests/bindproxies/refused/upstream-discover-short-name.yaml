# A name that needs a search domain.
# refused: spec.upstreams[0].discover.addresses
# refused: must be a full host name
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: corp, discover: {addresses: openldap.ldap.svc}}
