#!/usr/bin/env bash
# Runs tests/differential/node in a virtual machine (kernel.sh) with systemd, cgroup v2, swap and AppArmor. The machine is emulated and
# slow, so by default only the pods run that depend on these: cgroups, limits, mounts, devices, OOM, signals. RESULTS and SIDES work as there.
#   tests/machines/node.sh [PATTERN]
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
pattern=${1:-'^(plain|privileged-plain|resources-(burstable|sidecar|classes)|resize-up|oom(-child)?|empty-memory-limit|apparmor-default)$'}

if [ -n "${IN_MACHINE:-}" ]; then
    echo "first process: $(cat /proc/1/comm), cgroups: $(stat -f -c %T /sys/fs/cgroup)"
    modprobe -a virtio_blk ext4 crc32c_generic && mkswap -q /dev/vda && swapon /dev/vda && mount /dev/vdb /tmp && chmod 1777 /tmp || exit 1
    mkdir /run/results && mount -t 9p -o trans=virtio,version=9p2000.L results /run/results || exit 1
    # AppArmor 4, as in Debian 13, runs crun under a profile of that name.
    echo "profile crun $(command -v crun) flags=(unconfined) {}" | apparmor_parser --replace --skip-cache || exit 1
    RESULTS=/run/results E2E_PATIENCE=20 PODS_AT_ONCE=3 exec tests/differential/node "$pattern"
fi

kubelet=$(tools/deps_kube.sh folder)/kubelet-1.34.3
for program in "$kubelet" containerd apparmor_parser /lib/systemd/systemd; do
    command -v "$program" >/dev/null || { echo "$program is missing: tools/deps.sh long installs it"; exit 77; }
done
mkdir -p build && work=$(mktemp -d "$PWD/build/machine-XXXXXX") || exit 1 # the machine has its own /tmp and home directory
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
results=${RESULTS:-$work/results}
mkdir -p "$results" && cp "$kubelet" "$work/kubelet" && tools/images.sh build/images >/dev/null || exit 1
truncate -s 1G "$work/swap" && truncate -s 8G "$work/disk" && mkfs.ext4 -q "$work/disk" || exit 1
SYSTEMD=1 MEMORY=4G QEMU_ARGUMENTS="-drive file=$work/swap,if=virtio,format=raw,cache=unsafe -drive file=$work/disk,if=virtio,format=raw,cache=unsafe \
-virtfs local,path=$results,mount_tag=results,security_model=none" \
    tests/machines/kernel.sh env IN_MACHINE=1 KUBELET="$work/kubelet" SIDES="${SIDES:-containerd own}" PATH="$(dirname "$(command -v containerd)"):/usr/sbin:/usr/bin:/sbin:/bin" \
    tests/machines/node.sh "$pattern"
