#!/usr/bin/env bash
# Follows the production guide for each directory, command by command, on hosts of its own. See README.md.
#
#   run.sh [DIRECTORY...]     openldap and active-directory by default
#
#   BINDPROXY_BIN=target/debug/bindproxy     the program
set -euo pipefail
shopt -s inherit_errexit
script=$(realpath "$0")
BINDPROXY_BIN=$(realpath "${BINDPROXY_BIN:-$(dirname "$script")/../../target/debug/bindproxy}")
cd "$(dirname "$script")/../.."

refuse() {
  echo "run.sh: $*" >&2
  exit 2
}

# Each guide runs as process 1 of new namespaces, so its processes, mounts and addresses end with it.
if [ "${1:-}" != --inside ] || [ $$ -ne 1 ]; then
  [ $# -gt 0 ] || set -- openldap active-directory
  for guide; do
    [[ -f docs/prepare-$guide.md && -f tests/guides/$guide.sh ]] ||
      refuse "there is no guide \"$guide\" for hosts; write openldap or active-directory"
  done
  [ "$(id -u)" -eq 0 ] || refuse "the hosts are made of namespaces, which needs root"
  [ -x "$BINDPROXY_BIN" ] || refuse "$BINDPROXY_BIN is no program; build it, or set BINDPROXY_BIN"
  work=$(mktemp -d)
  trap 'rmdir "$work"' EXIT
  trap 'exit 130' INT TERM
  status=0
  for guide; do
    env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 SHELL=/bin/bash \
      BINDPROXY_BIN="$BINDPROXY_BIN" unshare --mount --net --pid --mount-proc --kill-child \
      "$script" --inside "$guide" "$work" </dev/null || status=1
  done
  exit "$status"
fi

guide=$2
work=$3
umask 022
mount -t tmpfs -o mode=0755 guides "$work"

# shellcheck source=tests/guides/hosts.sh
. tests/guides/hosts.sh
# shellcheck source=tests/guides/page.sh
. tests/guides/page.sh
# shellcheck source=tests/guides/applications.sh
. tests/guides/applications.sh
# shellcheck source=tests/guides/memory.sh
. tests/guides/memory.sh
# shellcheck source=tests/guides/firewall.sh
. tests/guides/firewall.sh
# shellcheck source=tests/guides/help-desk.sh
. tests/guides/help-desk.sh
# shellcheck source=tests/guides/prometheus.sh
. tests/guides/prometheus.sh
# shellcheck source=tests/guides/steps.sh
. tests/guides/steps.sh
# shellcheck source=tests/guides/maintenance.sh
. tests/guides/maintenance.sh
# shellcheck source=/dev/null
. "tests/guides/$guide.sh"

guide_page=docs/production.md
directory_page=docs/prepare-$guide.md
read_page "$guide_page"
read_page "$directory_page"
trap 'exit 130' INT TERM
trap '[ $? -eq 0 ] || { show_logs; echo "FAILED: $page, in or after the block at line $block_line"; }' EXIT
follow_guide
finish_pages
