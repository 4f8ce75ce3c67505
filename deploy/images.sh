#!/usr/bin/env bash
# Writes target/images/bindproxy.tar and bindproxy-operator.tar: images that contain only a static binary, its
# user, the list of public certificate authorities and the licences of all of it. The proxy's also has empty folders for
# its state file and its audit events.
#
#   IMAGE_REGISTRY=localhost   what their names begin with: localhost/bindproxy:dev
#   IMAGE_TAG=dev              and end with. Beside dev they get the version, which deploy/local-images.yaml selects
#   BINARIES=FOLDER            packs the programs in this folder, and builds nothing
#   IMAGE_LIMIT_MB=30          fails if an image is larger when it is unpacked; by default there is no limit
#   SOURCE_DATE_EPOCH=0        the time of every file, for builds that can be repeated
set -euo pipefail
cd "$(dirname "$0")/.."

registry=${IMAGE_REGISTRY:-localhost}
tag=${IMAGE_TAG:-dev}
limit_megabytes=${IMAGE_LIMIT_MB:-}

# For upstreams with certificates from public authorities.
authorities=/etc/ssl/certs/ca-certificates.crt
[ -s "$authorities" ] || .ci/packages <(echo ca-certificates)

for file in /usr/share/doc/{libc6-dev,ca-certificates}/copyright /usr/share/common-licenses/LGPL-2.1; do
  [ -r "$file" ] || {
    echo "images.sh: the images contain Debian's licence file $file, which is missing." >&2
    echo "Install libc6-dev and ca-certificates, or on another system use deploy/Dockerfile (docs/install.md#images)." >&2
    exit 1
  }
done

binaries=${BINARIES:-}
[ -n "$binaries" ] || binaries=$(deploy/static.sh bindproxy bindproxy-operator | tail -n 1)

version=$(sed -n '/^\[workspace.package\]/,/^\[/s/^version = "\(.*\)"/\1/p' Cargo.toml)
# Kubernetes replaces a pod only if the name of its image changes, so an update needs a tag that does.
second_tag=
[ "$tag" != dev ] || second_tag=$version
revision=$(git rev-parse HEAD 2>/dev/null || echo unknown)
[ -z "$(git status --porcelain 2>/dev/null)" ] || revision=$revision-modified

root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
for program in bindproxy bindproxy-operator; do
  binary=$binaries/$program
  [ -x "$binary" ] || { echo "images.sh: $binary is not there" >&2 && exit 1; }
  deploy/static.sh --check "$binary"
  rm -rf "${root:?}"/*
  install -D -m 0755 "$binary" "$root/$program"
  # Function names are a third of the binary. Without them a panic still reports file and line.
  strip --strip-all "$root/$program"
  install -D -m 0644 "$authorities" "$root/etc/ssl/certs/ca-certificates.crt"
  printf 'nonroot:x:65532:65532:nonroot:/:/nonexistent\n' >"$root/etc/passwd"
  printf 'nonroot:x:65532:\n' >"$root/etc/group"
  { deploy/licenses.sh "$program" && cat /usr/share/doc/ca-certificates/copyright; } |
    gzip -9 --no-name >"$root/THIRD-PARTY-LICENSES.txt.gz"
  find "$root" -type d -exec chmod 0755 {} +
  chmod 0644 "$root"/etc/{passwd,group} "$root"/*.gz
  # A new volume gets the owner of the folder on which it is mounted. Without one, the proxy could not write to it.
  user_folders=
  if [ "$program" = bindproxy ]; then
    install -d -m 0755 "$root"/var{,/lib,/log}
    install -d -m 0700 "$root/var/lib/bindproxy"
    install -d -m 0750 "$root/var/log/bindproxy"
    user_folders="var/lib/bindproxy var/log/bindproxy"
  fi

  archive=target/images/$program.tar
  LABELS="title=$program version=$version revision=$revision licenses=Apache-2.0" SECOND_TAG=$second_tag \
    USER_FOLDERS=$user_folders deploy/image.sh "$registry/$program:$tag" "$root" "$archive" "/$program"
  [ -z "$second_tag" ] || echo "  also tagged $second_tag"
  bytes=$(du --summarize --apparent-size --bytes "$root" | cut -f1)
  printf '  %s MB unpacked, %s MB as archive\n' \
    "$(awk "BEGIN { printf \"%.1f\", $bytes / 1e6 }")" "$(awk "BEGIN { printf \"%.1f\", $(stat -c %s "$archive") / 1e6 }")"
  if [ -n "$limit_megabytes" ] && [ "$bytes" -gt $((limit_megabytes * 1000 * 1000)) ]; then
    echo "images.sh: $program is larger than $limit_megabytes MB" >&2
    exit 1
  fi
done
