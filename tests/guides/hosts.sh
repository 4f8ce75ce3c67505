# shellcheck shell=bash
# The hosts of a site: the directory, three proxies, the applications, Prometheus and a desk at the help desk. Each has its
# own address, name and files.
: "${work:?}"

readonly PATIENCE_SECONDS=120
# The process that holds the namespaces of each host.
declare -A holders

fail() {
  printf '%s\n' "$@" >&2
  exit 1
}

# wait_until WHAT COMMAND...
wait_until() {
  local what=$1 deadline=$((SECONDS + PATIENCE_SECONDS))
  shift
  until "$@" >"$work/waiting" 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || fail "waited in vain until $what:" "$(cat "$work/waiting")"
    sleep 0.2
  done
}

# expect WHAT EXPECTED ACTUAL
expect() {
  [ "$2" = "$3" ] || fail "does not hold: $1" "expected: $2" "got: $3"
  echo "holds: $1"
}

# on HOST COMMAND...
on() {
  nsenter --target "${holders[$1]}" --mount --net --uts -- "${@:2}"
}

address_of() {
  awk -v host="$1" '$3 == host { print $1 }' "$work/hosts"
}

# put HOST FILE: writes standard input to a file of the host.
put() {
  on "$1" install -D -m 0644 /dev/stdin "$2"
}

# quietly COMMAND...: shows the output only if the command fails.
quietly() {
  local output
  output=$("$@" 2>&1) || fail "failed: $*" "$output"
}

# start_hosts DOMAIN HOST...
start_hosts() {
  local domain=$1 host number=0
  shift
  ip link add site up type bridge
  ssh-keygen -q -t ed25519 -N '' -f "$work/ssh-key"
  echo '127.0.0.1 localhost' >"$work/hosts"
  for host; do
    number=$((number + 1))
    echo "192.0.2.$number $host.$domain $host" >>"$work/hosts"
    start_host "$host" "192.0.2.$number"
  done
  for host; do
    put "$host" /etc/hosts <"$work/hosts"
    start_sshd "$host"
  done
}

start_host() {
  local host=$1 address=$2 folder layer
  unshare --mount --net --uts sleep infinity &
  holders[$host]=$!
  # Until then, `on` would enter the runner's own namespaces.
  wait_until "$host has its namespaces" grep -qx sleep "/proc/${holders[$host]}/comm"
  for folder in etc usr var; do
    layer=$work/layers/$host/$folder
    mkdir -p "$layer/upper" "$layer/work"
    on "$host" mount -t overlay -o "lowerdir=/$folder,upperdir=$layer/upper,workdir=$layer/work" overlay "/$folder"
  done
  for folder in /root /run /var/log; do
    on "$host" mount -t tmpfs -o mode=0755 tmpfs "$folder"
  done
  on "$host" mount -t tmpfs tmpfs /tmp
  # The machine may run a proxy of its own.
  on "$host" rm -rf /etc/bindproxy /var/lib/bindproxy
  on "$host" install -m 0755 /dev/stdin /usr/local/bin/systemctl <tests/guides/systemctl
  on "$host" hostname "$host"
  echo 'nameserver 127.0.0.1' | put "$host" /etc/resolv.conf
  ip link add "$host" up master site type veth peer name eth0 netns "${holders[$host]}"
  on "$host" ip address add "$address/24" dev eth0
  on "$host" ip link set eth0 up
  on "$host" ip link set lo up
}

# Root can log in at every other host, with a key that exists only during this run.
start_sshd() {
  local host=$1
  on "$host" install -D -m 0600 /dev/stdin /root/.ssh/id_ed25519 <"$work/ssh-key"
  put "$host" /root/.ssh/authorized_keys <"$work/ssh-key.pub"
  echo "* $(cat "$work/ssh-key.pub")" | put "$host" /root/.ssh/known_hosts
  printf '%s\n' 'HostKey /root/.ssh/id_ed25519' 'UsePAM yes' 'Subsystem sftp internal-sftp' | put "$host" /etc/ssh/sshd_config
  on "$host" mkdir /run/sshd
  on "$host" /usr/sbin/sshd
}

# give_clone HOST: what a reader has after `make dist` in ~/bindproxy.
give_clone() {
  local dist=/root/bindproxy/target/dist
  on "$1" install -D -m 0755 /dev/stdin "$dist/bindproxy" <"$BINDPROXY_BIN"
  put "$1" "$dist/bindproxy.1" </dev/null
  tar -c -C deploy bindproxy.{service,sysusers,logrotate} | on "$1" tar -x -C "$dist"
  # Minimal systems have no man pages.
  on "$1" mkdir -p /usr/share/man/man1
}

show_logs() {
  local host
  for host in "${!holders[@]}"; do
    echo "--- the logs of $host"
    on "$host" sh -c 'tail -v -n 25 /var/log/*.log /var/log/apache2/error.log 2>/dev/null' | cut -c 1-400 || true
  done
}
