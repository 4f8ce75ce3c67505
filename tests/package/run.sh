#!/usr/bin/env bash
# Boots Debian 12 with a real systemd in a container without a network, and runs inside.sh there, with the Debian
# packages of this checkout and of the previous release.
#
#   BINARIES=FOLDER   takes the static program from this folder, and does not build it
set -euo pipefail
# shellcheck source=tests/cluster/paths.sh
. "$(dirname "$0")/../cluster/paths.sh"
# shellcheck source=tests/cluster/cgroups.sh
. "$scripts/cgroups.sh"
cd "$repository"
[ "$(id -u)" -eq 0 ] || fail "booting a container needs root"

cgroup=bindproxy-package-$$
work=$(mktemp -d)
trap 'kill_processes_in_cgroup; remove_cgroup; rm -rf --one-file-system "$work"' EXIT

# pack SOURCE BINARIES PACKAGE
pack() (
  cd "$1"
  BINARIES=$2 deploy/dist.sh >/dev/null
  cargo deb --quiet --package bindproxy --no-build --fast --deb-revision "" --output "$3"
)

base=$cache/debian-12-with-systemd
if [ ! -d "$base" ]; then
  mkdir -p "$cache"
  debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus,ca-certificates,slapd,ldap-utils bookworm "$work/base" >/dev/null
  mv "$work/base" "$base"
fi
root=$work/root
cp --archive "$base" "$root"

previous=$(tail -n 1 tests/releases)
program=$(tests/build-release.sh "$previous")
mkdir "$work/previous"
git archive "$previous" | tar --extract --directory "$work/previous"
pack "$work/previous" "$(dirname "$program")" "$root/root/previous.deb"
binaries=${BINARIES:-$(deploy/static.sh bindproxy | tail -n 1)}
pack . "$binaries" "$root/root/present.deb"
cp tests/package/inside.sh deploy/examples/cluster/certificates.sh "$root/root/"

cat >"$root/etc/systemd/system/inside.service" <<'UNIT'
[Unit]
Requires=multi-user.target
After=multi-user.target
SuccessAction=exit
FailureAction=exit
[Service]
Type=oneshot
WorkingDirectory=/root
ExecStart=/root/inside.sh
StandardOutput=file:/root/output
UNIT

# The container's systemd takes over the cgroup in which it starts.
make_cgroup "$cgroup"
status=0
(
  for hierarchy in $(hierarchies); do
    echo "$BASHPID" >"$hierarchy/$cgroup/cgroup.procs"
  done
  exec timeout 10m systemd-nspawn --directory "$root" --boot --register=no --keep-unit --private-network systemd.unit=inside.service
) </dev/null >"$work/console" 2>&1 || status=$?
cat "$root/root/output" || cat "$work/console"
[ "$status" -eq 0 ] || fail "the container has ended with status $status"
grep --quiet 'passed, 0 failed' "$root/root/output"
