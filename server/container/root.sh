#!/usr/bin/env bash
# Lays out what the image holds: both programs, the libraries that they load, and the licences of all.
# Usage: root.sh QUORATE NOTICES.gz FOLDER, with quorate-authority beside QUORATE
set -euo pipefail

[ $# -eq 3 ] || { sed -n 's/^# Usage/usage/p' "$0" >&2; exit 2; }
binary=$1 notices=$2 root=$3/root
here=$(cd "$(dirname "$0")/../.." && pwd)
doc=$root/usr/share/doc
umask 022
# Only an earlier layout is replaced.
if [ -f "$3/.quorate-image" ]; then
    rm -rf "$root" "$3/stores"
elif [ -e "$root" ] || [ -e "$3/stores" ]; then
    echo "$3 has a root or stores that this script did not mark as its own; remove them, or name another folder" >&2
    exit 1
fi
install -D -m 644 /dev/null "${3:?}/.quorate-image"

install -D "$binary" "$root/quorate"
install "$binary-authority" "$root/quorate-authority"
# The authority loads no further library. For another architecture, scripts/cross.sh names the emulator.
list=(ldd)
[ -z "${QUORATE_EMULATOR:-}" ] || list=("$QUORATE_EMULATOR" -E LD_TRACE_LOADED_OBJECTS=1)
"${list[@]}" "$binary" | grep -o '/[^ ]*' | while read -r library; do
    install -D "$library" "$root$library"
done

install -d "$root/etc/ssl/certs"
# Those that Debian ships, without what this machine trusts beside them.
cat /usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
# Without it the C library asks the name server for `localhost`.
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
# SQLite's, for what it sorts.
install -d -m 1777 "$root/tmp"
install -d "$root/var/lib"
install -d -m 700 "$3/stores/quorate"

install -D -m 644 -t "$doc/quorate" "$here"/LICENSE-* "$here/PATENTS.md" "$here/server/deb/copyright"
install -D -m 644 -t "$doc/quorate/docs" "$here/docs/licences.md"
install -D -m 644 "$notices" "$doc/quorate/notices.txt.gz"
for package in libc6 libgcc-s1; do
    install -D -m 644 -t "$doc/$package" "/usr/share/doc/$package/copyright"
done
cp -R /usr/share/common-licenses "$root/usr/share/"
