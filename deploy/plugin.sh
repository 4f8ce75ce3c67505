#!/usr/bin/env bash
# Writes the plugin of kubectl for this machine (Linux, macOS or Windows) to target/packages.
#
#   BINARIES=FOLDER   packs the program in this folder, and builds nothing
set -euo pipefail
cd "$(dirname "$0")/.."

program=kubectl-bindproxy
options=()
case "$(uname -s)" in
  Linux)
    system=linux
    # The same commit and tools always result in the same file.
    options=(--sort=name "--mtime=@${SOURCE_DATE_EPOCH:-0}" --owner=0 --group=0 --numeric-owner)
    BINARIES=${BINARIES:-$(PROFILE=dist deploy/static.sh "$program" | tail -n 1)}
    ;;
  Darwin) system=darwin ;;
  MINGW* | MSYS*) system=windows program=$program.exe ;;
  *) echo "plugin.sh: kubectl has no plugins for $(uname -s)" >&2 && exit 1 ;;
esac
case "$(uname -m)" in
  x86_64) architecture=amd64 ;;
  aarch64 | arm64) architecture=arm64 ;;
  *) echo "plugin.sh: no name for the architecture $(uname -m)" >&2 && exit 1 ;;
esac

if [ -z "${BINARIES:-}" ]; then
  cargo build --release --locked --package kubectl-bindproxy
  BINARIES=target/release
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp "$BINARIES/$program" LICENSE "$work/"
deploy/licenses.sh kubectl-bindproxy >"$work/THIRD-PARTY-LICENSES.txt"
[ "$system" != linux ] || strip --strip-all "$work/$program"
"$work/$program" --version

mkdir -p target/packages
archive=target/packages/kubectl-bindproxy-$(deploy/project.sh version)-$system-$architecture.tar.gz
tar -c -C "$work" ${options[@]+"${options[@]}"} "$program" LICENSE THIRD-PARTY-LICENSES.txt | gzip -9 -n >"$archive"
ls -l "$archive"
