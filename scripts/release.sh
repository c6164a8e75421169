#!/usr/bin/env bash
# Builds the files of a release from the last commit, reproducibly, into target/dist, or for another
# architecture into target/dist-ARCH.
# Usage: release.sh [ARCH]
set -euo pipefail
cd "$(dirname "$0")/.."

fail() {
    echo "quorate release: $*" >&2
    exit 1
}

# Compilers and packagers record the paths of sources, so every release is built at the same one. It is not below /tmp,
# because cargo obeys the configuration files of all parent folders.
BUILD=/build/quorate
ARCH=${1:-$(uname -m)}
DIST=$PWD/target/dist
PROGRAMS=$BUILD/source/target/release
emulator=()
platform=()
if [ "$ARCH" != "$(uname -m)" ]; then
    DIST=$DIST-$ARCH
    PROGRAMS=$BUILD/source/target/$ARCH-unknown-linux-gnu/release
    emulator=("qemu-$ARCH")
    platform=(--platform linux/arm64)
fi
cross=(scripts/cross.sh "$ARCH")

git diff --quiet HEAD || fail "a release is built from the last commit; commit your changes first"
glibc=$(getconf GNU_LIBC_VERSION)
[ "${glibc##*.}" -le 36 ] || fail "programs linked with $glibc do not run on glibc 2.34; build on Debian 12"
command -v buildah >/dev/null || fail "buildah is missing; run: sudo apt-get install buildah"
# Names the missing tools before anything is compiled.
"${cross[@]}" true
mkdir -p /build 2>/dev/null && [ -w /build ] || fail "cannot write to /build; run: sudo install -d -o $(id -un) /build"
mkdir "$BUILD" || fail "another release is being built; wait for it, or remove $BUILD"
buildah=(buildah --storage-driver vfs --root "$BUILD/images" --runroot "$BUILD/run")
trap '"${buildah[@]}" rmi --all --force >/dev/null; rm -rf "$BUILD"' EXIT
rm -rf "$DIST"

umask 022
mkdir "$BUILD"/{source,cargo,.cargo,dist}
git -c tar.umask=022 archive HEAD | tar -x -C "$BUILD/source"
# Crates are downloaded again, from the caller's mirror if there is one, and checked against Cargo.lock.
find "${CARGO_HOME:-$HOME/.cargo}" -maxdepth 1 -name 'config*' -exec cp {} "$BUILD/cargo" \;
# If the component rust-src is installed, panics of the standard library would name its folder. RUSTFLAGS would replace the
# flags of our own configuration, whereas this file adds to them.
cat >"$BUILD/.cargo/config.toml" <<CONFIG
[target.'cfg(all())']
rustflags = ['--remap-path-prefix=$(rustc --print sysroot)/lib/rustlib/src/rust=/rustc/$(rustc -vV | sed -n 's/^commit-hash: //p')']
CONFIG
unset "${!CARGO_BUILD_@}" "${!CARGO_PROFILE_@}" "${!CARGO_TARGET_@}" CARGO_INCREMENTAL CARGO_ENCODED_RUSTFLAGS RUSTFLAGS CC CFLAGS
unset NM STRIP DEB_HOST_ARCH QUORATE_EMULATOR
QUORATE_COMMIT=$(git rev-parse HEAD | cut -c 1-8)
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export QUORATE_COMMIT SOURCE_DATE_EPOCH CARGO_HOME=$BUILD/cargo GMP_MPFR_SYS_CACHE='' LC_ALL=C.UTF-8 TZ=UTC

cd "$BUILD/source"
make python deb ARCH="$ARCH"
cp target/debian/*.deb target/wheels/release/*.whl "$BUILD/dist"
version=$("${emulator[@]}" "$PROGRAMS/quorate" --version | cut -d ' ' -f 2)
name=$BUILD/dist/quorate-$version-$ARCH
pack=(tar --create --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner)

"${pack[@]}" LICENSE-* -C docs licences.md -C "$PROGRAMS" quorate quorate-authority notices.txt.gz | gzip -9n >"$name.tar.gz"

"${cross[@]}" server/container/root.sh "$PROGRAMS"/{quorate,notices.txt.gz,image}
"${buildah[@]}" build --quiet "${platform[@]}" --timestamp "$SOURCE_DATE_EPOCH" --tag "quorate:$version" \
    --file server/container/Containerfile "$PROGRAMS/image" >/dev/null
# The archives that buildah writes itself contain the current time.
"${buildah[@]}" push --quiet "quorate:$version" "oci:$BUILD/oci:quorate:$version"
"${pack[@]}" --file "$name.oci.tar" -C "$BUILD/oci" blobs index.json oci-layout

"${cross[@]}" "${PYTHON:-python3}" server/deb/sbom.py >"$name.cdx.json"

cd "$BUILD/dist"
sha256sum -- * | tee "$BUILD/SHA256SUMS"
mkdir -p "$DIST"
cp -- * "$BUILD/SHA256SUMS" "$DIST"
echo "The release is in $DIST. Sign SHA256SUMS."
