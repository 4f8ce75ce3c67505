#!/usr/bin/env bash
# Puts OpenDJ, ApacheDS and GLAuth into the cache, unless they are there, and compares each with its checksum.
#
#   install.sh [SERVER...]     these servers, or all: opendj apacheds glauth
#   install.sh --path SERVER   prints where the server's file is, or will be, and installs nothing
#
# BINDPROXY_CACHE says where the cache is, else it is ~/.cache/bindproxy.
set -euo pipefail

repository=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cache=${BINDPROXY_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/bindproxy}

# docs/directories.md names these versions.
declare -A version=([opendj]=5.0.1 [apacheds]=2.0.0.AM27 [glauth]=v2.3.2)
declare -A checksum=(
  [opendj]=0bf99af5069009a3bd782d489319a089daab99c50fb898c13db23bf98d971cef
  [apacheds]=6c347801c8c504396e14b44749a9f79224ea1445665878a18bcc450f37d6a913
  [glauth]=h1:wsIdwl1D/0v9FYI4XHWl7rSEvZ/3qW0WICuoDeLTn/s=
)
declare -A file=([opendj]=opendj.zip [apacheds]=apacheds.jar [glauth]=glauth)

fail() {
  echo "$*" >&2
  exit 1
}

path() {
  [ -n "${version[$1]:-}" ] || fail "install.sh: no server $1; there are: ${!version[*]}"
  echo "$cache/tools/$1-${version[$1]}/${file[$1]}"
}

verify() {
  [ "$2" = "${checksum[$1]}" ] || fail "$1 ${version[$1]} has the checksum $2, and not ${checksum[$1]}"
}

# from_maven SERVER GROUP:ARTIFACT TYPE
from_maven() {
  mvn --batch-mode --quiet --strict-checksums -Dmaven.repo.local="$cache/maven" \
    org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy \
    -Dartifact="$2:${version[$1]}:$3" -DoutputDirectory="$PWD/fetched"
  mv fetched/*."$3" "${file[$1]}"
  verify "$1" "$(sha256sum "${file[$1]}" | cut -d' ' -f1)"
}

# from_go SERVER MODULE. The module's own go.sum pins its dependencies.
from_go() {
  local module
  "$repository/.ci/need" go
  export GOCACHE=$cache/go-build GOMODCACHE=$cache/go-mod GOFLAGS=-modcacherw CGO_ENABLED=0 GOWORK=off
  module=$(go mod download -json "$2@${version[$1]}") || fail "Go could not fetch $2: $module"
  verify "$1" "$(grep -oP '"Sum": "\K[^"]+' <<<"$module")"
  go build -C "$(grep -oP '"Dir": "\K[^"]+' <<<"$module")" -trimpath -buildvcs=false -o "$PWD/${file[$1]}" .
}

if [ "${1:-}" = --path ]; then
  path "$2"
  exit 0
fi

[ $# -gt 0 ] || set -- opendj apacheds glauth
mkdir -p "$cache/tools"
staging=$(mktemp -d "$cache/tools/.directories.XXXXXX")
trap 'rm -rf "$staging"' EXIT
cd "$staging"
for server in "$@"; do
  into=$(path "$server")
  [ ! -e "$into" ] || continue
  echo "installing $server ${version[$server]}"
  case "$server" in
    opendj) from_maven opendj org.openidentityplatform.opendj:opendj-server-legacy zip ;;
    apacheds) from_maven apacheds org.apache.directory.server:apacheds-service jar ;;
    glauth) from_go glauth github.com/glauth/glauth/v2 ;;
  esac
  mkdir -p "$(dirname "$into")"
  mv "${file[$server]}" "$into"
done
