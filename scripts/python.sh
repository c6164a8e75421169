#!/usr/bin/env bash
# Installs a wheel alone in a fresh environment, and runs our Python tests against it. With the
# argument `dev` the wheel holds the build of the second tier; with `release` it is that of `make python`.
# A second argument `short` omits Spark, PyTorch, LibreOffice, the papers' experiments and the dearest other tests.
set -euo pipefail
cd "$(dirname "$0")/.."

PROFILE=${1:-dev}
EXTENT=${2:-all}
HERE=$PWD
SOURCE=$HERE/client-sdk/python
TARGET=${CARGO_TARGET_DIR:-$HERE/target}
WHEELS=$TARGET/wheels/$PROFILE
TOOLS=$HERE/target/tools/python
TORCH=$HERE/target/tools/torch
PAPERS=$HERE/benches/papers
BENCHES=$HERE/benches:$HERE/benches/peers
SCRIPTS=("$HERE"/{scripts/chart,scripts/tiers,server/deb/test_sbom,benches/peers/{speed,final_models,scorer,targets}}.py "$HERE"/benches/invented_rows/*.py "$PAPERS")
# Each of their subjects keeps a test in the short run.
DEAREST=(the_example_gains_by_the_risk_table a_superlink_gets_the_mean the_notebook_runs an_audit_tells_what_attacks_find
	with_too_few_workers credit_default-default all_kinds_of_models_are_judged a_network_scores_payments_with_its_banks
	office.ods office.xls)
# Without stored bytecode every process compiles its imports again, and on a busy machine Ray gives up waiting for its agent.
unset PYTHONDONTWRITEBYTECODE
# Ray would run its workers at a low priority, and they would starve beside other tests.
export RAY_worker_niceness=0
# As in the testbed. The wheel of a release has no such switch.
export QUORATE_NOISE_SEED=${QUORATE_TEST_SEED:-1}

[ "$EXTENT" = short ] || scripts/setup.sh office

# What the tests need, in an environment that is kept.
install_tools() {
	test -x "$TOOLS/bin/python" || "${PYTHON:-python3}" -m venv "$TOOLS"
	# The tests import a small part of these packages, and Python compiles that when it is needed.
	"$TOOLS/bin/pip" install --quiet --disable-pip-version-check --no-compile -r "$SOURCE/tests/requirements.txt"
}
if ! install_tools; then
	[ "$PROFILE" = dev ] || CI=true
	CI=${CI:-} exec scripts/step.sh --unchecked "Python package" "its tools could not be installed"
fi

if [ "$PROFILE" = dev ]; then
	scripts/tiers.py build --lib
	rm -rf "$WHEELS"
	PATH=$TOOLS/bin:$PATH pip wheel --quiet --disable-pip-version-check --no-deps --no-build-isolation \
		--config-settings "built=$TARGET/full/debug" --wheel-dir "$WHEELS" .
	# The wheel's own program obeys no test switch.
	mkdir -p "$TARGET/full/debug/test-programs"
	export QUORATE_BIN=$TARGET/full/debug/test-programs/quorate
	test -L "$QUORATE_BIN" || ln -s ../quorate-test "$QUORATE_BIN"
fi
WHEEL=$(ls "$WHEELS"/*.whl)

# As a user gets it: nothing but the wheel and numpy, far from the source.
FRESH=$(mktemp -d)
trap 'rm -rf "$FRESH"' EXIT
"${PYTHON:-python3}" -m venv "$FRESH/env"
"$FRESH/env/bin/pip" install --quiet --disable-pip-version-check "$WHEEL"
(cd "$FRESH" && env -u QUORATE_BIN "$FRESH/env/bin/python" -m quorate_client.doctor && "$FRESH/env/bin/quorate" --version)

if [ "$PROFILE" = release ]; then
	"$TOOLS/bin/abi3audit" --strict "$WHEEL"
	for version in 3.11 3.12 3.13; do
		"$TOOLS/bin/pip" download --quiet --disable-pip-version-check --no-deps --no-index --find-links "$WHEELS" \
			--only-binary :all: --python-version "$version" --dest "$FRESH/$version" quorate-client
	done
fi

"$TOOLS/bin/pip" install --quiet --disable-pip-version-check --force-reinstall --no-deps "$WHEEL"
cd "$SOURCE"
"$TOOLS/bin/ruff" format --check --config pyproject.toml . "$HERE"/{docs/examples,server/tests/released,benches}/*.py "$HERE"/scripts/test_*.py "${SCRIPTS[@]}"
"$TOOLS/bin/ruff" check --config pyproject.toml . "$HERE"/{docs/examples,server/tests/released,benches}/*.py "$HERE"/scripts/test_*.py "${SCRIPTS[@]}"
MYPYPATH=$HERE/benches/peers "$TOOLS/bin/mypy" --follow-imports=silent python/quorate_client recipes build_backend.py "$HERE"/docs/examples/*.py "${SCRIPTS[@]}"
"$TOOLS/bin/python" "$HERE/docs/examples/pad_round.py"
cd "$FRESH"
"$TOOLS/bin/python" -m mypy.stubtest quorate_client._core
selection=
[ "$EXTENT" != short ] || selection=$(printf ' and not %s' "${DEAREST[@]}")
run_tests() {
	"$TOOLS/bin/python" -m pytest -q -p no:cacheprovider -k "${selection# and }" "$@"
}

# PyTorch has an environment of its own.
test_torch() {
	if "$HERE/scripts/torch.sh" "$TORCH"; then
		"$TORCH/bin/python" -m pip install --quiet --disable-pip-version-check --force-reinstall --no-deps "$WHEEL"
		# The recipes are not in the wheel.
		PYTHONPATH=$SOURCE "$TORCH/bin/python" -m pytest -q -p no:cacheprovider "$SOURCE"/tests/test_{torch,recipes}.py
		"$TORCH/bin/python" -m pip install --quiet --disable-pip-version-check -r "$PAPERS/requirements.txt"
		PYTHONPATH=$BENCHES "$TORCH/bin/python" -m pytest -q -p no:cacheprovider "$HERE/benches/test_papers.py"
	else
		"$HERE/scripts/step.sh" --unchecked "PyTorch" "it could not be installed"
	fi
}

# pytest runs one test at a time, and the tests wait much. So these run beside the others.
test_beside() {
	run_tests "$SOURCE"/tests/test_[a-n]*.py
	if [ "$EXTENT" != short ]; then
		run_tests "$SOURCE/tests/test_spark.py" --basetemp "$FRESH/spark"
		test_torch
	fi
}
test_beside >"$FRESH/beside.log" 2>&1 &
beside=$!
failed=0
run_tests "$HERE/scripts/test_make_site.py" || failed=$?
run_tests "$SOURCE/tests" --ignore-glob="$SOURCE/tests/test_[a-n]*.py" --ignore="$SOURCE"/tests/test_{torch,recipes,spark}.py || failed=$?
wait $beside || failed=$?
cat "$FRESH/beside.log"
exit $failed
