#!/usr/bin/env bash
# Installs, updates, misconfigures and purges the package, as an administrator would. run.sh starts it in its container.
set -Eeuo pipefail
[ "$(systemd-detect-virt)" = systemd-nspawn ] || exit 2
trap 'echo "FAILED in line $LINENO: $BASH_COMMAND"; journalctl -u bindproxy -n 30 --no-pager' ERR

CONFIG=/etc/bindproxy/bindproxy.yaml
ALICE=cn=alice,dc=example,dc=org
INVALID_CREDENTIALS=49

# configure [SED-SCRIPT]: writes the usual configuration, with these changes.
configure() {
  sed "${1:-}" >"$CONFIG.new" <<'YAML'
listeners: [{name: ldap, address: "127.0.0.1:389"}]
upstreams: [{name: ldap1, host: 127.0.0.1, port: 10389}]
cache: {ttlSeconds: 900, keyFile: hash.key, stateFile: /var/lib/bindproxy/failures}
admin: {address: "127.0.0.1:9390", tokenFile: admin.token}
YAML
  mv "$CONFIG.new" "$CONFIG"
}

log_in() {
  ldapwhoami -x -H ldap://127.0.0.1 -D "$ALICE" -w "$1" >/dev/null 2>&1
}

# slapd's log is the judge: it has seen the old password once, however often this runs.
expect_one_failure() {
  local status=0
  for _ in 1 2 3; do log_in stale || status=$?; done
  [ "$status" -eq "$INVALID_CREDENTIALS" ]
  log_in right
  [ "$(grep -c "tag=97 err=$INVALID_CREDENTIALS" /tmp/slapd.log)" -eq 1 ]
}

# expect_refusal VERB CAUSE: systemctl fails, and the journal has the cause as an error.
expect_refusal() {
  if systemctl "$1" bindproxy 2>/dev/null; then return 1; fi
  expect_in_journal err "$2"
}

# expect_in_journal PRIORITY TEXT
expect_in_journal() {
  journalctl --sync
  journalctl -u bindproxy -p "$1..$1" -o cat | grep -F "$2" | tail -n 1
}

expect_file_to_be_active() {
  local hash
  hash=$(bindproxy check | sed -n 's/.*hash: //p')
  bindproxy status | grep "^configuration *$hash\$"
}

wait_until_ready() {
  timeout 30 sh -c 'until bindproxy status 2>&1 | grep -q "^state *ready"; do sleep 0.1; done'
}

# install_package FILE: the running proxy must then be the installed program.
install_package() {
  dpkg --install "$1" >/dev/null
  wait_until_ready
  cmp /usr/bin/bindproxy "/proc/$(systemctl show --property MainPID --value bindproxy)/exe"
}

