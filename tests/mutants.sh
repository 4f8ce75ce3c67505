#!/usr/bin/env bash
# Changes the rules of the decision and of failover, one operator or return value at a time, and fails if the core's tests miss a change.
# The tests of single rules go first, because they take a second; only what they miss meets the exhaustive check.
# The results are in target/mutants.out. With ITERATE=1, what an earlier run has caught is not tried again.
set -euo pipefail
cd "$(dirname "$0")/.."

export CARGO_PROFILE_DEV_DEBUG=0 CARGO_PROFILE_TEST_DEBUG=0
export RUST_TEST_THREADS=${RUST_TEST_THREADS:-$(nproc)}
mutants=(cargo mutants --package bindproxy-core --cargo-arg=--lib --output target --jobs "$(nproc)" --minimum-test-timeout 60)

mkdir -p target
missed=0
"${mutants[@]}" ${ITERATE:+--iterate} -- -- decision:: failover:: store::record:: --skip exhaustive || missed=$?
# 2 and 3 are mutants that were missed, and those that hang.
case $missed in 0) exit ;; 2 | 3) ;; *) exit "$missed" ;; esac
"${mutants[@]}" --iterate -- -- decision:: failover:: store::record:: --include-ignored || [ ! -s target/mutants.out/missed.txt ]
