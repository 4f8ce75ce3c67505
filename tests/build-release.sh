#!/usr/bin/env bash
# build-release.sh [COMMIT...]   builds the proxy of these commits, or of the last in tests/releases, from the history of git,
#                                and prints the path of each program
# build-release.sh --operator [COMMIT...]   the same for the operator
# build-release.sh --plugin [COMMIT...]     the same for the kubectl plugin
#
# The programs are static, so that they also run in an image, and are kept by commit in the cache of tests/cluster/paths.sh.
set -euo pipefail
# shellcheck source=tests/cluster/paths.sh
. "$(dirname "${BASH_SOURCE[0]}")/cluster/paths.sh"

releases=("$(tail -n 1 "$repository/tests/releases")")
package=bindproxy
case ${1:-} in
--operator) package=bindproxy-operator ;;
--plugin) package=kubectl-bindproxy ;;
esac
[ "$package" = bindproxy ] || shift
[ $# -eq 0 ] || releases=("$@")

target=$(uname -m)-unknown-linux-gnu
work=
trap 'rm -rf "$work"' EXIT
mkdir -p "$cache/releases"
exec 9>"$cache/releases/.lock"
flock 9

build() {
  local commit=$1 program=$2
  echo "building $package of ${commit:0:7}" >&2
  [ -n "$work" ] || work=$(mktemp -d "$cache/releases/.build.XXXXXX")
  rm -rf "$work/source"
  mkdir "$work/source"
  # The releases share their compiled dependencies. With the times of the commit, cargo would share their own crates too.
  git -C "$repository" archive "$commit" | tar --extract --touch --directory "$work/source"
  # One toolchain builds everything, so that the tests do not need to download another.
  cp "$repository/rust-toolchain.toml" "$work/source"
  (
    cd "$work/source"
    unset CARGO_ENCODED_RUSTFLAGS
    export RUSTFLAGS='-C target-feature=+crt-static --cfg getrandom_backend="linux_getrandom"'
    CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false CARGO_PROFILE_DEV_STRIP=true \
      cargo build --quiet --locked --package "$package" --bin "$package" --target "$target" --target-dir "$work/target" >&2
  )
  mkdir -p "$(dirname "$program")"
  mv "$work/target/$target/debug/$package" "$program"
}

for release in "${releases[@]}"; do
  commit=$(git -C "$repository" rev-parse --quiet --verify "$release^{commit}") ||
    fail "the history of git does not have the release $release: use a full clone (git fetch --unshallow)"
  program=$cache/releases/$commit/$package
  [ -x "$program" ] || build "$commit" "$program"
  echo "$program"
done
