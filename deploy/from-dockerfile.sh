#!/usr/bin/env bash
# Builds localhost/bindproxy:dev and localhost/bindproxy-operator:dev from deploy/Dockerfile, and tags both with the
# version too. Then it runs the demo from the first image, and asks the second for its version.
#
#   BUILDER=docker     or buildah, which needs no daemon; by default the first of them that is installed
#   RUST_IMAGE=NAME    builds in this image instead of the official one, such as its copy in your own registry
#   PROFILE=release    builds faster than the default `dist`, which optimises at link time
#
# If buildah has no registry for short names, as on Debian, give it the full name of the image in RUST_IMAGE.
# Inside a container, buildah also needs BUILDAH_ISOLATION=chroot.
set -euo pipefail
cd "$(dirname "$0")/.."

fail() {
  echo "from-dockerfile.sh: $1" >&2
  exit 1
}

builder=${BUILDER:-$(command -v docker >/dev/null && echo docker || echo buildah)}
case "$builder" in
  docker) build=(docker build) ;;
  # Without --layers, the second image would compile both programs again.
  buildah) build=(buildah bud --layers) ;;
  *) fail "BUILDER is \"$builder\"; set it to docker or buildah" ;;
esac
command -v "$builder" >/dev/null || fail "$builder was not found; install Docker or buildah, and name it in BUILDER"

rust=$(sed -n 's/^channel = "\(.*\)"/\1/p' rust-toolchain.toml)
grep -q "^ARG RUST_IMAGE=rust:$rust-" deploy/Dockerfile ||
  fail "rust-toolchain.toml names Rust $rust; give RUST_IMAGE in deploy/Dockerfile the same version"

[ -z "${RUST_IMAGE:-}" ] || build+=(--build-arg "RUST_IMAGE=$RUST_IMAGE")
[ -z "${PROFILE:-}" ] || build+=(--build-arg "PROFILE=$PROFILE")
for program in bindproxy bindproxy-operator; do
  "${build[@]}" --file deploy/Dockerfile --target "$program" --tag "localhost/$program:dev" \
    --tag "localhost/$program:$(deploy/project.sh version)" .
done

# run PROGRAM ARGUMENT...   runs the entry point of the program's image, as the image's user
run() (
  image=localhost/$1:dev
  [ "$builder" = buildah ] || exec docker run --rm "$image" "${@:2}"
  entry_point=$(buildah inspect --type image --format '{{index .OCIv1.Config.Entrypoint 0}}' "$image")
  container=$(buildah from --pull-never "$image")
  trap 'buildah rm "$container" >/dev/null' EXIT
  buildah run "$container" -- "$entry_point" "${@:2}"
)

# In a chroot the demo shares this machine's network, where its usual ports may be taken.
run bindproxy demo --once --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0
run bindproxy-operator --version
