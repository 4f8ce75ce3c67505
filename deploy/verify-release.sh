#!/usr/bin/env bash
# Builds a release again on this machine, and compares the files with the published checksums.
# Run it in Debian 12 on the release's tag: git checkout v0.9.0 && make verify-release
#
#   CHECKSUMS=FILE   compares with this file and not with that of the release
set -euo pipefail
cd "$(dirname "$0")/.."

version=$(deploy/project.sh version)
checksums=$(mktemp)
trap 'rm -f "$checksums"' EXIT
if [ -n "${CHECKSUMS:-}" ]; then
  cp "$CHECKSUMS" "$checksums"
elif [ "$(git rev-parse HEAD)" = "$(git rev-parse --quiet --verify "v$version^{commit}")" ] && [ -z "$(git status --porcelain)" ]; then
  curl --fail --silent --show-error --location --output "$checksums" \
    "$(deploy/project.sh repository)/releases/download/v$version/SHA256SUMS"
else
  echo "verify-release.sh: this is not the source of the release $version: git checkout v$version, without changes" >&2
  exit 1
fi

deploy/packages.sh
cd target/packages
sha256sum --check --ignore-missing "$checksums" || {
  echo "Files differ. If the .buildinfo does too, install the versions of the tools that the published one lists." >&2
  exit 1
}
