#!/usr/bin/env bash
# Creates the files that cluster members need: a certificate authority (CA), a member certificate, and the hashing key
# for the cache.
#
#   certificates.sh [FOLDER]              creates missing files in FOLDER (default: the script's); keeps existing ones
#   certificates.sh --rotate-ca [FOLDER]  creates a second CA for rotation; see below
#
#   CLUSTER=mail/corp    cluster.name, which the certificates contain as the URI bindproxy://mail/corp
#   MEMBERS="node-0 …"   creates a certificate and key for each name (default: member, shared by all members)
#   DAYS=365             the validity period of member certificates (default: they do not expire)
#
# Members do not verify host names or addresses, so they can share one certificate. Each needs ca.crt, member.crt,
# member.key, and hash.key. The keys are readable only by their owner; grant the proxy's group read access to them.
#
# To renew a certificate, put authority/ in an empty folder, run this script on that folder with the same CLUSTER, and
# copy only member.crt and member.key to every member.
#
# To rotate the CA without a restart, follow these steps. After each step, wait until every member has logged
# `configuration reloaded`:
#   1. `certificates.sh --rotate-ca` adds a new CA to ca.crt. Copy ca.crt to every member.
#   2. `rm member.crt && certificates.sh` creates a certificate from the new CA. Copy it to every member.
#   3. `cp authority/ca.crt ca.crt` removes the old CA. Copy ca.crt to every member.
set -euo pipefail
umask 077

rotate=no
if [ "${1:-}" = --rotate-ca ]; then
    rotate=yes
    shift
fi
case "${1:-}" in
-*)
    echo "usage: certificates.sh [--rotate-ca] [FOLDER]" >&2
    exit 2
    ;;
esac
folder="${1:-$(dirname "$0")}"
mkdir -p "$folder"
cd "$folder"
cluster="${CLUSTER:-mail/corp}"
members="${MEMBERS:-member}"
# Until the last days of the year 9999.
forever=$(((253402000000 - $(date +%s)) / 86400))
days="${DAYS:-$forever}"
case "$cluster" in
"" | *[![:graph:]]* | *,* | *\\* | *\$* | *\"* | *\;* | *\#*)
    echo "certificates.sh: \"$cluster\" cannot be written into a certificate with openssl" >&2
    exit 2
    ;;
esac

work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT

# CA keys stay in authority/. Members need only ca.crt.
new_authority() {
    # Use a separate OpenSSL configuration, because the system default adds other extensions.
    cat >"$work/authority.cnf" <<'CONFIGURATION'
[req]
distinguished_name = subject
x509_extensions = extensions
[subject]
[extensions]
basicConstraints = critical, CA:TRUE
keyUsage = critical, keyCertSign, cRLSign
subjectKeyIdentifier = hash
CONFIGURATION
    openssl req -x509 -config "$work/authority.cnf" -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
        -keyout "$work/ca.key" -out "$work/ca.crt" -days "$forever" \
        -subj "/CN=bindproxy cluster $(date -u +%Y-%m-%dT%H:%M:%SZ)" 2>"$work/log" ||
        { cat "$work/log" >&2 && exit 1; }
    mkdir -p authority
    mv "$work/ca.key" authority/ca.key
    mv "$work/ca.crt" authority/ca.crt
}

if [ ! -e authority/ca.key ]; then
    if [ -e ca.crt ]; then
        echo "certificates.sh: there is ca.crt, but not the key of its authority (authority/ca.key)" >&2
        exit 1
    fi
    new_authority
    install -m 0644 authority/ca.crt ca.crt
    echo "made ca.crt (its key: authority/ca.key; keep that off the members)"
elif [ "$rotate" = yes ]; then
    if [ "$(grep -c 'BEGIN CERTIFICATE' ca.crt)" -gt 1 ]; then
        # A third CA would replace the first one, which may still be in use.
        echo "certificates.sh: ca.crt holds two generations already; finish that rotation first (steps 2 and 3)" >&2
        exit 1
    fi
    cp authority/ca.crt "$work/before.crt"
    new_authority
    cat authority/ca.crt "$work/before.crt" >"$work/both.crt"
    chmod 0644 "$work/both.crt"
    mv "$work/both.crt" ca.crt
    echo "ca.crt holds two generations now; certificates of members are still those of the old one"
fi

printf '[req]\ndistinguished_name = subject\n[subject]\n' >"$work/request.cnf"
for member in $members; do
    [ ! -e "$member.crt" ] || [ ! -e "$member.key" ] || continue
    openssl req -new -config "$work/request.cnf" -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$work/key" -out "$work/request" \
        -subj "/CN=$member" 2>"$work/log" || { cat "$work/log" >&2 && exit 1; }
    cat >"$work/extensions" <<EXTENSIONS
basicConstraints = critical, CA:FALSE
keyUsage = critical, digitalSignature
extendedKeyUsage = serverAuth, clientAuth
subjectAltName = URI:bindproxy://$cluster
EXTENSIONS
    openssl x509 -req -in "$work/request" -CA authority/ca.crt -CAkey authority/ca.key -days "$days" \
        -set_serial "0x$(openssl rand -hex 16 | sed 's/^./4/')" -extfile "$work/extensions" -out "$work/certificate" \
        2>"$work/log" || { cat "$work/log" >&2 && exit 1; }
    chmod 0644 "$work/certificate"
    mv "$work/key" "$member.key"
    mv "$work/certificate" "$member.crt"
    echo "made $member.crt and $member.key for bindproxy://$cluster"
done

if [ ! -e hash.key ]; then
    openssl rand -base64 32 >"$work/hash.key"
    mv "$work/hash.key" hash.key
    echo "made hash.key"
fi
