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
OWN_SCHEME := --manifest-path lab/example/Cargo.toml --target-dir target --locked --config Cargo.toml
FUZZ := --manifest-path tests/fuzz/Cargo.toml --target-dir target --locked --config Cargo.toml

# The folders of tfhe and of our crates that it uses.
TFHE_SOURCES := tfhe crypto protocols runtime models client-sdk/src client-sdk/Cargo.toml Cargo.toml .cargo clippy.toml

# With one small test program, cargo resolves the features of `make test`, which then compiles no library again.
DEMO_BUILD := --no-default-features --bin quorate --test secret_types
DENY := --workspace --all-features --offline --locked --log-level error check licenses bans sources
STEP := scripts/step.sh
LINT_TFHE := $(STEP) "lints of tfhe" $(CARGO) clippy $(TFHE) --config Cargo.toml --all-targets
TIERS := $(PYTHON) scripts/tiers.py
TEST := $(CARGO) test --workspace --locked --no-fail-fast
# Incremental compilation pays only after an edit, and slows the first build.
export CARGO_INCREMENTAL ?= 0

.PHONY: help setup demo test test-rest test-all lint weekly-checks soak fuzz tfhe-example bench bench-peers papers recipes \
	fmt docs python programs deb image release clean

help:
	@echo "make demo    three banks train private rules through key authorities and an aggregator"
	@echo "             (DEMO_ARGS='--model logistic --no-faults' sets the options)"
	@echo "make test    the first tier: most unit tests, and each protocol through real services"
	@echo "make test-rest   the second tier: more services and commands, released stores, deployments, Python"
	@echo "make test-all    both tiers, the lints, the dearest tests, long sweeps, Spark, PyTorch and tfhe"
	@echo "make lint    layers, licences, format and lints (make fmt formats all Rust files)"
	@echo "make papers  the experiments of the four papers, as tables and charts (MNIST=FOLDER uses the full digits)"
	@echo "make docs    the manual as a site with search; prints its first page"
	@echo "make python  the wheel of the package quorate-client"
	@echo "make release programs, wheel, Debian package, image and bill of materials, reproducibly, with checksums"
	@echo "             (ARCH=aarch64 builds for Arm; make deb and make image build one of them)"
	@echo "make clean   remove build outputs"
	@echo "CONTRIBUTING.md has the command for editing, the fuzzers and the benches."

setup:
	@scripts/setup.sh

# The second opinion runs outside the binary and shares no code with it: a script trains pooled logistic regression on
# the same fold, and check_demo.py compares.
demo: setup
	@echo "Compiling the services: some minutes the first time, seconds after that."
	@echo "Then three banks train private rules together, and the model is checked: about a minute."
	$(CARGO) build --locked $(DEMO_BUILD)
	$(BUILT)/quorate demo --check $(DEMO_ARGS)
	$(PYTHON) scripts/check_demo.py --out demo-out

test:
	@scripts/setup.sh $(if $(QUORATE_BUILD),clippy)
	@echo "Compiling and running the first tier. The README says how long the first run takes."
	@$(TIERS) first
	@$(STEP) --report
	@echo "The first tier has passed. It leaves out most tests of services, commands and released stores, the slower unit tests,"
	@echo "backups, Parquet, workbooks, deployments and Python. \`make test-rest\` runs most of those, and \`make test-all\` all."

# pytest runs one test at a time, so it runs beside the others.
PYTHON_TESTS := short
test-rest:
	@scripts/setup.sh venv tests clippy
	@log=$$(mktemp); failed=0; \
		$(STEP) "Python package" scripts/python.sh dev $(PYTHON_TESTS) >$$log 2>&1 & \
		$(TIERS) second || failed=1; \
		echo "Waiting for the tests in Python."; \
		wait $$! || failed=1; cat $$log; rm $$log; exit $$failed
	@$(STEP) "examples of the documentation" $(TIERS) test --doc
	@$(STEP) "ciphertexts of python-paillier" scripts/phe_interop.sh
	@$(STEP) --report

