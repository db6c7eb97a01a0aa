#!/usr/bin/env bash
# Checks the build for arm64 under QEMU. tests/check-all runs it, after `tools/deps.sh arm64-machine` and `make ARCH=arm64`.
#   tests/machines/arm64.sh units [NAME...]    the unit tests, except those of arm64_needs_kernel.txt
#   tests/machines/arm64.sh machine [NAME...]  those, on a virtual machine
#   tests/machines/arm64.sh sim                a seed gives the same history as on this machine
#   tests/machines/arm64.sh packages           the package and the archive hold only arm64's code, and their programs start
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/support/arm64.bash
. tests/support/script.bash
make_work "${TMPDIR:-/tmp}/keelson-arm64"
skipped=tests/machines/arm64_needs_kernel.txt

# A test with a skipped case runs its other cases one by one.
unit() { # name
    local listed cases="*" one
    listed=$(awk -v test="$1" '$1 == test { print $2 }' "$skipped")
    [ "$listed" != '*' ] || { echo "skip   $1" && return; }
    [ -z "$listed" ] || cases=$(grep -rhoP --include="$1.c" 'cmocka_unit_test\w*\(\K\w+' tests/unit | grep -vxF "$listed")
    while read -r one; do
        TEST_FILTER=$one timeout --foreground -k 5 900 tests/isolated "$emulator" "build/arm64/unit/$1" >"$work/$1" 2>&1 </dev/null &&
            grep -q '^\[ RUN ' "$work/$1" || { tail -n 30 "$work/$1" && echo "FAILED $1" && return 1; }
    done <<<"$cases"
    echo "ok     $1${listed:+, without ${listed//$'\n'/, }}"
}

units() {
    local all name
    all=$(find tests/unit -name '*_test.c' -printf '%f\n' | sed 's/\.c$//' | sort)
    for name in $(awk '/^[a-z]/ { print $1 }' "$skipped"); do
        grep -qx "$name" <<<"$all" || fail "$skipped names $name, which does not exist"
    done
    export -f unit
    export work skipped emulator
    # shellcheck disable=SC2016 # the inner shell expands it
    xargs -P "$(nproc)" -n 1 bash -c 'unit "$0"' <<<"${*:-$all}"
}

machine() {
    local names="$*" rows
    mapfile -t rows < <(grep -E "^(${names// /|})\\b" "$skipped")
    [ "${#rows[@]}" -gt 0 ] || fail "$skipped has no row for $names"
    KEELSON_CROSS=arm64 tools/images.sh build/arm64/test-images
    mkfs.ext4 -q -O ^has_journal "$work/disk" 4G # tmpfs lacks users' extended attributes
    ARM64=1 MEMORY=2G TMP_DISK=/dev/vda QEMU_ARGUMENTS="-drive file=$work/disk,if=virtio,format=raw,cache=unsafe" \
        tests/machines/kernel.sh bash tests/machines/arm64_guest.sh "${rows[@]}"
}

sim() {
    local kind seed here there
    for kind in "" --store --witness; do
        for seed in $(seq "${SEEDS:-20}"); do
            here=$(build/release/sim $kind --seed "$seed" 2>&1) || fail "sim $kind --seed $seed: $here"
            there=$("$emulator" build/arm64/sim $kind --seed "$seed" 2>&1) || fail "sim $kind --seed $seed on arm64: $there"
            grep -qE '[0-9a-f]{16}' <<<"$here" || fail "sim prints no hash: $here"
            [ "$here" = "$there" ] || fail "sim $kind --seed $seed: '$here' here, but '$there' on arm64"
        done
    done
    echo "the last history: $there"
}

only_arm64() { # directory
    local machines
    machines=$(find "$1" -type f -exec readelf -h {} + 2>/dev/null | sed -n 's/^ *Machine: *//p' | sort -u || true)
    [ "$machines" = AArch64 ] || fail "$1 has code for: $machines"
}

packages() {
    local deb=build/keelson_0.0.1_arm64.deb lib=$work/keelson-0.0.1-linux-arm64/lib/keelson blob program
    make --no-print-directory ARCH=arm64 VERSION=0.0.1 deb dist
    [ "$(dpkg-deb --field "$deb" Architecture)" = arm64 ] || fail "the package's architecture"
    grep -qE 'libc6 \(>= .*libssl3' <<<"$(dpkg-deb --field "$deb" Depends)" || fail "the package depends on: $(dpkg-deb --field "$deb" Depends)"
    dpkg-deb --extract "$deb" "$work/deb"
    tar -C "$work" -xzf build/keelson-0.0.1-linux-arm64.tar.gz
    mkdir "$work/layers"
    for blob in "$lib"/images/blobs/sha256/*; do
        if gzip -t "$blob" 2>/dev/null; then tar -C "$work/layers" -xzf "$blob"; else jq -r '.architecture // empty' "$blob" >>"$work/architectures"; fi
    done
    [ "$(sort -u "$work/architectures")" = arm64 ] || fail "the images are for: $(cat "$work/architectures")"
    for directory in "$work/deb" "$lib" "$work/layers"; do only_arm64 "$directory"; done
    QEMU_LD_PREFIX=$work/layers "$emulator" "$work/layers/usr/bin/curl" --version >/dev/null || fail "the demo image's curl"

    mkdir "$work/glibc" # all that a host needs for the archive
    target_query -L libc6 | grep -v /gconv/ | sed "s,^$sysroot/,," | tar -C "$sysroot" --no-recursion --dereference --hard-dereference -cf - -T - | tar -C "$work/glibc" -xf -
    for program in keelson rsctl raftstore apiserver controllers scheduler nodeagent netproxy ingress; do
        "$emulator" "$work/deb/usr/lib/keelson/$program" --help >/dev/null || fail "the package's $program"
        QEMU_LD_PREFIX=$work/glibc "$emulator" "$lib/$program" --help >/dev/null || fail "the archive's $program"
    done
    for program in crun curl zstd sysctl; do # nft needs a netlink socket that qemu-user lacks
        QEMU_LD_PREFIX=$work/glibc "$emulator" -E "LD_LIBRARY_PATH=$lib/carried/lib" "$lib/carried/bin/$program" --version >/dev/null ||
            fail "the archive's $program"
    done
}

case "${1:-}" in
units | machine | sim | packages) "$@" ;;
*) echo "usage: tests/machines/arm64.sh units [NAME...] | machine [NAME...] | sim | packages" >&2 && exit 2 ;;
esac
