name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"
  # Runs the nightly jobs now.
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  # With the event in the name, a push to main does not cancel the nightly jobs, which take hours.
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

env:
  CARGO_TERM_COLOR: always
  CARGO_INCREMENTAL: 0
  # In a container, the checkout belongs to another user, and git refuses to read it without this setting.
  GIT_CONFIG_COUNT: 1
  GIT_CONFIG_KEY_0: safe.directory
  GIT_CONFIG_VALUE_0: "*"

defaults:
  run:
    shell: bash

# The names of the jobs are the names of the Makefile's targets: what fails here fails the same way at a desk.
jobs:
  check:
    if: &each-change github.event_name == 'push' || github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    container: debian:12
    timeout-minutes: 30
    steps:
      - &packages
        name: Packages that the checkout and Rust need
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates curl gcc git libc6-dev make
      - &checkout
        uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The tests read the earlier releases, and build the previous one.
          fetch-depth: 0
      - &rust
        name: Rust, in the version of rust-toolchain.toml
        run: |
          curl --proto '=https' --tlsv1.2 -sSf https://sh.rustup.rs | sh -s -- -y --profile minimal --default-toolchain none
          echo "$HOME/.cargo/bin" >> "$GITHUB_PATH"
      - &cache
        uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: |
            ~/.cargo/registry
            ~/.cargo/bin/cargo-deb
            ~/.cargo/bin/cargo-deny
          key: cargo-${{ github.job }}-${{ hashFiles('Cargo.lock', 'rust-toolchain.toml') }}
      - run: make check

  test:
    if: *each-change
    runs-on: ubuntu-latest
    container: &real-servers
      image: debian:12
      # Samba keeps NT ACLs in security.* attributes (SYS_ADMIN); the suite of the cluster makes network namespaces,
      # which `ip netns` mounts (NET_ADMIN, and no AppArmor profile that forbids mounting).
      options: --cap-add SYS_ADMIN --cap-add NET_ADMIN --security-opt apparmor=unconfined --ulimit nofile=20000:20000
    # Without its caches, it builds every library and the previous release.
    timeout-minutes: 120
    steps:
      - *packages
      - *checkout
      - *rust
      - *cache
      - name: The programs of the previous release
        uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.cache/bindproxy/releases
          key: releases-${{ hashFiles('tests/releases', 'tests/build-release.sh') }}
          restore-keys: releases-
      - name: The compiled libraries
        uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.cache/bindproxy/libraries
          key: libraries-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'rust-toolchain.toml') }}
      - run: .ci/libraries restore
      - run: ulimit -Sn 1024 && make test
      - run: make test-slow
      - run: make demo ONCE=1
      - run: .ci/libraries keep

  test-charts:
    if: *each-change
    runs-on: ubuntu-latest
    container: debian:12
    timeout-minutes: 60
    steps:
      - *packages
      - *checkout
      - *rust
      - *cache
      - &go
        uses: actions/setup-go@d35c59abb061a4a6fb18e82ac0862c26744d6ab5 # v5.5.0
        with:
          go-version-file: tests/cluster/modules/kubernetes/go.mod
          cache: false
      - name: Both Helms
        uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.cache/bindproxy/tools
          key: helm-${{ hashFiles('tests/cluster/modules/helm*/go.sum', 'tests/cluster/build.sh') }}
      - run: make test-charts

  # Linux is the platform, but the first command of the README must work on a Mac too.
  demo:
    name: demo on macOS
    if: *each-change
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - *checkout
      - *rust
      - run: make demo ONCE=1
        env:
          RUSTFLAGS: -D warnings

  packages:
    if: *each-change
    runs-on: ubuntu-latest
    container: debian:12
    timeout-minutes: 45
    steps:
      - *packages
      - *checkout
      - *rust
      - *cache
      - run: make packages
      - name: The Debian package installs a program that runs
        run: apt-get install -y --no-install-recommends ./target/packages/*.deb && bindproxy --version

  e2e:
    if: &nightly github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    container:
      image: debian:12
      # The nodes of the cluster need network namespaces, cgroups and mounts of their own, and an init that reaps what
      # they leave behind.
      options: --privileged --cgroupns host --init --ulimit nofile=20000:20000
      volumes:
        # The file systems of pods cannot lie on the container's own, which is an overlay too.
        - /e2e
        - /lib/modules:/lib/modules:ro
    env:
      # Below the volume, because the cluster removes this folder when it ends.
      BINDPROXY_CLUSTER_DIR: /e2e/cluster
    # It builds Kubernetes and the previous release without a cache.
    timeout-minutes: 240
    steps:
      - *packages
      - name: Kernel modules of the cluster, from the runner's own files
        run: apt-get install -y --no-install-recommends kmod && modprobe --all br_netfilter overlay
      - *checkout
      - *rust
      - *go
      - run: make e2e-full IMAGE_LIMIT_MB=30

  guides:
    if: *nightly
    runs-on: ubuntu-latest
    container:
      image: debian:12
      # Each host of a guide has a network namespace and mounts of its own, and Samba keeps NT ACLs in security.* attributes.
      options: --privileged --init --ulimit nofile=20000:20000
    timeout-minutes: 90
    steps:
      - *packages
      - *checkout
      - *rust
      - run: make guides

  large-site:
    if: *nightly
    runs-on: ubuntu-latest
    container: *real-servers
    timeout-minutes: 90
    steps:
      - *packages
      - *checkout
      - *rust
      - run: make large-site

  # Without a container, because it uses the runner's Docker.
  dockerfile:
    if: *nightly
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - *checkout
      - run: make dockerfile

  # An advisory can appear while nothing changes here.
  advisories:
    if: *nightly
    runs-on: ubuntu-latest
    container: debian:12
    timeout-minutes: 30
    steps:
      - *packages
      - *checkout
      - *rust
      - *cache
      - run: make advisories

  fuzz:
    if: *nightly
    runs-on: ubuntu-latest
    container: debian:12
    # 15 minutes for each of 17 targets, and their builds.
    timeout-minutes: 340
    steps:
      - *packages
      - *checkout
      - *rust
      - run: make fuzz FUZZ_SECONDS=900

  simulation:
    if: *nightly
    runs-on: ubuntu-latest
    container: debian:12
    timeout-minutes: 180
    steps:
      - *packages
      - *checkout
      - *rust
      # The first line of each test says which seeds; a violation says how to replay the one that led to it.
      - run: make simulation SEEDS=200000

  exhaustive:
    if: *nightly
    runs-on: ubuntu-latest
    container: debian:12
    timeout-minutes: 350
    steps:
      - *packages
      - *checkout
      - *rust
      - run: make exhaustive

  mutants:
    if: *nightly
    strategy:
      fail-fast: false
      matrix:
        shard: [0, 1, 2, 3, 4, 5, 6, 7]
    runs-on: ubuntu-latest
    container: debian:12
    timeout-minutes: 350
    steps:
      - *packages
      - *checkout
      - *rust
      # `make mutants` makes two passes, and the second retries what the first has missed. `cargo mutants --shard` would
      # divide those few again, and most of them would never be retried. So the mutants of the other jobs are listed as
      # caught instead, which both passes respect.
      - name: Leave the mutants of the other jobs out
        env:
          SHARD: ${{ matrix.shard }}
          SHARDS: ${{ strategy.job-total }}
        run: |
          .ci/need cargo-mutants
          mkdir -p target/mutants.out
          cargo mutants --package bindproxy-core --list --colors never |
            awk -v shard="$SHARD" -v shards="$SHARDS" 'NR % shards != shard' > target/mutants.out/previously_caught.txt
      - run: make mutants ITERATE=1
      - if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: mutants-${{ matrix.shard }}
          path: target/mutants.out

  # Each of these begins at a random seed, and a failure prints the command that replays it. They have a machine each,
  # because they judge how long clients wait.
  seeds:
    name: ${{ matrix.target }}
    if: *nightly
    strategy:
      fail-fast: false
      matrix:
        target: [stories, sick, ordinary]
    runs-on: ubuntu-latest
    container: *real-servers
    timeout-minutes: 120
    steps:
      - *packages
      - *checkout
      - *rust
      - run: make ${{ matrix.target }} MINUTES=30

  directories:
    if: *nightly
    runs-on: ubuntu-latest
    container: *real-servers
    timeout-minutes: 150
    steps:
      - *packages
      - *checkout
      - *rust
      - run: make directories SERVERS=opendj
      - run: make stories DIRECTORY="opendj help_desk_at_opendj" MINUTES=20
