#!/usr/bin/env bash
# Packs a folder into an OCI archive with one layer, without a container daemon. The result is reproducible.
#
#   image.sh REFERENCE ROOT ARCHIVE [ENTRYPOINT]
#
#   LABELS="title=x version=1"   labels, each as org.opencontainers.image.NAME (words without blanks)
#   SOURCE_DATE_EPOCH=0          the time of every file and of the image
#   COMPRESSION=9        from 1 (quick) to 9 (small)
#   SECOND_TAG=1.2.3             containerd, and so kind and k3d, load the image under this tag too
#   USER_FOLDERS="var/lib/x"     folders below ROOT that belong to the user of the process (words without blanks)
#
# The process runs as 65532:65532, and root owns the rest. Load the archive with `ctr images import`, `podman load`,
# `skopeo copy oci-archive:…` or `crane`.
set -euo pipefail

reference=$1 root=$2 archive=$3 entrypoint=${4:-}
epoch=${SOURCE_DATE_EPOCH:-0}

case "$(uname -m)" in
  x86_64) architecture=amd64 ;;
  aarch64) architecture=arm64 ;;
  *) echo "image.sh: no name for the architecture $(uname -m)" >&2 && exit 1 ;;
esac
[[ "$reference" =~ ^[a-z0-9./:_-]+/[a-z0-9._/-]+:[A-Za-z0-9_.-]+$ ]] ||
  { echo "image.sh: $reference is not REGISTRY/NAME:TAG" >&2 && exit 1; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/blobs/sha256"

reproducible=(--sort=name --mtime="@$epoch" --numeric-owner --format=ustar)
pack() {
  tar --create --directory "$1" "${reproducible[@]}" --owner=0 --group=0 "${@:2}"
}
digest() { sha256sum "$1" | cut -d' ' -f1; }
# Moves a file to the path for its hash, and prints the hash.
store() {
  local name
  name=$(digest "$1")
  mv "$1" "$work/blobs/sha256/$name"
  echo "$name"
}
size() { stat -c %s "$work/blobs/sha256/$1"; }
# A JSON array of "key":"value" pairs from KEY=VALUE words.
labels() {
  local label separator=""
  for label in ${LABELS:-}; do
    printf '%s"org.opencontainers.image.%s":"%s"' "$separator" "${label%%=*}" "${label#*=}"
    separator=,
  done
}

# One run of tar gives all files the same owner, so the user's folders are appended.
read -ra user_folders <<<"${USER_FOLDERS:-}"
pack "$root" "${user_folders[@]/#/--exclude=./}" . >"$work/layer.tar"
for folder in "${user_folders[@]}"; do
  tar --append --file "$work/layer.tar" --directory "$root" "${reproducible[@]}" --owner=65532 --group=65532 "./$folder"
done
unpacked=$(digest "$work/layer.tar")
gzip "-${COMPRESSION:-9}" --no-name "$work/layer.tar"
layer=$(store "$work/layer.tar.gz")

cat >"$work/config" <<JSON
{"created":"$(date --utc --date="@$epoch" +%Y-%m-%dT%H:%M:%SZ)","architecture":"$architecture","os":"linux","config":{"User":"65532:65532","Env":["PATH=/bin:/"],${entrypoint:+"\"Entrypoint\":[\"$entrypoint\"],"}"WorkingDir":"/","Labels":{$(labels)}},"rootfs":{"type":"layers","diff_ids":["sha256:$unpacked"]},"history":[{"created_by":"deploy/image.sh"}]}
JSON
config=$(store "$work/config")

cat >"$work/manifest" <<JSON
{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","config":{"mediaType":"application/vnd.oci.image.config.v1+json","digest":"sha256:$config","size":$(size "$config")},"layers":[{"mediaType":"application/vnd.oci.image.layer.v1.tar+gzip","digest":"sha256:$layer","size":$(size "$layer")}],"annotations":{$(labels)}}
JSON
manifest=$(store "$work/manifest")

echo '{"imageLayoutVersion":"1.0.0"}' >"$work/oci-layout"
cat >"$work/index.json" <<JSON
{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[{"mediaType":"application/vnd.oci.image.manifest.v1+json","digest":"sha256:$manifest","size":$(size "$manifest"),"platform":{"architecture":"$architecture","os":"linux"},"annotations":{"io.containerd.image.name":"$reference","org.opencontainers.image.ref.name":"${reference##*:}"}}]}
JSON

# With a second entry in index.json, `skopeo copy oci-archive:FILE` would refuse the archive. So both tags go into the
# manifest.json of Docker's format, which containerd reads only if there is no file oci-layout.
format=oci-layout
if [ -n "${SECOND_TAG:-}" ]; then
  format=manifest.json
  cat >"$work/manifest.json" <<JSON
[{"Config":"blobs/sha256/$config","RepoTags":["$reference","${reference%:*}:$SECOND_TAG"],"Layers":["blobs/sha256/$layer"]}]
JSON
fi

mkdir -p "$(dirname "$archive")"
pack "$work" blobs index.json "$format" >"$archive.new"
mv "$archive.new" "$archive"
echo "$archive: $reference sha256:$manifest"
