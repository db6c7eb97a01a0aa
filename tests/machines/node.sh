#!/usr/bin/env bash
# Runs containers in a virtual machine (kernel.sh) with systemd, cgroup v2, swap and AppArmor.
#   tests/machines/node.sh                   the cases of tests/unit/nodeagent/oci/runtime_oci_test.c that depend on these
#   tests/machines/node.sh pods [PATTERN]    tests/differential/node, with its variables RESULTS, SIDES and SHARD
#   tests/machines/node.sh pressure          tests/long/node/eviction_order.sh, with its variable E2E_AGENT
# Without SHARD, `pods` runs all pods that can depend on the host, which takes about 50 minutes.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
unit=build/release/unit/runtime_oci_test

if [ -n "${IN_MACHINE:-}" ]; then
    mkswap -q /dev/vda && swapon /dev/vda || exit 1
    # AppArmor 4, as in Debian 13, runs crun under a profile of that name.
    echo "profile crun $(command -v crun) flags=(unconfined) {}" | apparmor_parser --replace --skip-cache || exit 1
    echo "first process: $(cat /proc/1/comm), cgroups: $(stat -f -c %T /sys/fs/cgroup), $(grep SwapTotal /proc/meminfo | xargs)"
    [ "$(cat /proc/1/comm) $(stat -f -c %T /sys/fs/cgroup)" = "systemd cgroup2fs" ] || exit 1
    if [ $# != 0 ]; then
        dmesg --console-off
        # Context switches and garbage collection are expensive in the emulator.
        echo 2000000 >/proc/$$/timerslack_ns
        export E2E_PATIENCE=6 GOGC=400
        [ "$1" != pods ] || exec chrt --batch 0 tests/differential/node "${@:2}"
        modprobe loop && exec chrt --batch 0 bash tests/long/node/eviction_order.sh
        exit 1
    fi
    # Containers also run on a host that lacks the parser.
    parser=$(command -v apparmor_parser) && mount --bind /dev/null "$parser" || exit 1
    TEST_FILTER=the_memory_limit_holds_after_a_resize "$unit" && umount "$parser" || exit 1
    ! grep keelson-default /sys/kernel/security/apparmor/profiles || exit 1
    TEST_FILTER=image_settings_and_limits_are_seen "$unit" || exit 1
    TEST_FILTER=a_hardened_container_signals_its_processes "$unit" || exit 1
    grep -Fx "keelson-default (enforce)" /sys/kernel/security/apparmor/profiles || exit 1

    # From 1.14 on, crun stacks the profile on its own. Debian 12's is older.
    echo "profile runc flags=(unconfined) {}" | apparmor_parser --replace --skip-cache || exit 1
    for label in {crun,runc,unconfined}//\&keelson-default; do
        aa-exec -p "$label" -- sh -c 'sleep 100 & kill $! && ! kill -0 1 2>/dev/null' || exit 1
    done

    opens() { aa-exec -p keelson-default -- perl -e 'socket(S, $ARGV[0], 5, 0) or print $!' "$1"; } # family
    modprobe af_alg && [ "$(opens 1):$(opens 38):$(opens 40)" = ":Permission denied:Permission denied" ]
    exit
fi

. tests/support/script.bash
need_programs long apparmor_parser mkfs.ext4 /lib/systemd/systemd
make_work /var/tmp/keelson-node
variables=(IN_MACHINE=1)
mkdir -p "$work/files/kube"
case ${1:-} in
pods | pressure)
    # The machine has its own /root, where the kubelet usually is.
    [ "$1" != pods ] || : "${KUBELET:=$(tests/support/kube_apiserver.sh 1.37.3)/kubelet}"
    cp "${KUBELET:-$(tools/deps_kube.sh folder)/kubelet-1.34.3}" "$work/files/kube/kubelet" || {
        echo "the kubelet is missing: see tools/deps.sh long, and tests/support/kube_apiserver.sh"
        exit 1
    }
    mkdir -p "${RESULTS:=$work/results}" && SHARE=$(realpath "$RESULTS") || exit 1
    export SHARE MEMORY=4G VIRTUAL_TIME=1 AT_MOST=${AT_MOST:-10000}
    tests/differential/node --prepare || exit
    variables+=("PATH=$PATH" KEELSON_CACHE=/tmp "RESULTS=$SHARE" "SIDES=${SIDES:-}" "SHARD=${SHARD:-1/1}")
    variables+=("E2E_AGENT=${E2E_AGENT:-}" KUBELET=/tmp/kube/kubelet)
    ;;
"")
    make -j2 --no-print-directory "$unit" && tools/images.sh build/test-images >/dev/null || exit 1
    export MEMORY=2G
    ;;
*)
    echo "$1: the argument must be pods or pressure" >&2
    exit 2
    ;;
esac
truncate -s 1G "$work/swap" && truncate -s 8G "$work/disk" && mkfs.ext4 -q -O ^has_journal -d "$work/files" "$work/disk" || exit 1
SYSTEMD=1 TMP_DISK=/dev/vdb QEMU_ARGUMENTS="-drive file=$work/swap,if=virtio,format=raw,cache=unsafe -drive file=$work/disk,if=virtio,format=raw,cache=unsafe" \
    tests/machines/kernel.sh env "${variables[@]}" tests/machines/node.sh "$@"
