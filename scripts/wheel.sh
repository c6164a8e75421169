#!/usr/bin/env bash
# Builds the wheel that is distributed, in target/wheels/release.
set -euo pipefail
cd "$(dirname "$0")/.."

TARGET=$(realpath -m "${CARGO_TARGET_DIR:-target}")
BUILT=$TARGET/${CARGO_BUILD_TARGET:+$CARGO_BUILD_TARGET/}release
PLATFORM=${CARGO_BUILD_TARGET:-$(uname -m)}
WHEELS=$TARGET/wheels/release
TOOLS=$PWD/target/tools/wheel
LIMIT=40000000

test -x "$TOOLS/bin/python" || "${PYTHON:-python3}" -m venv "$TOOLS"
PATH=$TOOLS/bin:$PATH
pip install --quiet --disable-pip-version-check -c client-sdk/python/tests/requirements.txt maturin wheel

# Alone, because a build together with the program would switch on `paillier` and link GMP.
"${CARGO:-cargo}" build --release --locked -p quorate-python
glibc=$(scripts/glibc.sh "$BUILT/lib_core.so")

rm -rf "$WHEELS"
pip wheel --quiet --disable-pip-version-check --no-deps --no-build-isolation --config-settings "built=$BUILT" \
	--wheel-dir "$WHEELS" .
WHEEL=$WHEELS/$(wheel tags --remove --platform-tag "manylinux_${glibc/./_}_${PLATFORM%%-*}" "$WHEELS"/*.whl)

size=$(stat -c %s "$WHEEL")
echo "$WHEEL: $size bytes"
[ "$size" -le $LIMIT ] || { echo "the wheel has over $LIMIT bytes" >&2; exit 1; }
