#!/usr/bin/env bash
# Writes the files of a release for this machine's architecture to target/packages: a tarball, a Debian package, the
# plugin of kubectl, both images, the lists of crates in the programs (SBOM), and the versions of the build tools.
#
#   BINARIES=FOLDER   packs the programs in this folder, and builds nothing
#
# The same commit and tools always result in the same files.
set -euo pipefail
cd "$(dirname "$0")/.."

version=$(deploy/project.sh version)
architecture=$(dpkg --print-architecture)
suffix=$version-linux-$architecture
packages=$PWD/target/packages
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH
export PROFILE=dist

if [ -z "${BINARIES:-}" ]; then
  # Together they would share all features of their libraries, and the operator would grow.
  deploy/static.sh kubectl-bindproxy
  BINARIES=$(deploy/static.sh bindproxy bindproxy-operator | tail -n 1)
fi
export BINARIES
rm -rf "$packages"
mkdir -p "$packages"

deploy/dist.sh
tar --create --directory target/dist --transform "s,^\.,bindproxy-$version," --sort=name --mtime="@$SOURCE_DATE_EPOCH" \
  --owner=0 --group=0 --numeric-owner . | gzip -9 --no-name >"$packages/bindproxy-$suffix.tar.gz"
cargo deb --quiet --package bindproxy --no-build --deb-revision "" --output "$packages/bindproxy_${version}_$architecture.deb"
deploy/plugin.sh
deploy/sbom.sh kubectl-bindproxy >"$packages/kubectl-bindproxy-$suffix.cdx.json"

IMAGE_REGISTRY=$(deploy/project.sh registry) IMAGE_TAG=$version deploy/images.sh
for program in bindproxy bindproxy-operator; do
  mv "target/images/$program.tar" "$packages/$program-image-$suffix.tar"
  deploy/sbom.sh "$program" >"$packages/$program-$suffix.cdx.json"
done

{
  rustc --version
  gcc --version | head -n 1
  dpkg-query --show --showformat '${Package} ${Version}\n' libc6-dev binutils ca-certificates
} >"$packages/bindproxy-$suffix.buildinfo"
ls -l "$packages"
