#!/usr/bin/env bash
# Builds the wheel that is distributed, in target/wheels/release.
set -euo pipefail
cd "$(dirname "$0")/.."

SOURCE=$PWD/client-sdk/python
TARGET=${CARGO_TARGET_DIR:-$PWD/target}
WHEELS=$TARGET/wheels/release
TOOLS=$PWD/target/tools/wheel
LIMIT=$((16 << 20))

test -x "$TOOLS/bin/python" || "${PYTHON:-python3}" -m venv "$TOOLS"
"$TOOLS/bin/pip" install --quiet --disable-pip-version-check -c "$SOURCE/tests/requirements.txt" maturin

cp LICENSE-* "$SOURCE/"
rm -rf "$WHEELS"
# Without GMP, whose licence asks more of who sends it.
"${CARGO:-cargo}" build --profile wheel --locked -p quorate-server --no-default-features --features full
# Packed harder than a wheel can: the package unpacks it when it is first used.
"$TOOLS/bin/python" -c 'import lzma, sys
filters = [{"id": lzma.FILTER_X86}, {"id": lzma.FILTER_LZMA2, "preset": 9}]
sys.stdout.buffer.write(lzma.compress(sys.stdin.buffer.read(), filters=filters))' \
	<"$TARGET/wheel/quorate" >"$SOURCE/python/quorate_client/_bin/quorate.xz"
"$TOOLS/bin/maturin" build --locked --profile wheel --interpreter "$TOOLS/bin/python" \
	--manifest-path "$SOURCE/Cargo.toml" --target-dir "$TARGET" --out "$WHEELS"

WHEEL=$(ls "$WHEELS"/*.whl)
size=$(stat -c %s "$WHEEL")
echo "$WHEEL: $size bytes"
[ "$size" -le $LIMIT ] || { echo "the wheel has over $LIMIT bytes" >&2; exit 1; }