test-all: PYTHON_TESTS := all
test-all: export QUORATE_BUILD := full
test-all: test test-rest lint weekly-checks
	@$(TIERS) weekly
	@$(STEP) --report

# `cargo fmt` does not find the modules that the list of workloads declares.
define FORMAT
$(CARGO) fmt --all $(1)
for other in benches/bound lab/example tests/fuzz tfhe; do $(CARGO) fmt --manifest-path $$other/Cargo.toml $(1) || exit; done
rustfmt $(1) protocols/src/workload/*.rs models/src/learn/*.rs
endef

fmt:
	@scripts/setup.sh rustfmt
	$(FORMAT)

# clippy has compiled the full build, so cargo only repeats its warnings.
lint: export CARGO_BUILD_WARNINGS := deny
lint:
	@scripts/setup.sh rustfmt clippy deny
	$(call FORMAT,--check)
	@$(STEP) "lints of xtask" $(CARGO) clippy --locked -p xtask --all-targets
	@$(STEP) "tests of xtask" $(CARGO) test --locked -p xtask --bin xtask
	$(CARGO) xtask names >/dev/null
	for check in layers imports lab warnings; do $(CARGO) xtask $$check; done
	for manifest in Cargo.toml tfhe/Cargo.toml; do $(CARGO) deny --manifest-path $$manifest $(DENY); done
	@$(TIERS) check $(DEMO_BUILD)
# With the profiles of our Cargo.toml, the other workspaces find most of their dependencies checked.
	@$(STEP) "lints of the bench beside Prio3" $(CARGO) clippy $(BOUND) --config Cargo.toml
	@if [ -n "$(PASSED_COMMIT)" ] && git diff --quiet $(PASSED_COMMIT) -- $(TFHE_SOURCES) 2>/dev/null; then \
		echo "tfhe and its dependencies are as in $(PASSED_COMMIT), which has passed."; else $(LINT_TFHE); fi
	@$(STEP) "security of the lattice sets" $(PYTHON) scripts/lattice.py
	@$(STEP) "graphs of pairwise masks" $(PYTHON) scripts/graph.py
	@$(STEP) "second opinion" $(PYTHON) scripts/check_demo.py --self-test
	@$(STEP) "bill of materials" $(PYTHON) server/deb/test_sbom.py

# These compile for minutes and seldom fail, so `make test-all` and `make soak` run them in place of CI.
weekly-checks: export CARGO_BUILD_WARNINGS := deny
weekly-checks:
	@scripts/setup.sh clippy
# The workspace can hide a missing feature.
	@$(STEP) "lints without the tests' features" $(CARGO) clippy --locked -p quorate-server --no-default-features
	@$(STEP) "quorate alone" $(CARGO) check --locked -p quorate-server
	@$(STEP) "the Python package alone" $(CARGO) check --locked -p quorate-python
	@$(STEP) "quorate-authority alone" $(CARGO) check --locked -p quorate-authority
	@$(STEP) "lints of the fuzzers" $(CARGO) clippy $(FUZZ) --all-targets
	@$(STEP) "lints of a scheme of one's own" $(CARGO) clippy $(OWN_SCHEME) --all-targets
	@$(STEP) "a scheme of one's own" $(CARGO) test $(OWN_SCHEME)
	@$(STEP) "documents" $(CARGO) doc --workspace --no-deps --locked
	@$(STEP) "benches, once" $(TIERS) test --no-fail-fast --bench '*'
# A workspace of its own, which is never built with the others.
	@$(LINT_TFHE)
	@$(STEP) "tests of tfhe" $(CARGO) test $(TFHE)
	@$(STEP) "documents of tfhe" $(CARGO) doc $(TFHE) --no-deps

tfhe-example: setup
	$(CARGO) build --locked $(DEMO_BUILD)
	$(CARGO) build $(TFHE)
	tfhe/example.sh $(BUILT)

python:
	@scripts/setup.sh venv
	$(CROSS) scripts/wheel.sh

# Other systems in an environment of their own; nothing but loopback is used once they are installed.
bench-peers:
	@scripts/setup.sh venv
	$(CARGO) build --release --locked -p quorate-server
	@test -x $(TOOLS)/peers/bin/python || $(PYTHON) -m venv $(TOOLS)/peers
	@$(TOOLS)/peers/bin/pip install --quiet --disable-pip-version-check -r benches/peers/requirements.txt
	$(TOOLS)/peers/bin/python benches/peers/run.py $(RELEASE)/quorate $(PEERS_ARGS)

# One build with the program gives the package Paillier, which the distributed wheel lacks. The bench turns on features of
# tests, so the build has a folder of its own. MNIST is the folder of that data set.
papers: INSTALL := $(TOOLS)/papers/bin/python -m pip install --quiet --disable-pip-version-check --root-user-action=ignore
papers: BUILD := $(CARGO) build --release --locked --target-dir target/papers -p quorate-python -p quorate-server \
	-p quorate-benches --lib --bin quorate --bench vertical_compare
papers:
	@scripts/setup.sh venv
	@scripts/torch.sh $(TOOLS)/papers
	$(BUILD)
	@$(INSTALL) -r benches/papers/requirements.txt
	@$(INSTALL) --force-reinstall --no-deps --config-settings built=$(abspath target/papers/release) .
	@OMP_NUM_THREADS=1 PYTHONPATH=benches:benches/peers $(TOOLS)/papers/bin/python -m papers \
		"$$($(BUILD) --quiet --message-format=json | sed -n 's/.*"executable":"\([^"]*vertical_compare[^"]*\)".*/\1/p')" \
		$(if $(MNIST),--mnist "$(MNIST)") $(PAPERS_ARGS)

