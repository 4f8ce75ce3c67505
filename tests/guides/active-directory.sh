# shellcheck shell=bash
# docs/prepare-active-directory.md and docs/production.md, at a new Samba domain with the certificate that Samba makes
# for itself.

readonly SAMBA_TLS=/var/lib/samba/private/tls

follow_guide() {
  local fingerprint
  start_site corp.example.com
  start_samba
  add_users
  add_help_desk
  on dc1 cat "$SAMBA_TLS/ca.pem" | put www /etc/ssl/certs/ldap-ca.crt
  start_applications ldaps://dc1.corp.example.com /etc/ssl/certs/ldap-ca.crt CN=Users,DC=corp,DC=example,DC=com sAMAccountName

  open_page "${directory_page:?}"
  run dc1 'passwordsettings show'
  run dc1 'passwordsettings set'
  run dc1 'user create bindproxy' "$SERVICE_PASSWORD" "$SERVICE_PASSWORD" "$TEST_PASSWORD" "$TEST_PASSWORD"
  run dc1 'pso create'
  run dc1 'dsacl set'
  skip PowerShell 'New-ADUser'
  run dc1 'openssl x509'
  fingerprint=$(grep -oE '[0-9A-F:]{95}' <<<"${printed:?}")
  skip 'several domain controllers' 'upstreams:'
  take 'badPwdCount' # run by count_by_page

  adapt_guide "$fingerprint"
  create_configuration
  expect 'the pinned certificate is that of the controller' \
    "$(on dc1 openssl x509 -in "$SAMBA_TLS/cert.pem")" "$(on bindproxy openssl x509 -in /etc/bindproxy/dc1.pem)"
  run_in_shadow_mode

  run bindproxy 'mode: Enforce'
  open_page "$directory_page"
  run dc1 'pso apply no-lockout apache'
  take 'guesses at' # compared as a part of the guide's check
  add_soft_lockout
  set_up_alerts
  add_second_proxy
  open_page "$directory_page"
  run dc1 'samba-tool user delete'
  admit_logins
  go_back
}

# adapt_guide FINGERPRINT: applies the page's table of values to the guide, and adapts the output that the guide shows.
adapt_guide() {
  local written other
  while IFS='`' read -r _ written _ other _; do
    substitute "${written//\\/}" "${other/FINGERPRINT/$1}"
  done < <(sed -n '/^| In the guide |/,/^$/p' "$directory_page" | grep -F '`')
  substitute "$(grep '^lockoutPolicy:' "${guide_page:?}")" ''
  substitute "$(grep '^ok  *guesses at' "$guide_page")" "$(grep '^ok  *guesses at' "$directory_page")"
  substitute "$(grep '^Exception: if saslauthd' "$guide_page")"$'\n' ''
  local last='unless you enable softLockout.'
  substitute "$last" "$last"$'\n'"$(grep -o 'With a pin, .* first\.' "$directory_page")"
  substitute example.org corp.example.com
  substitute ldap1 dc1
  substitute OpenLDAP 'Active Directory or Samba'
  substitute dc=example,dc=org DC=corp,DC=example,DC=com
  substitute 'within 10 minutes' 'within 30 minutes'
}

# count_by_page COUNT: the page shows the output for one failure.
count_by_page() {
  find_block 'badPwdCount: 1'
  text=${text/badPwdCount: 1/badPwdCount: $1}
  run_block dc1
}

directory_host() {
  echo dc1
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

# The page gives this filter in a sentence, for a domain that has no group for its help desk.
admit_logins() {
  local filter
  filter=$(grep -oE '\(\|(\(sAMAccountName=[a-z]+\))+\)' "$directory_page")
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
