#!/usr/bin/env bash
# Prints the version of glibc that programs and libraries need, and rejects symbols that glibc 2.34
# (Red Hat Enterprise Linux 9) lacks.
# Usage: glibc.sh FILE...
set -euo pipefail

LIMIT=34
DEBIAN_12=36

[ $# -gt 0 ] || { sed -n 's/^# Usage/usage/p' "$0" >&2; exit 2; }
needed=0
status=0
for file in "$@"; do
    symbols=$(readelf --dyn-syms --wide "$file" | grep -oP '\S+@GLIBC_2\.\d+') ||
        { echo "$file has no symbols of glibc" >&2; exit 2; }
    while read -r symbol; do
        minor=${symbol##*.}
        needed=$((minor > needed ? minor : needed))
        # On a later distribution, the linker binds even strtol and fmod to new versions. No change
        # of our code avoids that.
        if [ "$minor" -gt $DEBIAN_12 ]; then
            echo "note: $file needs $symbol; to run on glibc 2.$LIMIT, build on Debian 12" >&2
        elif [ "$minor" -gt $LIMIT ]; then
            echo "error: $file needs $symbol, and the limit is glibc 2.$LIMIT;" \
                "replace the call, for example with the crate libm" >&2
            status=1
        fi
    done <<<"$symbols"
done
echo "2.$needed"
exit $status
