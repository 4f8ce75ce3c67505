# Every command of the project. The CI runs the same targets (.ci/run); nothing else is needed to build, test or measure.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory
export PATH := $(HOME)/.cargo/bin:$(PATH):/usr/local/go/bin:$(HOME)/go/bin

TIMED = .ci/timed target/ci/$@.phases
# First in a recipe of several steps: the times are told at its end, also when a step fails.
TELL_TIMES = trap '.ci/timed --report target/ci/$@.phases' EXIT; rm -f target/ci/$@.phases; mkdir -p target/ci

# The one way to build without optimisation. With the whole workspace, and a test among the targets, the libraries have
# the features that they have in `make test`, and are not built again. A suite builds the programs that it starts.
BUILD = cargo build --locked --workspace --test directory
# The long runs keep the processor busy, so they use one thread per core instead of the number in .cargo/config.toml.
LONG_TEST = env RUST_TEST_THREADS=$${RUST_TEST_THREADS:-$$(nproc)} cargo test --locked
SUITE = $(LONG_TEST) --workspace --features slow --test

ALL_PACKAGES = tests/packages.txt tests/packages-slow.txt

.PHONY: help demo check check-sources check-build advisories test test-slow test-charts test-package check-macos release-check simulation exhaustive mutants differential stories sick ordinary outage sick-table large-site directories guides docs generate e2e e2e-full cluster-up cluster-down images \
  dockerfile bench fuzz dist packages publish rehearse verify-release clean

help: ## show this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

demo: ## show an old password and a brute-force attack with and without the proxy, then serve the status page (ONCE=1 exits after the scenarios)
	@.ci/need cargo cc
	@$(BUILD) --bin bindproxy
	@exec target/debug/bindproxy demo $(if $(ONCE),--once)

check: check-sources check-build ## check formatting, Rust and shell lints, documentation, and the dependency policy

check-sources: ## run the parts of `make check` that do not build the product
	@$(TELL_TIMES); \
	.ci/need cargo cc; \
	$(TIMED) "lock file is current" cargo fetch --locked; \
	$(TIMED) "cargo fmt" cargo fmt --all --check; \
	$(TIMED) "cargo fmt of the fuzz targets" cargo fmt --manifest-path proxy/fuzz/Cargo.toml --check; \
	$(TIMED) "install shellcheck" .ci/packages <(echo shellcheck); \
	$(TIMED) "shellcheck" .ci/shellcheck; \
	$(TIMED) "links of the manual" cargo run --locked --quiet --package bindproxy-book -- check; \
	$(TIMED) "layers of crates" .ci/layers; \
	$(TIMED) "kinds of directories" .ci/kinds; \
	$(TIMED) "slow tests are marked" .ci/slow-tests; \
	$(TIMED) "install cargo-deny" .ci/need cargo-deny; \
	$(TIMED) "cargo deny" .ci/deny

check-build: ## run the parts of `make check` that require a build, such as clippy and rustdoc
	@$(TELL_TIMES); \
	.ci/need cargo cc; \
	$(TIMED) "cargo clippy" cargo clippy --locked --workspace --all-targets --all-features --keep-going -- -D warnings; \
	RUSTDOCFLAGS="-D warnings" $(TIMED) "cargo doc" cargo doc --locked --workspace --all-features --no-deps

# `make check` goes on if it cannot fetch RustSec's database. This fails then.
advisories: ## check both lock files against the current RustSec advisories (requires network access)
	@.ci/need cargo cc cargo-deny
	@cargo deny --locked --all-features check advisories
	@cargo deny --locked --all-features --manifest-path proxy/fuzz/Cargo.toml check advisories

test: ## run the quick tests, installing a real OpenLDAP server if needed (ARGS passes arguments to `cargo test` instead)
	@$(TELL_TIMES); \
	.ci/need cargo cc; \
	$(TIMED) "Debian packages" .ci/packages $(if $(ARGS),<(.ci/test --packages $(ARGS)),tests/packages.txt); \
	$(TIMED) "build programs and tests" .ci/test $(if $(ARGS),--build $(ARGS),quick --build); \
	$(TIMED) "run tests" .ci/test $(or $(ARGS),quick)

