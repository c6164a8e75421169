# Two commands are enough: `make demo` and `make test`. Both set themselves up on a fresh Debian with
# Rust. The rest is for people who work on Quorate.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# rustup's default place, for shells that have not read its profile.
export PATH := $(PATH):$(HOME)/.cargo/bin:$(CURDIR)/target/tools/bin

CARGO ?= cargo
PYTHON ?= python3
DEMO_ARGS ?=
DEMO_OUT := demo-out
TOOLS := target/tools
BUILT := $(or $(CARGO_TARGET_DIR),target)/debug
RELEASE := $(or $(CARGO_TARGET_DIR),target)/release
FUZZ_SECONDS ?= 60
PEERS_ARGS ?=
TFHE := --manifest-path tfhe/Cargo.toml --target-dir target --locked

PYTHON_PROFILE ?= release
# The program without what takes minutes to compile and no demo needs. The whole workspace resolves features, so that
# `make test` finds most of it compiled.
LEAN := --workspace --bin quorate --no-default-features --locked
STEP := scripts/step.sh

.PHONY: help demo python test test-all rest others tfhe tfhe-lint lint bench bench-peers soak drills upgrade mutant fuzz deb image times clean setup setup-dev

help:
	@echo "make demo    five banks train one model through key authorities and an aggregator"
	@echo "             (DEMO_ARGS='--rounds 5 --no-faults' passes options on)"
	@echo "make test    all tests in Rust: simulation, attacks, mutants, crashes, services, the manual"
	@echo "make test-all   and lints, documents, benches once, the Python package, tfhe"
	@echo "make python  the wheel of the package quorate-client, installed and tested"
	@echo "make tfhe    lints and tests of quorate-tfhe"
	@echo "make lint    layers, licences, format and lints"
	@echo "make bench   criterion benches, one measured sum per served scheme, vertical training"
	@echo "make bench-peers   the mean of long vectors beside Flower, SecAgg+, CKKS and Paillier"
	@echo "make soak    the simulation and the crash tests for much longer"
	@echo "make drills  loss, rollback, removal and wrong clocks, as an operator rehearses them"
	@echo "make upgrade EARLIER=COMMIT   services and banks of an earlier version get this one while jobs run, and go back"
	@echo "make mutant CHECK=Floor   the attacks with one named check off: must fail"
	@echo "make fuzz    coverage-guided fuzzing of every decoder (nightly, cargo-fuzz)"
	@echo "make deb     a Debian package with units for systemd; prints its path"
	@echo "make image   a container image, by buildah, podman or docker"
	@echo "make times   how long a newcomer and CI wait, from a fresh clone"
	@echo "make clean   remove build outputs and the demo's folder"

setup:
	@scripts/setup.sh

setup-dev:
	@scripts/setup.sh rustfmt clippy tests

# The second opinion runs outside the binary and shares no code with it: a script trains pooled logistic regression on
# the same fold, and check_demo.py compares.
demo: setup
	@echo "Compiling the services: up to ten minutes on two cores the first time, seconds after that."
	@echo "Then five banks train a model together, and a script checks it: half a minute."
	CARGO_INCREMENTAL=0 $(CARGO) build $(LEAN)
	$(BUILT)/quorate demo --check $(DEMO_ARGS)
	$(PYTHON) scripts/check_demo.py --out $(DEMO_OUT)

lint: setup-dev
	$(CARGO) xtask names >/dev/null
	$(CARGO) xtask layers
	$(CARGO) xtask licences
	$(CARGO) xtask imports
	$(CARGO) xtask lab
	$(CARGO) fmt --all --check
