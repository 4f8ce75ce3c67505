# Builds the same images as `make images`, for machines with a container daemon:
#
#   docker build --file deploy/Dockerfile --target bindproxy --tag localhost/bindproxy:dev --tag "localhost/bindproxy:$(deploy/project.sh version)" .
#   docker build --file deploy/Dockerfile --target bindproxy-operator --tag localhost/bindproxy-operator:dev --tag "localhost/bindproxy-operator:$(deploy/project.sh version)" .
#
# `make dockerfile` does both, with Docker or buildah, and runs the demo from the result.

# The version is that of rust-toolchain.toml. Another image must be based on Debian too, for its licence files.
ARG RUST_IMAGE=rust:1.100.1-bookworm
FROM ${RUST_IMAGE} AS build
# For licenses.sh.
RUN apt-get update && apt-get install -y --no-install-recommends git jq
RUN mkdir -p /root-fs/etc/ssl/certs \
    && cp /etc/ssl/certs/ca-certificates.crt /root-fs/etc/ssl/certs/ \
    && printf 'nonroot:x:65532:65532:nonroot:/:/nonexistent\n' >/root-fs/etc/passwd \
    && printf 'nonroot:x:65532:\n' >/root-fs/etc/group
# For the state file and the audit events. A new volume gets the owner of the folder on which it is mounted.
RUN install -d -m 0755 /proxy-fs/var/lib /proxy-fs/var/log \
    && install -d -m 0700 /state/bindproxy \
    && install -d -m 0750 /logs/bindproxy
WORKDIR /source
COPY . .
RUN set -e; for program in bindproxy bindproxy-operator; do \
      mkdir "/licenses-$program"; \
      deploy/licenses.sh "$program" >/tmp/licenses; \
      cat /tmp/licenses /usr/share/doc/ca-certificates/copyright | gzip -9 >"/licenses-$program/THIRD-PARTY-LICENSES.txt.gz"; \
    done
# `release` builds faster, because it does not optimise at link time.
ARG PROFILE=dist
RUN mkdir /out && folder=$(deploy/static.sh bindproxy bindproxy-operator) \
    && cp "$folder/bindproxy" "$folder/bindproxy-operator" /out/ && strip --strip-all /out/*

FROM scratch AS bindproxy
COPY --from=build /root-fs /
COPY --from=build /proxy-fs /
COPY --from=build --chown=65532:65532 /state /var/lib
COPY --from=build --chown=65532:65532 /logs /var/log
COPY --from=build /licenses-bindproxy /
COPY --from=build /out/bindproxy /bindproxy
USER 65532:65532
ENTRYPOINT ["/bindproxy"]

FROM scratch AS bindproxy-operator
COPY --from=build /root-fs /
COPY --from=build /licenses-bindproxy-operator /
COPY --from=build /out/bindproxy-operator /bindproxy-operator
USER 65532:65532
ENTRYPOINT ["/bindproxy-operator"]