test-slow: ## run all other tests that do not need Kubernetes: 389 DS, Samba, real clients, networks, the previous release (requires root)
	@$(TELL_TIMES); \
	.ci/need cargo cc; \
	$(TIMED) "Debian packages" .ci/packages $(ALL_PACKAGES); \
	$(TIMED) "build programs and tests" .ci/test slow --build; \
	$(TIMED) "build the previous release" tests/build-release.sh; \
	$(TIMED) "run tests" .ci/test slow

test-charts: ## run the Helm chart tests that do not need a cluster (requires Go 1.21 or micromamba)
	@.ci/need cargo cc
	@tests/cluster/build.sh helm helm3
	@BINDPROXY_E2E_LACKS="cluster injection" cargo test --locked --workspace --features kubernetes --test charts -- $(ARGS)

test-package: ## test the Debian package under systemd, including an upgrade from the previous release and a rollback (BINARIES; requires root)
	@.ci/need cargo cc cargo-deb
	@.ci/packages tests/package/packages.txt
	@tests/package/run.sh

check-macos: ## check that the program, and thus the demo, compiles for macOS (installs Rust's standard library for it)
	@.ci/need cargo cc
	@.ci/check-macos

CHECKS ?= check-macos e2e-full simulation exhaustive directories guides test-package
release-check: ## run all checks that are too long for CI, continuing after failures, and print a summary (CHECKS="simulation guides" selects checks; takes hours; requires root)
	@$(TELL_TIMES); \
	status=0; \
	for check in $(CHECKS); do \
	  $(TIMED) "make $$check" $(MAKE) $$check </dev/null || status=1; \
	done; \
	printf '\nThe results at %s:' "$$(git describe --always --dirty --exclude='*')"; \
	exit $$status

# The tests run the same seeds every time, so that they fail for a change and not for luck. These are others on every day.
simulation: ## run the simulations with seeds based on today's date (SEEDS=100000 sets the count, FROM=20270115000000 the first seed)
	@.ci/need cargo cc
	@BINDPROXY_SIMULATION_SEEDS=$(or $(SEEDS),100000) BINDPROXY_SIMULATION_FIRST=$(or $(FROM),$(shell date +%Y%m%d)000000) \
	  $(LONG_TEST) --release --package bindproxy-tests --features slow --test simulation promises_hold -- --nocapture
	@BINDPROXY_SIMULATION_SEEDS=$(or $(SEEDS),20000) BINDPROXY_SIMULATION_FIRST=$(or $(FROM),$(shell date +%Y%m%d)000000) \
	  BINDPROXY_SIMULATION_EXTRA_EVENTS=2 $(LONG_TEST) --release --package bindproxy --lib server::simulation -- --nocapture
	@$(if $(FROM),,$(LONG_TEST) --release --package bindproxy-tests --features slow --test simulation slow::injected_faults_ -- --ignored)

exhaustive: ## verify the soft lockout guarantees for every ordering of steps, every directory type, and thresholds from 2 to 5
	@.ci/need cargo cc
	@BINDPROXY_EXHAUSTIVE_LARGE=1 $(LONG_TEST) --release --package bindproxy-core --lib exhaustive -- --nocapture --include-ignored

mutants: ## mutate each decision rule, and fail if no test detects it (ITERATE=1 retries only the missed mutants)
	@.ci/need cargo cc cargo-mutants
	@tests/mutants.sh

DIRECTORY ?= openldap directory_server_389 samba active_directory
# Without SEED it begins somewhere new each time; with SEED alone it replays that one script.
differential: ## verify that unusual but valid LDAP requests get the same responses with and without the proxy (STEPS=20000 or MINUTES=20, SEED=7 DIRECTORY=samba SHARING=low)
	@$(TELL_TIMES); \
	.ci/need cargo cc; \
	$(TIMED) "Debian packages" .ci/packages $(ALL_PACKAGES); \
	export BINDPROXY_DIFFERENTIAL_SEED=$(or $(SEED),$$RANDOM$$RANDOM); \
	$(if $(STEPS)$(SEED),,export BINDPROXY_DIFFERENTIAL_STEPS=20000;) $(if $(STEPS),export BINDPROXY_DIFFERENTIAL_STEPS=$(STEPS);) \
	export BINDPROXY_DIFFERENTIAL_MINUTES=$(MINUTES) BINDPROXY_DIFFERENTIAL_SHARING=$(SHARING); \
	status=0; \
	for directory in $(DIRECTORY); do \
	  $(TIMED) "$$directory" $(SUITE) $$directory differential -- --nocapture || status=1; \
	done; \
	exit $$status