# `cargo fmt` does not find the modules that the list of workloads declares.
	rustfmt --check protocols/src/workload/*.rs models/src/learn/*.rs
	$(CARGO) clippy --workspace --all-targets --locked -- -D warnings
# Both programs as they are built alone: with the features of the workspace around them, one that is missing shows not.
	$(CARGO) clippy $(LEAN) -- -D warnings
	$(CARGO) check --locked -p quorate-server

# One profile and the whole workspace each time, so that nothing is compiled twice: selecting a package with -p would
# resolve other features.
test: setup-dev
	@echo "Compiling and running all tests: up to half an hour on two cores the first time, minutes after a change."
	@$(STEP) "tests in Rust" $(CARGO) test --workspace --locked
	@$(STEP) --report

test-all: test rest

# What is slow and rarely fails.
rest: others
	@$(STEP) "Python package" $(MAKE) python PYTHON_PROFILE=dev
	@$(STEP) "tfhe" $(MAKE) tfhe
	@$(STEP) --report

# All of it but what CI does beside other steps.
others: setup-dev
	@$(STEP) "a scheme of one's own" env CARGO_TARGET_DIR=target/own $(CARGO) test --locked --manifest-path lab/example/Cargo.toml
	@$(STEP) "security of the lattice sets" $(PYTHON) scripts/lattice.py
	@$(STEP) "graphs of pairwise masks" $(PYTHON) scripts/graph.py
	@$(STEP) "second opinion" $(PYTHON) scripts/check_demo.py --self-test
	@$(STEP) "lints" $(MAKE) lint
	@$(STEP) "ciphertexts of python-paillier" scripts/phe_interop.sh
	@$(STEP) "benches, once" $(CARGO) test --workspace --locked --bench '*'
	@$(STEP) "documents" $(CARGO) doc --workspace --no-deps --locked
	@$(STEP) --report

# A workspace of its own, which is never built with the others; the folder is shared, because most of its
# dependencies are the same.
tfhe: tfhe-lint
	$(CARGO) test $(TFHE)
	$(CARGO) doc $(TFHE) --no-deps

tfhe-lint: setup-dev
	$(CARGO) fmt --manifest-path tfhe/Cargo.toml --check
	$(CARGO) clippy $(TFHE) --all-targets -- -D warnings

# The wheel of the package quorate-client in target/wheels/release, installed alone and tested. Profile `dev` takes
# what the tests have built.
python: setup
	scripts/python.sh $(PYTHON_PROFILE)

# Other systems in an environment of their own; nothing but loopback is used once they are installed.
bench-peers: setup
	$(CARGO) build --release --locked -p quorate-server
	@test -x $(TOOLS)/peers/bin/python || $(PYTHON) -m venv $(TOOLS)/peers
	@$(TOOLS)/peers/bin/pip install --quiet --disable-pip-version-check -r benches/peers/requirements.txt
	$(TOOLS)/peers/bin/python benches/peers/run.py $(RELEASE)/quorate $(PEERS_ARGS)

bench: setup
	$(CARGO) bench --locked -p quorate-benches
	$(CARGO) build --release --locked -p quorate-server
	target/release/quorate bench sum --scheme pad --parties 10 --dim 1000000 --json
	target/release/quorate bench sum --scheme ddh-mcfe --parties 10 --dim 2000 --json
	target/release/quorate bench sum --scheme paillier --parties 10 --dim 10000 --bits 32 --json
	target/release/quorate bench sum --scheme elgamal --parties 10 --dim 10000 --bits 20 --json
	target/release/quorate bench vertical --rows 100000 --json

soak: setup
	QUORATE_SIM_SEEDS=$${QUORATE_SIM_SEEDS:-100000} QUORATE_CRASH_JOBS=$${QUORATE_CRASH_JOBS:-500} \
		$(CARGO) test --release --workspace --locked -- --include-ignored

mutant: setup
	QUORATE_MUTANT=$(CHECK) $(CARGO) test --workspace --locked --test attacks

fuzz: setup
	@command -v cargo-fuzz >/dev/null || { echo "needs: cargo install cargo-fuzz, and a nightly toolchain"; exit 1; }
	cd tests/fuzz && for target in $$($(CARGO) +nightly fuzz list); do \
		$(CARGO) +nightly fuzz run $$target -- -max_total_time=$(FUZZ_SECONDS); \
	done

drills: setup
	$(CARGO) test --workspace --locked --test network -- drills

# The earlier program is built in a folder of its own, as the tests' own program is.
upgrade: EARLIER ?= c04b42b
upgrade: OLD := $(abspath $(or $(CARGO_TARGET_DIR),target))/earlier
upgrade: setup-dev
	@test -d $(OLD)/source || git worktree add --detach $(OLD)/source $(EARLIER)
	git -C $(OLD)/source checkout --quiet --detach $(EARLIER)
	cd $(OLD)/source && CARGO_TARGET_DIR=$(OLD) $(CARGO) build --locked -p quorate-server
	QUORATE_EARLIER=$(OLD)/debug/quorate $(CARGO) test --workspace --locked --test network --test replicas \
		-- --include-ignored another_version newer_version

# The licences of what is linked into the binary go with it.
deb: setup
	@test -x $(TOOLS)/bin/cargo-deb || $(CARGO) install cargo-deb --version '^3.8' --locked --root $(TOOLS)
	@mkdir -p $(RELEASE)
	@$(PYTHON) server/deb/notices.py | gzip -9n >$(RELEASE)/notices.txt.gz
	@$(TOOLS)/bin/cargo-deb -p quorate-server --locked

image: BUILDER ?= $(firstword $(shell command -v buildah podman docker))
image: setup
	@test -n "$(BUILDER)" || { echo "needs buildah, podman or docker"; exit 1; }
	$(CARGO) build --release --locked -p quorate-server
	@$(PYTHON) server/deb/notices.py | gzip -9n >$(RELEASE)/notices.txt.gz
	@server/container/root.sh $(RELEASE)/{quorate,notices.txt.gz,image}
	$(BUILDER) build --tag "$$($(RELEASE)/quorate --version | cut -d ' ' -f 1,2 | tr ' ' :)" --file server/container/Containerfile $(RELEASE)/image

times:
	scripts/times.sh

clean:
	$(CARGO) clean
	rm -rf $(DEMO_OUT)