# DATA is the folder of Banking77.
recipes: python
	@scripts/torch.sh $(TOOLS)/recipes
	@$(TOOLS)/recipes/bin/pip install --quiet --disable-pip-version-check --no-compile 'torch==2.14.*' 'transformers==5.27.*'
	@$(TOOLS)/recipes/bin/pip install --quiet --disable-pip-version-check --force-reinstall --no-deps \
		$(or $(CARGO_TARGET_DIR),target)/wheels/release/*.whl
	@OMP_NUM_THREADS=1 PYTHONPATH=client-sdk/python $(TOOLS)/recipes/bin/python -m recipes \
		$(if $(DATA),--banking77 $(DATA)) $(RECIPES_ARGS)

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
# Ignored tests that write fixtures, or need an earlier program or outside data.
soak: CHORES := released::make seeds_of_the_fuzzers $(if $(QUORATE_OUTSIDE_DATA),,outside_data)
soak: test weekly-checks tfhe-example
	@scripts/setup.sh venv tests
	scripts/python.sh dev
	@echo "To repeat this run: make soak SEED=$(SEED)"
	export QUORATE_TEST_SEED=$(SEED) QUORATE_CRASH_SEED=$${QUORATE_CRASH_SEED:-$(SEED)} PROPTEST_RNG_SEED=$(SEED) \
		QUORATE_SIM_SEEDS=$${QUORATE_SIM_SEEDS:-100000} QUORATE_CRASH_JOBS=$${QUORATE_CRASH_JOBS:-500}; \
		RUST_TEST_THREADS=$$((2 * $$(nproc))) $(TEST) --release --lib --test '*' -- --include-ignored $(CHORES:%=--skip %)

# Sanitizers need nightly Rust, which is often older than the version that we require.
fuzz: setup
	@command -v cargo-fuzz >/dev/null || $(CARGO) install cargo-fuzz --version '^0.13' --debug --locked --root $(TOOLS)
	cd tests/fuzz && for target in $$($(CARGO) fuzz list); do \
		$(CARGO) fuzz run --sanitizer none --codegen-units 16 $$target -- -max_total_time=$(FUZZ_SECONDS); \
	done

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

clean:
	$(CARGO) clean