# Without SEED it begins somewhere new each time; with SEED alone it replays that one story.
# With more than two tests per core, so many logins are slow that the oracles judge too few.
# The help desk's stories at Samba run afterwards. Beside the others, Samba is too slow even to accept their connections.
stories: ## verify the account guarantees and the help desk's answers in random scenarios with five directories (MINUTES=5, SEED=7 DIRECTORY=free_ipa)
	@$(TELL_TIMES); \
	.ci/need cargo cc; \
	$(TIMED) "Debian packages" .ci/packages $(ALL_PACKAGES); \
	$(if $(findstring opendj,$(DIRECTORY)),.ci/packages tests/directories/packages.txt; tests/directories/install.sh opendj;) \
	export BINDPROXY_STORIES_SEED=$(or $(SEED),$$((RANDOM << 15 | RANDOM))) BINDPROXY_STORIES_MINUTES=$(or $(MINUTES),$(if $(SEED),,5)); \
	stories() { $(TIMED) "$$1" $(SUITE) stories -- --nocapture --test-threads $$((2 * $$(nproc))) "$${@:2}" || status=1; }; \
	status=0; \
	if [ "$(origin DIRECTORY)" = file ]; then \
	  stories "stories" seeded:: --skip seeded::help_desk_at_samba; \
	  stories "help desk at Samba" seeded::help_desk_at_samba; \
	else \
	  stories "stories" --include-ignored $(addprefix seeded::,$(DIRECTORY)); \
	fi; \
	exit $$status

sick: ## verify that all clients recover when one of two or three real servers fails (MINUTES=5, SEED=7 DIRECTORY=openldap)
	@.ci/need cargo cc
	@.ci/packages $(ALL_PACKAGES)
	@BINDPROXY_SICK_SEED=$(or $(SEED),$$((RANDOM << 15 | RANDOM))) BINDPROXY_SICK_MINUTES=$(or $(MINUTES),$(if $(SEED),,5)) \
	  $(SUITE) degraded -- --nocapture \
	  $(if $(filter file,$(origin DIRECTORY)),seeded::,$(addprefix seeded::,$(DIRECTORY)))

ordinary: ## pause and restart real servers, and verify that the proxy causes no additional failures (MINUTES=5, SEED=7)
	@.ci/need cargo cc
	@.ci/packages $(ALL_PACKAGES)
	@BINDPROXY_SICK_SEED=$(or $(SEED),$$((RANDOM << 15 | RANDOM))) BINDPROXY_SICK_MINUTES=$(or $(MINUTES),$(if $(SEED),,5)) \
	  $(SUITE) degraded -- --nocapture ordinary::

outage: ## measure sockets, memory, and recovery time with 1,000 clients while all servers are unresponsive for two minutes
	@.ci/need cargo cc
	@.ci/packages $(ALL_PACKAGES)
	@$(SUITE) degraded -- --nocapture --ignored outage::

sick-table: ## measure how server failures and routine restarts affect clients, compared with HAProxy and, for real programs, with direct connections (requires root)
	@.ci/need cargo cc
	@.ci/packages $(ALL_PACKAGES)
	@$(SUITE) clients -- --nocapture --ignored beside_their_twins
	@$(SUITE) degraded -- --nocapture --test-threads 1 --ignored beside_haproxy

