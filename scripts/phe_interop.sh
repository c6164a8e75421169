#!/usr/bin/env bash
# python-paillier decrypts our ciphertexts and we decrypt its. The package is installed into
# target/phe-venv on the first run. Where it cannot be, this notes so and checks nothing, unless
# QUORATE_REQUIRE_PHE is set, or CI: then it fails.
set -euo pipefail
cd "$(dirname "$0")/.."

VENV=target/phe-venv
VERSION=1.5.0
OUT=target/phe-interop

if ! "$VENV/bin/python" -c "import phe; assert phe.__version__ == '$VERSION'" 2>/dev/null; then
	if ! { "${PYTHON:-python3}" -m venv "$VENV" &&
		"$VENV/bin/pip" install --quiet --disable-pip-version-check "phe==$VERSION"; }; then
		CI=${CI:-${QUORATE_REQUIRE_PHE:-}} exec scripts/step.sh --unchecked "exchange of ciphertexts with python-paillier" \
			"it could not be installed"
	fi
fi

scripts/tiers.py build --example phe_interop
EXAMPLE=${CARGO_TARGET_DIR:-target}/full/debug/examples/phe_interop
mkdir -p "$OUT"
"$EXAMPLE" write "$OUT/ours.json"
"$VENV/bin/python" scripts/phe_interop.py "$OUT/ours.json" "$OUT/theirs.json"
"$EXAMPLE" open "$OUT/theirs.json"
