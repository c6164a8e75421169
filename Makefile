# Two commands are enough: `make demo` and `make test`. Both set themselves up on a fresh Debian with
# Rust. The rest is for people who work on Quorate.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# rustup's default place, for shells that have not read its profile.
export PATH := $(PATH):$(HOME)/.cargo/bin:$(CURDIR)/target/tools/bin

CARGO ?= cargo
PYTHON ?= python3
DEMO_ARGS ?= --model boost
DEMO_OUT := demo-out
TOOLS := target/tools
BUILT := $(or $(CARGO_TARGET_DIR),target)/debug
RELEASE := $(or $(CARGO_TARGET_DIR),target)/release
# `ARCH=aarch64` on the command line makes python, programs, deb, image and release build for Arm.
ARCH := $(shell uname -m)
FOREIGN := $(filter-out $(shell uname -m),$(ARCH))
CROSS := $(if $(FOREIGN),scripts/cross.sh $(ARCH))
PROGRAMS := $(or $(CARGO_TARGET_DIR),target)/$(if $(FOREIGN),$(ARCH)-unknown-linux-gnu/)release
QUORATE := $(if $(FOREIGN),qemu-$(ARCH) )$(PROGRAMS)/quorate
FUZZ_SECONDS ?= 60
PEERS_ARGS ?=
TFHE := --manifest-path tfhe/Cargo.toml --target-dir target --locked
BOUND := --manifest-path benches/bound/Cargo.toml --target-dir target --locked
OWN_SCHEME := --manifest-path lab/example/Cargo.toml --target-dir target --locked --config profile.dev.debug=false \
	--config profile.dev.debug-assertions=false --config 'profile.dev.lto="off"'

# The program without what takes minutes to compile and no demo needs. Most of the workspace resolves features, so that
# `make test` finds the libraries compiled. The Python crate would switch `workbooks` on, and the simulator the mutants.
LEAN := --workspace --exclude quorate-python --exclude quorate-simulation --no-default-features
STEP := scripts/step.sh
# Always the whole workspace, so that nothing is compiled twice: selecting a package with -p would resolve other features.
TEST := $(CARGO) test --workspace --locked --no-fail-fast
# nextest overlaps the test programs, and times each test. It gives each test a process, so unit tests and simulations,
# which share expensive keys, stay with cargo.
NEXTEST = $(CARGO) nextest run --workspace --locked --test-threads $(RUST_TEST_THREADS)
# The modules of tests that `make test` leaves out: those that need other programs, and the long sweeps.
FIRST_TIER := --skip external:: --skip long::
# Of the long tests, CI runs only those of released stores.
RELEASED_STORES := released::long:: released::history::long::
CORES := $(shell getconf _NPROCESSORS_ONLN)
# Tests that start services mostly wait.
export RUST_TEST_THREADS ?= $(shell echo $$((2 * $(CORES))))
# Incremental compilation pays only after an edit, and slows the first build.
export CARGO_INCREMENTAL ?= 0

.PHONY: help demo python test test-core test-all test-rest test-long test-python test-wheel checks checks-slow tfhe tfhe-example lint bench bench-peers recipes text-models soak drills chart upgrade mutant \
	fuzz docs programs deb image release times clean setup setup-lint setup-dev

help:
	@echo "make demo    five banks train boosted trees through key authorities and an aggregator"
	@echo "             (DEMO_ARGS='--model logistic --no-faults' sets the options)"
	@echo "make test    every protocol, command and stored format; needs no server"
	@echo "make test-core  only the schemes and state machines, for use while you edit them"
	@echo "make test-all   and the browser, PostgreSQL, proxies, long sweeps, lints, the Python package, tfhe"
	@echo "make python  the wheel of the package quorate-client; make test-wheel also tests it"
	@echo "make tfhe    the tests of quorate-tfhe; make tfhe-example runs its processes on 2,000 payments"
	@echo "make lint    layers, licences, format and lints"
	@echo "make bench   criterion benches, one measured sum per served scheme, vertical training"
	@echo "make bench-peers   the mean of long vectors beside Flower, SecAgg+, CKKS and Paillier"
	@echo "make recipes three banks unlearn, train and align language models; see client-sdk/python/recipes"
	@echo "make text-models DATA=FOLDER   three banks train text models and attack them"
	@echo "make soak    all tests in Rust with a new seed, the longest sweeps, and all that CI omits (SEED=N repeats a run)"
	@echo "make drills  loss, rollback, removal and wrong clocks, as an operator rehearses them"
	@echo "make chart   installs and upgrades of the chart against a real API server (micromamba)"
	@echo "make upgrade EARLIER=COMMIT   services and banks of an earlier version get this one while jobs run, and go back"
	@echo "make mutant CHECK=Floor   the attacks with one named check off: must fail"
	@echo "make fuzz    coverage-guided fuzzing of every decoder (nightly, cargo-fuzz)"
	@echo "make docs    the manual as a site with search; prints its first page"
	@echo "make deb     a Debian package with units for systemd; prints its path"
	@echo "make image   a container image, by buildah, podman or docker"
	@echo "make release programs, wheel, package, image and bill of materials, reproducibly, with checksums"
	@echo "             (ARCH=aarch64 builds for Arm)"
	@echo "make times   how long a newcomer and CI wait, from a fresh clone"
	@echo "make clean   remove build outputs and the demo's folder"

