# shellcheck shell=bash
# The steps of docs/cluster-maintenance.md, under continuous logins and with one device that has an old password.
: "${work:?}"

readonly MEMBERS=(bindproxy bindproxy2 bindproxy3)

maintain_cluster() {
  read_page docs/cluster-maintenance.md
  open_page docs/cluster-maintenance.md
  teach bindproxy upkeep
  start_logins
  add_third_host
  on bindproxy3 cp -a /etc/bindproxy /root/backup
  change_a_setting
  rotate_secrets
  bypass_protection
  restore_third_host
  run bindproxy 'cluster remove'
  expect_healthy 'after the removal' bindproxy bindproxy2
  quietly on bindproxy2 bindproxy flush "$(dn both)"
  expect_no_failed_login 'during the maintenance'
}

add_third_host() {
  local member
  install_proxy bindproxy3
  for member in bindproxy bindproxy2; do
    on "$member" nft add rule inet guide opened ip saddr "$(address_of bindproxy3)" tcp dport 7946 accept
  done
  run bindproxy 'cluster join'
  expect_healthy 'with a third host' "${MEMBERS[@]}"
}

# The device stays silent meanwhile, because shadow mode would forward its password.
change_a_setting() {
  take 'mode: Shadow'
  apply_diff bindproxy /etc/bindproxy/bindproxy.yaml
  wait_until_reloaded bindproxy
  expect 'status names the hosts that lack the change' 2 "$(on bindproxy bindproxy status | grep -c 'differs from bindproxy in cache.mode')"
  run bindproxy 'update() {'
  expect 'each update lists the section' 2 "$(grep -cx 'updated  section cache' <<<"${printed:?}")"
  expect 'the third host is in shadow mode' Shadow "$(on bindproxy3 bindproxy status | sed -n 's/^mode *//p')"
  on bindproxy sed -i 's/^  mode: Shadow/  mode: Enforce/' /etc/bindproxy/bindproxy.yaml
  quietly on bindproxy bindproxy reload
  type_command bindproxy update
  expect_healthy 'after the change was reverted' "${MEMBERS[@]}"
}

rotate_secrets() {
  local step file member
  for step in 'rotate-key activate' 'rotate-key finish' 'rotate-certificate'; do
    run bindproxy "$step"
    expect_healthy "after $step" "${MEMBERS[@]}"
  done
  for file in hash.key cluster.key cluster-ca.crt; do
    expect "$file is new" differs "$(on bindproxy3 cmp -s "/etc/bindproxy/$file" "/root/backup/$file" || echo differs)"
  done
  for member in "${MEMBERS[@]}"; do
    expect "the service reads the new key file on $member" 'root:bindproxy 640' "$(on "$member" stat -c '%U:%G %a' /etc/bindproxy/previous-hash.key)"
  done
  expect_service_user_check bindproxy
}

bypass_protection() {
  local member
  teach bindproxy bypassed
  run bindproxy 'bypass --for'
  for member in "${MEMBERS[@]}"; do bind_at "$member:3636" bypassed old >/dev/null; done
  expect 'every member forwards the old password' 4 "$(failures bypassed)"
  run bindproxy 'bypass --end'
  expect_healthy 'after the bypass' "${MEMBERS[@]}"
}

restore_third_host() {
  on bindproxy3 systemctl stop bindproxy
  on bindproxy3 sh -c 'rm -r /etc/bindproxy /var/lib/bindproxy && cp -a /root/backup /etc/bindproxy'
  on bindproxy3 chmod g-r /etc/bindproxy/hash.key
  expect 'check names a file that only root can read' 1 "$(on bindproxy3 bindproxy check 2>&1 | grep -c 'cannot read /etc/bindproxy/hash.key')"
  on bindproxy3 chmod g+r /etc/bindproxy/hash.key
  run bindproxy 'systemctl start'
  expect_healthy 'after the restore' "${MEMBERS[@]}"
}

# expect_healthy WHEN MEMBER...
expect_healthy() {
  local member
  for member in "${@:2}"; do
    wait_until_ready "$member"
    wait_until "$member sees the others" sees_members "$member" $(($# - 2))
    expect "$member has no warning $1" '' "$(on "$member" bindproxy status | grep -E '^(warning|not safe)' || true)"
    expect "the old password has still failed once at $member" '49 1' "$(bind_at "$member:3636" upkeep old) $(failures upkeep)"
  done
  wait_for_logins
}

sees_members() {
  [ "$(on "$1" bindproxy status | grep -c 'alive  *joined')" -eq "$2" ]
}
