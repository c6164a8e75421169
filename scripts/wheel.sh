#!/usr/bin/env bash
# Builds the wheel that is distributed, in target/wheels/release.
set -euo pipefail
cd "$(dirname "$0")/.."

TARGET=$(realpath -m "${CARGO_TARGET_DIR:-target}")
WHEELS=$TARGET/wheels/release
TOOLS=$PWD/target/tools/wheel
LIMIT=$((16 << 20))

test -x "$TOOLS/bin/python" || "${PYTHON:-python3}" -m venv "$TOOLS"
PATH=$TOOLS/bin:$PATH
pip install --quiet --disable-pip-version-check -c client-sdk/python/tests/requirements.txt maturin wheel zopflipy==1.14

# With similar functions side by side, the wheel is 7 % smaller. That needs LLD, which is Rust's default only on x86-64.
order=()
[ "$(uname -m)" != x86_64 ] || order=(-C link-arg=-Wl,--bp-compression-sort=both)
"${CARGO:-cargo}" rustc --profile wheel --locked -p quorate-python -- "${order[@]}"

rm -rf "$WHEELS"
pip wheel --quiet --disable-pip-version-check --no-deps --no-build-isolation --config-settings "built=$TARGET/wheel" \
	--wheel-dir "$WHEELS" .
glibc=$(nm --dynamic "$TARGET/wheel/lib_core.so" | grep -oP '@GLIBC_2\.\K\d+' | sort -n | tail -n 1)
WHEEL=$WHEELS/$(wheel tags --remove --platform-tag "manylinux_2_${glibc}_$(uname -m)" "$WHEELS"/*.whl)

echo "Compressing the wheel with Zopfli, which saves 4 %: a minute or two."
python - "$WHEEL" <<'PYTHON'
import io, pathlib, sys, zipfile, zopfli

plain = zipfile.ZipFile(io.BytesIO(pathlib.Path(sys.argv[1]).read_bytes()))
with zopfli.ZipFile(sys.argv[1], "w", iterations=2) as packed:
    for entry in plain.infolist():
        packed.writestr(entry, plain.read(entry))
PYTHON

size=$(stat -c %s "$WHEEL")
echo "$WHEEL: $size bytes"
[ "$size" -le $LIMIT ] || { echo "the wheel has over $LIMIT bytes" >&2; exit 1; }