set_up() {
  systemctl stop slapd
  printf '%s\n' 'include /etc/ldap/schema/core.schema' 'database ldif' 'directory /tmp' 'suffix dc=example,dc=org' \
    "rootdn $ALICE" 'rootpw right' >/tmp/slapd.conf
  slapd -f /tmp/slapd.conf -h ldap://127.0.0.1:10389 -d stats 2>/tmp/slapd.log &
  dpkg --install previous.deb >/dev/null
  CLUSTER=corp ./certificates.sh /etc/bindproxy >/dev/null
  openssl rand -hex 32 >/etc/bindproxy/admin.token
  chgrp bindproxy /etc/bindproxy/*.key
  chmod 0640 /etc/bindproxy/*.key
  configure
  systemctl start bindproxy
  wait_until_ready
  log_in right
}

the_update_and_the_way_back_keep_the_state() {
  expect_one_failure
  for package in present.deb previous.deb present.deb; do
    install_package "$package"
    expect_one_failure
  done
}

an_update_does_not_restart_the_proxy_into_a_file_that_it_rejects() {
  install_package previous.deb
  local running
  running=$(systemctl show --property MainPID --value bindproxy)
  configure 's/127.0.0.1:389/0.0.0.0:389/; s,host: 127.0.0.1.*10389,socket: /run/slapd/ldapi,'
  if dpkg --install present.deb >/tmp/update.txt 2>&1; then return 1; fi
  grep -qF 'tls: Disabled' /tmp/update.txt
  [ "$(systemctl show --property MainPID --value bindproxy)" = "$running" ]
  log_in right
  configure
  dpkg --configure bindproxy >/dev/null
  wait_until_ready
  cmp /usr/bin/bindproxy "/proc/$(systemctl show --property MainPID --value bindproxy)/exe"
}

a_restart_keeps_what_is_not_on_the_disk() {
  log_in typo || true
  local failures
  failures=$(grep -c "tag=97 err=$INVALID_CREDENTIALS" /tmp/slapd.log)
  systemctl restart bindproxy
  log_in typo || true
  [ "$(grep -c "tag=97 err=$INVALID_CREDENTIALS" /tmp/slapd.log)" -eq "$failures" ]
  [ "$(stat -c %a /run/bindproxy/bindproxy-*)" = 700 ]
}

a_login_works_right_after_a_restart() {
  for _ in {1..5}; do
    systemctl restart bindproxy
    log_in right
  done
}

a_bad_restart_fails_with_its_cause() {
  configure s/ttlSeconds/ttlSecnods/
  expect_refusal restart ttlSecnods
  configure s/:389/:10389/
  expect_refusal restart 'cannot listen on 127.0.0.1:10389'
}

a_refused_reload_fails_with_its_cause_and_logins_go_on() {
  configure s/stateFile/stateFiel/
  expect_refusal reload stateFiel
  configure s/:389/:3389/
  expect_refusal reload 'listeners changed: that needs a restart'
  configure s/:9390/:9391/
  expect_refusal reload 'admin.address changed: that needs a restart'
  configure s/10389/10398/
  expect_refusal reload 'cannot connect to 127.0.0.1:10398'
  log_in right
}

a_reload_needs_neither_the_token_nor_the_admin_port() {
  openssl rand -hex 32 >/etc/bindproxy/admin.token
  configure s/900/901/
  systemctl reload bindproxy
  expect_file_to_be_active
  configure s/:9390/:0/
  systemctl restart bindproxy
  systemctl reload bindproxy
}

another_user_cannot_reload() {
  local output
  if output=$(BINDPROXY_RELOAD_SOCKET=/run/bindproxy/reload.sock runuser -u nobody -- bindproxy reload 2>&1); then return 1; fi
  [[ $output == *'Permission denied'* ]]
}

it_starts_during_an_outage_and_opens_its_port_afterwards() {
  configure s/10389/10398/
  systemctl restart bindproxy
  timeout 30 bash -c 'while true 2>/dev/null </dev/tcp/127.0.0.1/389; do sleep 0.1; done'
  configure
  systemctl reload bindproxy
  timeout 30 bash -c 'until true 2>/dev/null </dev/tcp/127.0.0.1/389; do sleep 0.1; done'
  log_in right
}

a_member_that_finds_no_other_starts_with_a_warning() {
  echo 'cluster: {name: corp, address: "127.0.0.1:7946", discovery: {static: ["127.0.0.1:7947"]},
    certificateFile: member.crt, keyFile: member.key, caFile: ca.crt}' >>"$CONFIG"
  systemctl restart bindproxy
  log_in right
  expect_in_journal warning 'joining the cluster took too long'
  expect_in_journal info 'the listeners are open'
}

# second_unit: starts a copy of the unit as bindproxy2, with the configuration in /etc/bindproxy/second.yaml.
second_unit() {
  sed 's/bindproxy.yaml/second.yaml/' /lib/systemd/system/bindproxy.service >/etc/systemd/system/bindproxy2.service
  sed -i 's/:389/:3389/; s/:9390/:9391/; s/failures/second/' /etc/bindproxy/second.yaml
  systemctl daemon-reload
  systemctl start bindproxy2
}

a_copy_of_the_unit_reloads_its_own_proxy() {
  cp "$CONFIG" /etc/bindproxy/second.yaml
  second_unit
  configure s/stateFile/stateFiel/
  systemctl reload bindproxy2
  expect_refusal reload stateFiel
  systemctl stop bindproxy2
  configure
  systemctl reload bindproxy
}

# member NAME PORT: prints the section cluster.
member() {
  echo "cluster: {name: corp, nodeName: $1, address: '127.0.0.1:$2', certificateFile: member.crt, keyFile: member.key,
    caFile: ca.crt, discovery: {static: ['127.0.0.1:7946', '127.0.0.1:7947']}}"
}

a_restart_fails_if_only_other_members_reach_the_directory() {
  member second 7947 | cat "$CONFIG" - >/etc/bindproxy/second.yaml
  second_unit
  mkdir -p /run/systemd/system/bindproxy.service.d
  printf '[Service]\nTimeoutStartSec=15\n' >/run/systemd/system/bindproxy.service.d/short.conf
  systemctl daemon-reload
  configure s/10389/10398/
  member first 7946 >>"$CONFIG"
  expect_refusal restart 'only other members reach a directory server: ldap1: cannot connect to 127.0.0.1:10398'
  systemctl stop bindproxy bindproxy2
  rm -r /run/systemd/system/bindproxy.service.d
  systemctl daemon-reload
}

the_service_runs_what_init_writes() {
  systemctl stop bindproxy
  mv /etc/bindproxy /etc/bindproxy.saved
  mv /var/lib/bindproxy /var/lib/bindproxy.saved
  bindproxy init ldap://127.0.0.1:10389 --insecure-allow-cleartext --listen 127.0.0.1:389 --output /etc/bindproxy \
    --bind-dn "$ALICE" --password-file <(echo right) >/tmp/init.txt
  [ "$(stat -c '%a %G' /etc/bindproxy/{hash.key,directory.password} | uniq)" = '640 bindproxy' ]
  grep -qF 'systemctl enable --now bindproxy' /tmp/init.txt
  systemctl start bindproxy
  log_in right
  systemctl stop bindproxy
  [ -s /var/lib/bindproxy/failures ]
  rm -r /etc/bindproxy /var/lib/bindproxy
  mv /etc/bindproxy.saved /etc/bindproxy
  mv /var/lib/bindproxy.saved /var/lib/bindproxy
}

# The first member runs from root's folder, and the service becomes the second.
the_service_runs_what_join_writes() {
  local first
  systemctl stop bindproxy
  mv /etc/bindproxy /etc/bindproxy.saved
  mv /var/lib/bindproxy /var/lib/bindproxy.saved
  bindproxy init ldap://127.0.0.1:10389 --insecure-allow-cleartext --self-signed 127.0.0.1 --listen 127.0.0.1:636 \
    --output first >/dev/null
  sed -i 's,stateFile: .*,stateFile: /var/lib/bindproxy/failures,' first/bindproxy.yaml
  bindproxy cluster invite 127.0.0.1:7947 --advertise 127.0.0.1 --config first/bindproxy.yaml |
    bindproxy cluster join | tee /tmp/join.txt
  [ "$(stat -c '%a %G' /etc/bindproxy/{hash.key,cluster.key,server.key,admin.token} | uniq)" = '640 bindproxy' ]
  grep -qF 'systemctl enable --now bindproxy' /tmp/join.txt
  sed -i 's/:636/:3636/; s/:9390/:9391/; /stateFile/d' first/bindproxy.yaml
  bindproxy run --config first/bindproxy.yaml 2>/tmp/first.log &
  first=$!
  systemctl start bindproxy
  LDAPTLS_CACERT=/etc/bindproxy/server.crt ldapwhoami -x -H ldaps://127.0.0.1 -D "$ALICE" -w right >/dev/null
  timeout 30 sh -c 'until bindproxy status | grep -q " alive "; do sleep 0.1; done'
  systemctl stop bindproxy
  kill "$first"
  wait "$first"
  [ -s /var/lib/bindproxy/failures ]
  rm -r /etc/bindproxy /var/lib/bindproxy first
  mv /etc/bindproxy.saved /etc/bindproxy
  mv /var/lib/bindproxy.saved /var/lib/bindproxy
}

it_starts_a_worker_for_each_of_384_cores() {
  systemctl set-environment BINDPROXY_WORKERS=384
  systemctl restart bindproxy
  log_in right
  # With cgroups of version 1, the container's systemd cannot enforce the limit.
  local threads=("/proc/$(systemctl show --property MainPID --value bindproxy)"/task/*)
  [ "${#threads[@]}" -gt 384 ]
  [ "${#threads[@]}" -lt "$(systemctl show --property TasksMax --value bindproxy)" ]
  systemctl unset-environment BINDPROXY_WORKERS
}

the_unit_runs_the_previous_program() {
  dpkg-deb --extract previous.deb previous
  install previous/usr/bin/bindproxy /usr/bin/bindproxy
  systemctl restart bindproxy
  wait_until_ready
  systemctl reload bindproxy
  log_in right
  install_package present.deb
}

a_purge_deletes_the_state_file_and_leaves_the_key() {
  dpkg --remove bindproxy >/dev/null
  [ -s /var/lib/bindproxy/failures ]
  dpkg --purge bindproxy >/dev/null
  [ ! -e /var/lib/bindproxy ]
  [ ! -e /run/bindproxy ]
  [ -s /etc/bindproxy/hash.key ]
}

tests=(
  the_update_and_the_way_back_keep_the_state
  an_update_does_not_restart_the_proxy_into_a_file_that_it_rejects
  a_restart_keeps_what_is_not_on_the_disk
  a_login_works_right_after_a_restart
  a_bad_restart_fails_with_its_cause
  a_refused_reload_fails_with_its_cause_and_logins_go_on
  a_reload_needs_neither_the_token_nor_the_admin_port
  another_user_cannot_reload
  it_starts_during_an_outage_and_opens_its_port_afterwards
  a_member_that_finds_no_other_starts_with_a_warning
  a_copy_of_the_unit_reloads_its_own_proxy
  a_restart_fails_if_only_other_members_reach_the_directory
  the_service_runs_what_init_writes
  the_service_runs_what_join_writes
  it_starts_a_worker_for_each_of_384_cores
  the_unit_runs_the_previous_program
  a_purge_deletes_the_state_file_and_leaves_the_key
)
set_up
for test in "${tests[@]}"; do
  configure
  systemctl restart bindproxy
  wait_until_ready
  "$test"
  echo "ok  ${test//_/ }"
done
echo "${#tests[@]} passed, 0 failed"
