# shellcheck shell=bash
# docs/prepare-openldap.md and docs/production.md, at a slapd that shows its entries to nobody but the applications.

readonly ROOT_PASSWORD=Root.passw0rd

follow_guide() {
  start_site example.org
  start_slapd
  add_users
  on ldap1 cat /etc/ldap/tls/ca.crt | put www /etc/ssl/certs/ldap-ca.crt
  start_applications ldaps://ldap1.example.org /etc/ssl/certs/ldap-ca.crt ou=people,dc=example,dc=org uid

  open_page "${directory_page:?}"
  run ldap1 'olcPPolicyDefault' "$ROOT_PASSWORD"
  run ldap1 'olcPPolicyUseLockout'
  run ldap1 'ldapadd' "$ROOT_PASSWORD"
  run ldap1 'ldappasswd' "$SERVICE_PASSWORD" "$SERVICE_PASSWORD" "$ROOT_PASSWORD" "$TEST_PASSWORD" "$TEST_PASSWORD" "$ROOT_PASSWORD"
  run ldap1 'olcAccess: {0}to attrs=entry'
  take 'pwdFailureTime' # run by count_by_page

  on ldap1 cat /etc/ldap/tls/ca.crt | put bindproxy /root/ldap-ca.crt
  create_configuration
  run_in_shadow_mode

  run bindproxy 'mode: Enforce'
  open_page "$directory_page"
  run ldap1 'dn: uid=apache' "$ROOT_PASSWORD"
  add_soft_lockout
  set_up_alerts
  add_second_proxy
  open_page "$directory_page"
  admit_group
  run ldap1 'ldapdelete' "$ROOT_PASSWORD"
  maintain_cluster
  go_back
}

# count_by_page COUNT: the page shows the output for one failure.
count_by_page() {
  local line count
  find_block '-b uid=lockout-test'
  line=$(grep '^pwdFailureTime:' <<<"${text:?}")
  for ((count = 1; count < $1; count++)); do text+=$line$'\n'; done
  answer "$ROOT_PASSWORD"
  run_block ldap1
}

directory_host() {
  echo ldap1
}

dn() {
  echo "uid=$1,ou=people,dc=example,dc=org"
}

# as_root TOOL ARGUMENT...
as_root() {
  on ldap1 "$1" -x -H ldapi:/// -D cn=admin,dc=example,dc=org -w "$ROOT_PASSWORD" "${@:2}"
}

add_user() {
  quietly as_root ldapadd <<LDIF
dn: $(dn "$1")
objectClass: inetOrgPerson
cn: $1
sn: $1
userPassword: $PASSWORD
LDIF
}

failures() {
  as_root ldapsearch -LLL -b "$(dn "$1")" pwdFailureTime | awk '/^pwdFailureTime:/ { count++ } END { print count + 0 }'
}

# The overlay comes only now, so that all steps before are shown to work without it.
admit_group() {
  local member
  expect 'slapd has run without the overlay memberof' '' "$(on ldap1 grep -ril memberof /etc/ldap/slapd.d)"
  add_help_desk
  run ldap1 'olcAccess: {0}to attrs=memberOf'
  take 'viewers:'
  for member in bindproxy bindproxy2; do
    apply_diff "$member" /etc/bindproxy/bindproxy.yaml
    wait_until_reloaded "$member"
    expect_viewers "$member" alice jonas
  done
}

add_help_desk() {
  quietly on ldap1 ldapmodify -Q -Y EXTERNAL -H ldapi:/// <<'LDIF'
dn: cn=module{0},cn=config
changetype: modify
add: olcModuleLoad
olcModuleLoad: memberof

dn: olcOverlay=memberof,olcDatabase={1}mdb,cn=config
changetype: add
objectClass: olcMemberOfConfig
LDIF
  quietly as_root ldapadd <<LDIF
dn: ou=groups,dc=example,dc=org
objectClass: organizationalUnit

dn: cn=helpdesk,ou=groups,dc=example,dc=org
objectClass: groupOfNames
member: $(dn alice)
LDIF
}

start_slapd() {
  local tls=/etc/ldap/tls key=(-newkey rsa:2048 -nodes)
  on ldap1 mkdir -p "$tls" /run/slapd
  on ldap1 mount -t tmpfs tmpfs /etc/ldap/slapd.d
  on ldap1 mount -t tmpfs tmpfs /var/lib/ldap
  quietly on ldap1 openssl req -x509 "${key[@]}" -keyout "$tls/ca.key" -out "$tls/ca.crt" -subj /CN=authority
  quietly on ldap1 openssl req -x509 "${key[@]}" -keyout "$tls/server.key" -out "$tls/server.crt" -subj /CN=ldap1.example.org \
    -CA "$tls/ca.crt" -CAkey "$tls/ca.key" -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:ldap1.example.org
  quietly on ldap1 slapadd -n 0 -F /etc/ldap/slapd.d <<LDIF
dn: cn=config
objectClass: olcGlobal
olcTLSCertificateFile: $tls/server.crt
olcTLSCertificateKeyFile: $tls/server.key

dn: cn=module{0},cn=config
objectClass: olcModuleList
olcModulePath: /usr/lib/ldap
olcModuleLoad: back_mdb
olcModuleLoad: ppolicy

dn: cn=schema,cn=config
objectClass: olcSchemaConfig

include: file:///etc/ldap/schema/core.ldif

include: file:///etc/ldap/schema/cosine.ldif

include: file:///etc/ldap/schema/inetorgperson.ldif

dn: olcDatabase={0}config,cn=config
objectClass: olcDatabaseConfig
olcAccess: to * by dn.exact=gidNumber=0+uidNumber=0,cn=peercred,cn=external,cn=auth manage

dn: olcDatabase={1}mdb,cn=config
objectClass: olcMdbConfig
olcSuffix: dc=example,dc=org
olcDbDirectory: /var/lib/ldap
olcRootDN: cn=admin,dc=example,dc=org
olcRootPW: $ROOT_PASSWORD
olcAccess: to attrs=userPassword by anonymous auth
olcAccess: to * by dn.exact="$(dn apache)" read

dn: olcOverlay={0}ppolicy,olcDatabase={1}mdb,cn=config
objectClass: olcPPolicyConfig
olcPPolicyDefault: cn=default,ou=policies,dc=example,dc=org
LDIF
  on ldap1 sh -c "slapd -F /etc/ldap/slapd.d -h 'ldapi:/// ldaps:///' -d stats 2>/var/log/slapd.log &"
  wait_until 'slapd answers' as_root ldapwhoami
  quietly as_root ldapadd <<'LDIF'
dn: dc=example,dc=org
objectClass: domain

dn: ou=people,dc=example,dc=org
objectClass: organizationalUnit

dn: ou=policies,dc=example,dc=org
objectClass: organizationalUnit

dn: cn=default,ou=policies,dc=example,dc=org
objectClass: device
objectClass: pwdPolicy
pwdAttribute: userPassword
pwdLockout: TRUE
pwdMaxFailure: 5
pwdFailureCountInterval: 600
pwdLockoutDuration: 1800
LDIF
}