# Only the proxy is optimised.
# grep drops what the harness prints while a proxy is starting.
large-site: ## verify the help desk's answers and measure resource usage with 100,000 accounts, three members, and 10,000 phones with old passwords (ACCOUNTS=5000; KEEP=1 leaves it running)
	@.ci/need cargo cc
	@.ci/packages tests/packages.txt
	@$(if $(BINDPROXY_BIN),,cargo build --locked --release --package bindproxy --bins)
	@BINDPROXY_BIN=$(abspath $(or $(BINDPROXY_BIN),target/release/bindproxy)) \
	  BINDPROXY_LARGE_SITE_ACCOUNTS=$(ACCOUNTS) BINDPROXY_LARGE_SITE_KEEP=$(KEEP) \
	  $(SUITE) large_site -- --nocapture --test-threads 1 --ignored $(ARGS) | \
	  grep --line-buffered -v '^no HTTP answer.*Connection refused'

SERVERS ?= opendj apacheds glauth
directories: ## test an old password and 2,000 logins with real OpenDJ, ApacheDS, and GLAuth servers, and all protections with OpenDJ (MINUTES=10, SERVERS=glauth)
	@.ci/need cargo cc
	@.ci/packages tests/directories/packages.txt
	@tests/directories/install.sh $(SERVERS)
	@BINDPROXY_DIRECTORIES_MINUTES=$(MINUTES) \
	  $(SUITE) other_directories -- --nocapture --test-threads 1 --ignored $(addsuffix ::,$(SERVERS))

guides: ## run the commands in the production guides for hosts against real Samba, slapd, Apache, and Dovecot servers (GUIDES=openldap; requires root)
	@$(if $(BINDPROXY_BIN),,.ci/need cargo cc)
	@.ci/packages tests/guides/packages.txt
	@$(if $(BINDPROXY_BIN),,$(BUILD) --bin bindproxy)
	@tests/guides/run.sh $(GUIDES)

docs: ## build the manual as a book in target/book (SERVE=1 serves it at http://localhost:3000)
	@.ci/need cargo cc
	@deploy/book/build.sh $(if $(SERVE),serve,build)

# By way of target/, so that a fault leaves the committed files as they are.
generate: ## regenerate the schema, the charts' CRD and defaults, the failover plans, docs/configuration.md, and docs/reference.md
	@.ci/need cargo cc
	@$(BUILD) --bin bindproxy --bin bindproxy-operator
	@mkdir -p target/generate
	@target/debug/bindproxy schema > target/generate/bindproxy.schema.json
	@target/debug/bindproxy schema --reference > target/generate/configuration.md
	@target/debug/bindproxy-operator crd > target/generate/bindproxies.yaml
	@target/debug/bindproxy-operator crd --reference > target/generate/reference.md
	@for chart in bindproxy-crds bindproxy-operator; do cp target/generate/bindproxies.yaml charts/$$chart/manifests/; done
	@sed -E '/^ *(#|$$)/d' charts/bindproxy-operator/values.yaml > charts/bindproxy-operator/files/defaults.yaml
	@cp target/generate/bindproxy.schema.json deploy/
	@cp target/generate/{configuration,reference}.md docs/
	@BINDPROXY_WRITE_PLANS=$$PWD/proxy/core/src/failover/plans.txt cargo test --locked --package bindproxy-core --lib failover::tests::table

# Whoever has a cluster gives its KUBECONFIG and needs nothing of Kubernetes built but the command line tools.
e2e: ## run the Kubernetes tests on the cluster in KUBECONFIG, or start a local cluster (KEEP=1 leaves it running; KUBERNETES=1.33.4; ARGS)
	@rm -f target/ci/$@.phases; mkdir -p target/ci; \
	down=; \
	trap '[ -z "$$down" ] || $(TIMED) "cluster down" tests/cluster/down.sh; .ci/timed --report target/ci/$@.phases' EXIT; \
	.ci/need cargo cc; \
	$(TIMED) "Debian packages" .ci/packages $(ALL_PACKAGES) tests/cluster/packages.txt; \
	$(TIMED) "build tools" tests/cluster/build.sh $${KUBECONFIG:+kubectl helm helm3 definitions}; \
	$(TIMED) "images" deploy/images.sh; \
	if [ -z "$${KUBECONFIG:-}" ] && [ -e .git ]; then \
	  $(TIMED) "previous release" tests/build-release.sh; \
	  $(TIMED) "previous operator" tests/build-release.sh --operator; \
	fi; \
	$(TIMED) "build the programs and the tests" \
	  $(BUILD) --features kubernetes --bin bindproxy --bin kubectl-bindproxy --test charts --test kubernetes; \
	if [ -z "$${KUBECONFIG:-}" ]; then \
	  tests/cluster/up.sh --is-up || down=$(if $(KEEP),,yes); \
	  $(TIMED) "cluster up" tests/cluster/up.sh --nodes 2; \
	fi; \
	$(TIMED) "run tests" .ci/e2e $(ARGS)

