#!/usr/bin/env bash
# Runs containers of our own runtime in a virtual machine (kernel.sh) with systemd, cgroup v2, swap and AppArmor: the cases of
# tests/unit/runtime_oci_test.c that depend on these.
#   tests/machines/node.sh
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
unit=build/release/unit/runtime_oci_test

if [ -n "${IN_MACHINE:-}" ]; then
    modprobe virtio_blk && mkswap -q /dev/vda && swapon /dev/vda || exit 1
    # AppArmor 4, as in Debian 13, runs crun under a profile of that name.
    echo "profile crun $(command -v crun) flags=(unconfined) {}" | apparmor_parser --replace --skip-cache || exit 1
    echo "first process: $(cat /proc/1/comm), cgroups: $(stat -f -c %T /sys/fs/cgroup), $(grep SwapTotal /proc/meminfo | xargs)"
    [ "$(cat /proc/1/comm) $(stat -f -c %T /sys/fs/cgroup)" = "systemd cgroup2fs" ] || exit 1
    for case in the_memory_limit_holds_after_a_resize image_settings_and_limits_are_seen; do TEST_FILTER=$case "$unit" || exit 1; done
    grep -Fx "keelson-default (enforce)" /sys/kernel/security/apparmor/profiles
    exit
fi

for program in apparmor_parser /lib/systemd/systemd; do
    command -v "$program" >/dev/null || { echo "$program is missing: tools/deps.sh long installs it"; exit 77; }
done
make -j2 --no-print-directory "$unit" || exit 1
tools/images.sh build/test-images >/dev/null && swap=$(mktemp /var/tmp/keelson-swap-XXXXXX) || exit 1
trap 'rm -f "$swap"' EXIT
trap 'exit 130' INT TERM
truncate -s 1G "$swap"
SYSTEMD=1 MEMORY=2G QEMU_ARGUMENTS="-drive file=$swap,if=virtio,format=raw,cache=unsafe" tests/machines/kernel.sh env IN_MACHINE=1 tests/machines/node.sh
