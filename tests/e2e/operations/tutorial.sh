#!/usr/bin/env bash
# Runs docs/tutorial.md on Debian 13 with systemd, booted in namespaces. tests/machines/tutorial_host.sh has the checks.
# With MACHINE=1 the host is a virtual machine with cgroup v2 and AppArmor. Needs root and a Debian mirror.
# check-all: package
# release build: the package has it
online=1 own_mounts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/booted.bash
script=tests/machines/tutorial_host.sh

in_namespaces() {
    boot_systemd "$v2"
    on env -C /root "E2E_PATIENCE=$patience" timeout --foreground 600 bash "$script" </dev/null
}

# The network card is connected to an empty hub.
in_machine() {
    install_with "$root" udev apparmor
    printf '%s\n' '[Match]' Driver=virtio_net '[Network]' "Address=$network.2/24" "Gateway=$network.1" \
        >"$root/etc/systemd/network/lan.network"
    chroot "$root" systemctl -q enable systemd-networkd || fail "enable networkd"
    unmount_disk

    ROOT_DISK=$work/disk MEMORY=1536M VIRTUAL_TIME=1 \
        QEMU_ARGUMENTS="-netdev hubport,id=lan,hubid=0 -device virtio-net-pci,netdev=lan,romfile=" \
        tests/machines/kernel.sh env -C /root MACHINE=1 bash "$script"
}

step "a host"
new_disk_with_package
cp --parents "$script" tests/e2e/lib/{lib.sh,oom.bash} docs/tutorial.md "$root/root/" &&
    cp examples/notes.yaml "$root/root/" && cp "$kubectl_program" "$root/usr/local/bin/kubectl" || fail "copy the files"

if [ -n "${MACHINE:-}" ]; then in_machine; else in_namespaces; fi
