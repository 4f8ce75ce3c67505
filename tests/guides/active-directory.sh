# shellcheck shell=bash
# docs/going-live-active-directory.md, at a new Samba domain with the certificate that Samba makes for itself.

readonly SAMBA_TLS=/var/lib/samba/private/tls

follow_guide() {
  local reader test
  use_other_names "${last_page:?}"
  start_site corp.example.com
  start_samba
  add_users
  add_help_desk
  on dc1 cat "$SAMBA_TLS/ca.pem" | put www /etc/ssl/certs/ad-ca.crt
  start_applications ldaps://dc1.corp.example.com /etc/ssl/certs/ad-ca.crt CN=Users,DC=corp,DC=example,DC=com sAMAccountName

  run dc1 'passwordsettings show'
  run dc1 'passwordsettings set'

  install_proxy
  reader=$(secret /etc/bindproxy/directory.password)
  test=$(secret /root/test.password)
  run dc1 'user create bindproxy' "$reader" "$reader" "$test" "$test"
  run dc1 'pso create'
  run dc1 'dsacl set'
  skip PowerShell 'New-ADUser'

  run bindproxy 'openssl s_client'
  expect 'the pinned certificate is that of the controller' \
    "$(on dc1 openssl x509 -in "$SAMBA_TLS/cert.pem")" "$(on bindproxy cat /etc/bindproxy/dc1.pem)"
  run bindproxy 'openssl req'
  run bindproxy 'cat >bindproxy.yaml'
  run_in_shadow_mode

  run bindproxy 'mode: Enforce'
  run dc1 'pso apply no-lockout apache'
  add_soft_lockout
  set_up_alerts
  add_second_proxy
  skip OpenLDAP 'ldapdelete'
  run bindproxy 'samba-tool user delete'
  skip OpenLDAP 'olcAccess: {0}to attrs=memberOf'
  skip OpenLDAP 'viewers:'
  admit_logins
  go_back
}

directory_host() {
  echo dc1
}

directory_command_mark() {
  echo samba-tool
}

dn() {
  echo "CN=$1,CN=Users,DC=corp,DC=example,DC=com"
}

add_user() {
  quietly on dc1 samba-tool user create "$1" "$PASSWORD"
}

# Alice is in the group too, but only through another one.
add_help_desk() {
  quietly on dc1 samba-tool group add Helpdesk
  quietly on dc1 samba-tool group add Trainees
  quietly on dc1 samba-tool group addmembers Trainees alice
  quietly on dc1 samba-tool group addmembers Helpdesk hanna,jonas,Trainees
}

# Step 5 gives this filter in a sentence, for a domain that has no group for its help desk.
admit_logins() {
  local filter
  filter=$(grep -oE '\(\|(\(sAMAccountName=[a-z]+\))+\)' "${first_page:?}")
  quietly on dc1 samba-tool group delete Helpdesk
  expect_viewers bindproxy '' jonas
  on bindproxy sed -i "s/viewers: .*/viewers: '$filter'/" /etc/bindproxy/bindproxy.yaml
  wait_until_reloaded bindproxy
  expect_viewers bindproxy 'hanna jonas' alice
}

failures() {
  on dc1 ldbsearch -H /var/lib/samba/private/sam.ldb -b "$(dn "$1")" -s base badPwdCount | sed -n 's/^badPwdCount: //p'
}

start_samba() {
  on dc1 mount -t tmpfs -o mode=0755 tmpfs /var/lib/samba
  on dc1 mkdir /var/lib/samba/private
  on dc1 rm -f /etc/samba/smb.conf
  quietly on dc1 samba-tool domain provision --realm CORP.EXAMPLE.COM --domain CORP --host-name dc1 --server-role dc \
    --dns-backend NONE --adminpass "$PASSWORD" --option 'server services = ldap'
  quietly on dc1 samba-tool domain passwordsettings set --account-lockout-threshold=5
  on dc1 sh -c 'samba --foreground --debug-stdout --model single >/var/log/samba.log 2>&1 &'
  wait_until 'Samba answers' answers_administrator
}

answers_administrator() {
  [ "$(bind_at dc1:636 Administrator "$PASSWORD")" -eq 0 ]
}
