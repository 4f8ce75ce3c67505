# Builds the same images as `make images`, for machines with a container daemon:
#
#   docker build --file deploy/Dockerfile --target bindproxy --tag localhost/bindproxy:dev .
#   docker build --file deploy/Dockerfile --target bindproxy-operator --tag localhost/bindproxy-operator:dev .
#
# `make images` needs no daemon, and the tests use it.
FROM debian:12 AS build
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates curl gcc jq libc6-dev
# What https://sh.rustup.rs would fetch. The compiler itself is named by rust-toolchain.toml.
RUN curl --proto '=https' --tlsv1.2 -sSf -o /tmp/rustup-init \
      "https://static.rust-lang.org/rustup/dist/$(uname -m)-unknown-linux-gnu/rustup-init" \
    && chmod +x /tmp/rustup-init && /tmp/rustup-init -y --profile minimal --default-toolchain none
ENV PATH="/root/.cargo/bin:$PATH"
WORKDIR /source
COPY . .
RUN mkdir /out && folder=$(PROFILE=dist deploy/static.sh bindproxy bindproxy-operator | tail -n 1) \
    && cp "$folder/bindproxy" "$folder/bindproxy-operator" /out/ && strip --strip-all /out/*
RUN mkdir -p /root-fs/etc/ssl/certs \
    && cp /etc/ssl/certs/ca-certificates.crt /root-fs/etc/ssl/certs/ \
    && printf 'nonroot:x:65532:65532:nonroot:/:/nonexistent\n' >/root-fs/etc/passwd \
    && printf 'nonroot:x:65532:\n' >/root-fs/etc/group
RUN set -e; for program in bindproxy bindproxy-operator; do \
      mkdir "/licenses-$program"; \
      deploy/licenses.sh "$program" >/tmp/licenses; \
      cat /tmp/licenses /usr/share/doc/ca-certificates/copyright | gzip -9 >"/licenses-$program/THIRD-PARTY-LICENSES.txt.gz"; \
    done

FROM scratch AS bindproxy
COPY --from=build /root-fs /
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