setup:
	@scripts/setup.sh

setup-lint:
	@scripts/setup.sh rustfmt clippy

setup-dev:
	@scripts/setup.sh venv tests

# The second opinion runs outside the binary and shares no code with it: a script trains pooled logistic regression on
# the same fold, and check_demo.py compares.
demo: setup
	@echo "Compiling the services: some minutes the first time, seconds after that."
	@echo "Then five banks train a model together, and a script checks it: half a minute."
	$(CARGO) build --locked $(LEAN) --bin quorate
	$(BUILT)/quorate demo --check $(DEMO_ARGS)
	$(PYTHON) scripts/check_demo.py --out $(DEMO_OUT)

lint: setup-lint
	$(CARGO) test --locked -p xtask --bin xtask
	$(CARGO) xtask names >/dev/null
	$(CARGO) xtask layers
	$(CARGO) xtask licences
	$(CARGO) xtask imports
	$(CARGO) xtask lab
	$(CARGO) fmt --all --check
# `cargo fmt` does not find the modules that the list of workloads declares.
	rustfmt --check protocols/src/workload/*.rs models/src/learn/*.rs
# `--all-targets` would omit the test programs that `make test` leaves out.
	$(CARGO) clippy --workspace --lib --bins --examples --benches --test '*' --locked -- -D warnings
# The workspace switches every feature on.
	$(CARGO) clippy --locked -p quorate-server --no-default-features -- -D warnings

test: setup
	@echo "Compiling and running the tests. The README says how long the first run takes."
	@if $(CARGO) nextest --version >/dev/null 2>&1; then \
		failed=0; \
		$(STEP) "unit tests and simulations" $(TEST) --lib --test protocols -- $(FIRST_TIER) || failed=$$?; \
		$(STEP) "services and commands" $(NEXTEST) --tests -E 'not (kind(lib) | binary(=protocols))' -- $(FIRST_TIER); \
		exit $$failed; \
	else $(STEP) "tests in Rust" $(TEST) --tests -- $(FIRST_TIER); fi
	@$(STEP) "examples of the documentation" $(TEST) --doc
	@$(STEP) --report

# These packages alone need few dependencies, which are compiled once more.
test-core: setup
	@echo "Schemes, state machines, attacks and mutants. This omits tables, models, stores, services, commands and long sweeps."
	CARGO_INCREMENTAL=1 $(CARGO) test --locked -p quorate-crypto -p quorate-protocols -p quorate-simulation -- $(FIRST_TIER)

test-all: test test-rest test-long test-python checks checks-slow tfhe
	@$(STEP) --report

test-rest: setup-dev
	@$(STEP) "other programs and released stores" $(TEST) --tests -- external:: $(RELEASED_STORES)
	@$(STEP) "deployments and opendp" $(TEST) --test deployment --test opendp -- --skip replicas::
# These move long vectors and hardly wait: more of them than cores would look like jobs that hang.
	@$(STEP) "several aggregators" $(TEST) --test deployment -- replicas:: --test-threads $(CORES)
	@$(STEP) "ciphertexts of python-paillier" scripts/phe_interop.sh

test-long: setup
	@$(STEP) "long sweeps" $(TEST) --tests -- long:: $(RELEASED_STORES:%=--skip %)

# PYTHON_TESTS=short omits Spark and PyTorch.
test-python: setup-dev
	@$(STEP) "Python package" scripts/python.sh dev $(PYTHON_TESTS)

# With the profiles of our Cargo.toml, the other workspaces find most of their dependencies checked.
checks: setup-lint
	@$(STEP) "lints" $(MAKE) lint
	@$(STEP) "security of the lattice sets" $(PYTHON) scripts/lattice.py
	@$(STEP) "graphs of pairwise masks" $(PYTHON) scripts/graph.py
	@$(STEP) "second opinion" $(PYTHON) scripts/check_demo.py --self-test
	@$(STEP) "bill of materials" $(PYTHON) server/deb/test_sbom.py
	@$(STEP) "format of the bench beside Prio3" rustfmt --check benches/bound/main.rs
	@$(STEP) "lints of the bench beside Prio3" $(CARGO) clippy $(BOUND) --config Cargo.toml -- -D warnings
	@$(STEP) "format of tfhe" $(CARGO) fmt --manifest-path tfhe/Cargo.toml --check
	@$(STEP) "lints of tfhe" $(CARGO) clippy $(TFHE) --config Cargo.toml --all-targets -- -D warnings

# These compile for minutes and seldom fail, so `make soak` runs them in place of CI.
checks-slow: setup
# The workspace can hide a missing feature.
	@$(STEP) "quorate alone" $(CARGO) check --locked -p quorate-server
	@$(STEP) "quorate-authority alone" $(CARGO) check --locked -p quorate-authority
	@$(STEP) "documents" $(CARGO) doc --workspace --no-deps --locked
	@$(STEP) "a scheme of one's own" $(CARGO) test $(OWN_SCHEME)
	@$(STEP) "benches, once" $(TEST) --bench '*'

# A workspace of its own, which is never built with the others; the folder is shared, because most of its
# dependencies are the same.
tfhe: setup
	@$(STEP) "tests of tfhe" $(CARGO) test $(TFHE)
	@$(STEP) "documents of tfhe" $(CARGO) doc $(TFHE) --no-deps

tfhe-example: setup
	$(CARGO) build --locked $(LEAN) --bin quorate
	$(CARGO) build $(TFHE)
	tfhe/example.sh $(BUILT)

python:
	@scripts/setup.sh venv
	$(CROSS) scripts/wheel.sh

test-wheel: python setup-dev
	scripts/python.sh release

# Other systems in an environment of their own; nothing but loopback is used once they are installed.
bench-peers:
	@scripts/setup.sh venv
	$(CARGO) build --release --locked -p quorate-server
	@test -x $(TOOLS)/peers/bin/python || $(PYTHON) -m venv $(TOOLS)/peers
	@$(TOOLS)/peers/bin/pip install --quiet --disable-pip-version-check -r benches/peers/requirements.txt
	$(TOOLS)/peers/bin/python benches/peers/run.py $(RELEASE)/quorate $(PEERS_ARGS)

# conda-forge's PyTorch is 200 MB, while PyPI's brings gigabytes of CUDA libraries. DATA is the folder of Banking77.
recipes: python
	@test -x $(TOOLS)/recipes/bin/python || if command -v micromamba >/dev/null; then \
		micromamba create --quiet --yes --no-pyc --prefix $(abspath $(TOOLS))/recipes -c conda-forge \
			python=3.11 pytorch-cpu=2.10 'libblas=*=*openblas' pip; \
	else $(PYTHON) -m venv $(TOOLS)/recipes; fi
	@$(TOOLS)/recipes/bin/pip install --quiet --disable-pip-version-check --no-compile 'torch==2.10.*' 'transformers==5.27.*'
	@$(TOOLS)/recipes/bin/pip install --quiet --disable-pip-version-check --force-reinstall --no-deps \
		$(or $(CARGO_TARGET_DIR),target)/wheels/release/*.whl
	@OMP_NUM_THREADS=1 PYTHONPATH=client-sdk/python $(TOOLS)/recipes/bin/python -m recipes \
		$(if $(DATA),--banking77 $(DATA)) $(RECIPES_ARGS)

# In the environment that client-sdk/python/recipes/README.md sets up. TEXT_ARGS=--json prints the figures of every run.
text-models: DATA ?= banking77
text-models:
	@PYTHONPATH=client-sdk/python $(PYTHON) -m recipes.text_models $(DATA) $(TEXT_ARGS)

bench: setup
	$(CARGO) bench --locked -p quorate-benches
	$(CARGO) run --release $(BOUND)
	$(CARGO) build --release --locked -p quorate-server
	target/release/quorate bench sum --scheme pad --parties 10 --dim 1000000 --json
	target/release/quorate bench sum --scheme ddh-mcfe --parties 10 --dim 2000 --json
	target/release/quorate bench sum --scheme paillier --parties 10 --dim 10000 --bits 32 --json
	target/release/quorate bench sum --scheme elgamal --parties 10 --dim 10000 --bits 20 --json
	target/release/quorate bench vertical --rows 100000 --json

soak: SEED := $(shell echo $$RANDOM)
# Ignored tests that write fixtures, or need an earlier program.
soak: CHORES := released::make seeds_of_the_fuzzers another_version newer_version
soak: setup-dev checks-slow test-python tfhe tfhe-example
	@echo "To repeat this run: make soak SEED=$(SEED)"
	export QUORATE_TEST_SEED=$(SEED) QUORATE_CRASH_SEED=$${QUORATE_CRASH_SEED:-$(SEED)} PROPTEST_RNG_SEED=$(SEED) \
		QUORATE_SIM_SEEDS=$${QUORATE_SIM_SEEDS:-100000} QUORATE_CRASH_JOBS=$${QUORATE_CRASH_JOBS:-500}; \
		$(TEST) --release --lib --test '*' -- --include-ignored $(CHORES:%=--skip %)

mutant: setup
	QUORATE_MUTANT=$(CHECK) $(TEST) --test protocols attacks::

fuzz: setup
	@command -v cargo-fuzz >/dev/null || { echo "needs: cargo install cargo-fuzz, and a nightly toolchain"; exit 1; }
	cd tests/fuzz && for target in $$($(CARGO) +nightly fuzz list); do \
		$(CARGO) +nightly fuzz run $$target -- -max_total_time=$(FUZZ_SECONDS); \
	done

drills: setup-dev
	$(TEST) --test deployment -- drills

chart: setup-dev
	$(PYTHON) scripts/chart.py

# The earlier program is built in a folder of its own, as the tests' own program is.
upgrade: EARLIER ?= cc6cd31e
upgrade: OLD := $(abspath $(or $(CARGO_TARGET_DIR),target))/earlier
upgrade: setup-dev
	@test -d $(OLD)/source || git worktree add --detach $(OLD)/source $(EARLIER)
	git -C $(OLD)/source checkout --quiet --detach $(EARLIER)
	cd $(OLD)/source && CARGO_TARGET_DIR=$(OLD) $(CARGO) build --locked -p quorate-server
	QUORATE_EARLIER=$(OLD)/debug/quorate $(TEST) --test deployment \
		-- --include-ignored another_version newer_version

# Compiles mdBook and its plug-in for diagrams only if they are not installed.
docs:
	@scripts/setup.sh venv
	@command -v mdbook >/dev/null || $(CARGO) install mdbook --version '^0.5' --locked --root $(TOOLS)
	@command -v mdbook-mermaid >/dev/null || $(CARGO) install mdbook-mermaid --version '^0.17' --locked --root $(TOOLS)
	@test -x $(TOOLS)/site/bin/python || $(PYTHON) -m venv $(TOOLS)/site
	@$(TOOLS)/site/bin/pip install --quiet --disable-pip-version-check 'griffelib~=2.5'
	@$(TOOLS)/site/bin/python scripts/make_site.py

# Two builds, so that the authority gets no feature of the other program. The licences of what is linked go with them.
programs: setup
	$(CROSS) $(CARGO) build --release --locked -p quorate-server
	$(CROSS) $(CARGO) build --release --locked -p quorate-authority
	@scripts/glibc.sh $(PROGRAMS)/{quorate,quorate-authority} >/dev/null
	@$(CROSS) $(PYTHON) server/deb/notices.py | gzip -9n >$(PROGRAMS)/notices.txt.gz

deb: programs
	@rm -rf $(PROGRAMS)/help && $(QUORATE) man $(PROGRAMS)/help
	@for shell in bash fish zsh; do $(QUORATE) completions $$shell >$(PROGRAMS)/help/quorate.$$shell; done
	@test -x $(TOOLS)/bin/cargo-deb || $(CARGO) install cargo-deb --version 3.8.0 --debug --locked --root $(TOOLS)
	@$(CROSS) $(TOOLS)/bin/cargo-deb -p quorate-server --no-build

image: BUILDER ?= $(firstword $(shell command -v buildah podman docker))
image:
	@test -n "$(BUILDER)" || { echo "needs buildah, podman or docker"; exit 1; }
	$(MAKE) programs
	@$(CROSS) server/container/root.sh $(PROGRAMS)/{quorate,notices.txt.gz,image}
	$(BUILDER) build $(if $(FOREIGN),--platform linux/arm64) --tag "$$($(QUORATE) --version | cut -d ' ' -f 1,2 | tr ' ' :)" \
		--file server/container/Containerfile $(PROGRAMS)/image

release:
	scripts/release.sh $(ARCH)

times:
	scripts/times.sh

clean:
	$(CARGO) clean
	rm -rf $(DEMO_OUT)