# What lasts minutes by its nature (outages, the soak) is cut short in `make e2e` and runs in full length here.
e2e-full: ## run `make e2e` with the long scenarios at full length (takes an hour or more)
	@BINDPROXY_E2E_FULL=1 $(MAKE) e2e

cluster-up: ## start a local Kubernetes cluster for development (NODES=2; requires root)
	@tests/cluster/up.sh --nodes $(or $(NODES),2)

cluster-down: ## stop the local cluster and remove everything that it created
	@tests/cluster/down.sh

images: ## build both images as OCI archives in target/images, without a container daemon (IMAGE_REGISTRY, IMAGE_TAG, BINARIES)
	@.ci/need cargo $(if $(BINARIES),,cc); deploy/images.sh

dockerfile: ## build both images from deploy/Dockerfile, and run the demo from the result (BUILDER=buildah, RUST_IMAGE, PROFILE=release)
	@deploy/from-dockerfile.sh

bench: ## run all benchmarks against comparable software, print a table, and write target/bench/results.json (ROUNDS=5 SECS=2 ONLY=cached)
	@.ci/need cargo cc
	@.ci/packages tests/bench/packages.txt
	@cargo build --locked --release --package bindproxy --package bindproxy-bench --bins
	@target/release/bench $(if $(ROUNDS),--rounds $(ROUNDS)) $(if $(SECS),--secs $(SECS)) $(if $(ONLY),--only $(ONLY)) $(ARGS)

FUZZ_SECONDS ?= 60
FUZZ_TARGETS ?= $(notdir $(basename $(wildcard proxy/fuzz/fuzz_targets/*.rs)))
# New inputs go to target/fuzz; the committed corpus only grows by hand.
# RUSTC_BOOTSTRAP enables the sanitizer in the pinned compiler, because an installed nightly may be too old.
fuzz: ## run each fuzz target for FUZZ_SECONDS=60 seconds (FUZZ_TARGETS="frame bind_request" selects targets)
	@test -n "$(FUZZ_TARGETS)" || { echo "no fuzz target in proxy/fuzz/fuzz_targets" >&2; exit 1; }
	@$(TELL_TIMES); \
	.ci/need cargo cc cargo-fuzz; \
	for target in $(FUZZ_TARGETS); do \
	  mkdir -p target/fuzz/$$target proxy/fuzz/corpus/$$target; \
	  RUSTC_BOOTSTRAP=1 $(TIMED) "$$target" cargo fuzz run --fuzz-dir proxy/fuzz $$target target/fuzz/$$target proxy/fuzz/corpus/$$target \
	    -- -max_total_time=$(FUZZ_SECONDS) -print_final_stats=1; \
	done

dist: ## build a static binary with shell completions, man page, systemd unit, and examples in target/dist
	@.ci/need cargo cc
	@deploy/dist.sh

packages: ## build the release files for this architecture in target/packages (BINARIES)
	@.ci/need cargo cc cargo-deb
	@deploy/packages.sh

publish: ## upload the images and charts, sign the release, and verify the signatures (release workflow only; see CONTRIBUTING.md)
	@.ci/need go oras cosign
	@deploy/publish.sh
	@deploy/sign.sh
	@deploy/check-published.sh

rehearse: ## test `make publish` with a local registry and a temporary key (run `make packages` first)
	@.ci/need go oras cosign
	@deploy/rehearse.sh

verify-release: ## rebuild the release for the current tag, and compare it with the published checksums (CHECKSUMS)
	@.ci/need cargo cc cargo-deb
	@deploy/verify-release.sh

clean: ## remove all build output
	@cargo clean
	@rm -rf proxy/fuzz/target
