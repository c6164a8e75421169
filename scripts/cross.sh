#!/usr/bin/env bash
# Runs a command in the environment that builds for ARCH: this machine's architecture, or aarch64.
# Usage: cross.sh ARCH COMMAND...
set -euo pipefail

fail() {
    echo "quorate cross: $*" >&2
    exit 1
}

[ $# -ge 2 ] || { sed -n 's/^# Usage/usage/p' "$0" >&2; exit 2; }
arch=$1
shift
[ "$arch" != "$(uname -m)" ] || exec "$@"
[ "$arch" = aarch64 ] || fail "cannot build for $arch; choose $(uname -m) or aarch64"

export CARGO_BUILD_TARGET=aarch64-unknown-linux-gnu DEB_HOST_ARCH=arm64 QUORATE_EMULATOR=qemu-aarch64
# GMP's build reads only the plain CC, so the host's compiler needs variables of its own.
export CC=aarch64-linux-gnu-gcc HOST_CC=cc CC_FOR_BUILD=cc
export NM=aarch64-linux-gnu-nm STRIP=aarch64-linux-gnu-strip
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=$CC

# The image takes libc6:arm64, because the cross compiler's copy gets no security updates.
packages=(gcc-aarch64-linux-gnu libc6-dev-arm64-cross libc6:arm64 libgcc-s1:arm64 qemu-user)
for package in "${packages[@]}"; do
    [ "$(dpkg-query -Wf '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] ||
        fail "$package is missing; run: sudo dpkg --add-architecture arm64 &&" \
            "sudo apt-get update && sudo apt-get install ${packages[*]}"
done
[ -d "$(rustc --print target-libdir --target $CARGO_BUILD_TARGET)" ] ||
    fail "Rust lacks the target; run: rustup target add $CARGO_BUILD_TARGET"
exec "$@"
