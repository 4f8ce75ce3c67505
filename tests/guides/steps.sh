# shellcheck shell=bash
# The steps of docs/production.md. The file of each directory calls them, and defines the functions that depend on it:
# directory_host, dn, add_user, failures and count_by_page.

readonly SERVICE_PASSWORD='Service/passw0rd+of.the.proxy'
readonly TEST_PASSWORD='Test/passw0rd+of.the.account'

start_site() {
  site_domain=$1
  start_hosts "$site_domain" "$(directory_host)" bindproxy bindproxy2 www prometheus desk bindproxy3
  give_clone bindproxy
  give_clone bindproxy2
  give_clone bindproxy3
}

add_users() {
  local user
  for user in apache alice hanna jonas phone-{1..7} join-{1,2} reboot-{1..4} stranger both upkeep bypassed back-bindproxy{,2}; do add_user "$user"; done
  # A password that is refused within 2 s of a change is remembered for only 10 s, with or without a restart.
  sleep 3
}

# install_proxy HOST: the guide links to the installation, and says to leave out the example configuration.
install_proxy() {
  local commands command
  mapfile -t commands < <(sed -n '/^## Installing the static binary/,/^   ```$/s/^   \(install\|systemctl\) /\1 /p' docs/install.md)
  [ ${#commands[@]} -gt 0 ] || fail 'docs/install.md has no commands that install the static binary'
  point_to docs/install.md '^## Installing the static binary'
  for command in 'cd ~/bindproxy/target/dist' "${commands[@]}" cd; do type_command "$1" "$command"; done
}

create_configuration() {
  open_page "${guide_page:?}"
  install_proxy bindproxy
  start_firewall bindproxy
  run bindproxy 'bindproxy init' "$SERVICE_PASSWORD"
  expect_output 'Lockout policy:'
  run bindproxy 'statusPage:'
}

# expect_failure_count COUNT: the guide states this count, and the command on the directory's page prints it.
expect_failure_count() {
  grep -q "The failure count is $1," "$guide_page" || fail "$guide_page does not say that the failure count is $1"
  open_page "${directory_page:?}"
  count_by_page "$1"
  open_page "$guide_page"
}

# expect_service_user_check HOST: the guide checks as root, who can read every file.
expect_service_user_check() {
  expect "the check on $1 has the same result for the service's user" "$(on "$1" bindproxy check --connect --config /etc/bindproxy/bindproxy.yaml)" \
    "$(on "$1" runuser -u bindproxy -- bindproxy check --connect --config /etc/bindproxy/bindproxy.yaml)"
}

wait_until_ready() {
  wait_until "$1 is ready" on "$1" curl --fail --silent http://localhost:9390/readyz
}

wait_until_reloaded() {
  local hash
  hash=$(on "$1" bindproxy check --config /etc/bindproxy/bindproxy.yaml | sed -n 's/^effective configuration hash: //p')
  wait_until "$1 has reloaded its file" on "$1" sh -c "bindproxy status | grep '^configuration *${hash:?}'"
}

run_in_shadow_mode() {
  run bindproxy 'systemctl enable'
  expect_service_user_check bindproxy
  wait_until_ready bindproxy
  run bindproxy 'login() {' "$TEST_PASSWORD"
  run bindproxy 'bindproxy report'
  expect_failure_count 3
  expect_viewers bindproxy 'hanna jonas' alice
  expect_on_status_page lockout-test "$(address_of bindproxy)"

  former_apache=$(on www cat "$APACHE_FILE")
  former_dovecot=$(on www cat "$DOVECOT_FILE")
  run bindproxy 'scp -p'
  take 'AuthLDAPURL'
  apply_diff www "$APACHE_FILE"
  reload_applications
  expect_cost apache 3 'in shadow mode'
  run bindproxy 'sources:'
  wait_until_reloaded bindproxy
  expect_source_of phone-1
  teach bindproxy join-1 join-2 reboot-1 reboot-2
}

add_soft_lockout() {
  open_page "$guide_page"
  wait_until_reloaded bindproxy
  wait_until "the lockout policy has been read again" on bindproxy sh -c "bindproxy report | grep 'would have prevented'"
  run bindproxy 'Soft lockout preview'
  run bindproxy 'softLockout:'
  run bindproxy 'check --connect'
  run bindproxy 'login old-password'
  expect_failure_count 1
  run bindproxy 'guess-'
  expect_failure_count 2
  run bindproxy 'logged in'
  expect_cost apache 1 'because Apache asks the proxy'
}

add_second_proxy() {
  start_firewall bindproxy2
  open_port bindproxy 7946
  open_port bindproxy2 7946
  install_proxy bindproxy2
  run bindproxy 'cluster invite'
  expect 'the invitation and the check on the second host have no warning' '' "$(grep -i -E 'warn|^FAIL' <<<"${printed:?}")"
  expect 'join prints the remaining steps in order' 'firewall,systemctl enable,systemctl restart,bindproxy status' \
    "$(grep -oE 'firewall|systemctl \w+|bindproxy status' <<<"$printed" | paste -sd ,)"
  expect 'the second host gets no state file' '' "$(on bindproxy2 find /etc/bindproxy /var/lib -xdev -name 'failures*')"
  run bindproxy 'systemctl enable'
  expect_service_user_check bindproxy2
  expect 'the second host has the files of the first, with their owners and modes' "$(files_of bindproxy)" "$(files_of bindproxy2)"
  expect "the first host keeps no key of the cluster's authority" $'/etc/bindproxy/cluster.key\n/etc/bindproxy/server.key' \
    "$(on bindproxy grep -rl 'PRIVATE KEY' /etc/bindproxy | sort)"
  run bindproxy 'systemctl restart'
  wait_until_ready bindproxy
  expect_announced_warning bindproxy2
  expect_firewall
  expect_viewers bindproxy2 'hanna jonas' alice
  # The second member acknowledges a flush only after all that the first has sent before.
  quietly on bindproxy bindproxy flush "$(dn alice)"
  expect_remembered bindproxy2 join-2
  expect_remembered bindproxy join-1
  expect_unknown bindproxy2 stranger
  expect 'an old password that is sent to both members costs one failure' '49 49 1' \
    "$(bind_at bindproxy:3636 both old) $(bind_at bindproxy2:3636 both old) $(failures both)"

  take 'AuthLDAPURL'
  apply_diff www "$APACHE_FILE"
  take 'uris = '
  configure_dovecot "${text:?}"
  reload_applications
  expect_cost apache 1 'because Apache asks the cluster'
  expect_cost dovecot 1 'because Dovecot asks the cluster'

  start_logins
  run bindproxy 'systemctl stop'
  wait_for_logins
  run bindproxy 'systemctl start'
  wait_until_ready bindproxy
  expect_no_failed_login 'while the first member is stopped'
  restart_each_member
  restart_both_members
}

# The member has logged the warning that the page calls expected, and no other.
expect_announced_warning() {
  local announced warnings
  announced=$(sed -n 's/.*logs the warning .\(.*\).\. That is expected.*/\1/p' "$guide_page")
  [ -n "$announced" ] || fail "$guide_page calls no warning of the second member expected"
  warnings=$(on "$1" grep -E 'WARN|ERROR' /var/log/bindproxy.log || true)
  expect "$1 warns: $announced" 1 "$(grep -cF "$announced" <<<"$warnings")"
  expect "$1 warns of nothing else" '' "$(grep -vF "$announced" <<<"$warnings")"
}

files_of() {
  on "$1" find /etc/bindproxy -printf '%p %u:%g %m\n' | sort
}

restart_each_member() {
  local member
  start_logins
  # An application stays with the member that it has, so the second round meets it at the other one.
  for member in bindproxy2 bindproxy bindproxy2 bindproxy; do
    on "$member" systemctl restart bindproxy
    wait_until_ready "$member"
    wait_for_logins
  done
  expect_no_failed_login 'while one member after the other restarts'
}

restart_both_members() {
  local stopping
  teach bindproxy2 reboot-3 reboot-4
  on bindproxy systemctl stop bindproxy &
  stopping=$!
  on bindproxy2 systemctl stop bindproxy
  wait "$stopping"
  expect 'Apache lets nobody in without a member, so its logins did pass one' 'fault: HTTP 500' "$(login_at apache alice "$PASSWORD")"
  on bindproxy systemctl start bindproxy
  on bindproxy2 systemctl start bindproxy
  wait_until_ready bindproxy
  wait_until_ready bindproxy2
  expect_remembered bindproxy reboot-1
  expect_remembered bindproxy2 reboot-2
  expect_remembered bindproxy reboot-3
  expect_remembered bindproxy2 reboot-4
}

go_back() {
  local member
  open_page "$guide_page"
  run bindproxy 'bindproxy bypass'
  for member in bindproxy bindproxy2; do
    for _ in 1 2 3; do bind_at "$member:3636" "back-$member" old >/dev/null; done
    expect "$member forwards every bind again" 3 "$(failures "back-$member")"
  done

  take 'LDAPTrustedGlobalCert'
  apply_diff www "$APACHE_FILE"
  expect 'Apache has its former configuration' "$former_apache" "$(on www cat "$APACHE_FILE")"
  put www "$DOVECOT_FILE" <<<"$former_dovecot"
  reload_applications
  run bindproxy 'systemctl disable'
  run_again bindproxy2 'systemctl disable'
  expect 'no proxy runs' '' "$(pgrep --exact bindproxy)"
  for member in bindproxy bindproxy2; do
    expect "$member keeps no key and no hash" '' "$(on "$member" find /etc /var/lib /root -xdev -name hash.key -o -name 'failures*' -o -name cluster.key -o -name server.key -o -name directory.password)"
  done
  expect_cost apache 3 'without a proxy'
  expect_cost dovecot 3 'without a proxy'
}
