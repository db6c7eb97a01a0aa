# One host that boots in namespaces from a disk of its own, ext4 on a loop device at $root. Its address is $network.2,
# and its network has no way out. Sourced after lib.sh by a test that has set `online` and `own_mounts`.
. tests/e2e/lib/roots.bash
name=kb$$ network=172.28.0 root=$work/root
first="" # the host's first process

on() { nsenter -t "$first" --all --root --wd env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@"; }
must() { out=$(on "$@" 2>&1) || fail "$*: $out"; } # sets `out`
in_network() { nsenter -t "$first" --net "$@"; }
kubectl() { KUBECONFIG=/proc/$first/root/var/lib/keelson/admin.kubeconfig in_network "$kubectl_program" "$@"; }

# --- the disk ---

new_disk() { # the arguments of debian_root, without the directory
    ! mountpoint -q "$root" || unmount_disk
    rm -f "$work/disk"
    truncate -s 8G "$work/disk" && mkfs.ext4 -q "$work/disk" || fail "create the disk"
    mount_disk

    debian_root "$root" "$@"
    echo host-1 >"$root/etc/hostname"
}

# Debian 13 with systemd, HAProxy and what the package needs. The package itself is in /root, and is not installed.
new_disk_with_package() {
    local package
    tools/images.sh "$work/images" >/dev/null || fail "tools/images.sh"
    out=$(DPKG_DEB_COMPRESSOR_LEVEL=0 tools/deb.sh "$bin" "$work/images" "$(<VERSION)" "$work" 2>&1) || fail "$out"
    package=$(echo "$work"/keelson_*.deb)

    new_disk trixie systemd-sysv dbus linux-sysctl-defaults haproxy \
        "$(dpkg-deb --field "$package" Depends)" "$(dpkg-deb --field "$package" Recommends)"
    mv "$package" "$root/root/" || fail "copy the package"
}

mount_disk() { mkdir -p "$root" && mount -o loop "$work/disk" "$root" || fail "mount the disk"; }
is_disk_detached() { [ -z "$(losetup --associated "$work/disk")" ]; }

# The kernel releases the mounts of a host some time after its last process.
unmount_disk() {
    umount "$root" || fail "unmount the disk"
    until_true 20 "the disk is detached" is_disk_detached
}

# --- power ---

# Each boot gets a new network namespace, without the rules, routes and sysctls of the previous one.
power_on() { # yes: only cgroup v2; the first program and its arguments
    ip netns add "$name" && ip -n "$name" -batch - <<END || fail "the host's network"
link set lo up
link add eth0 up type veth peer name cable
link set cable arp off up
address add $network.2/24 dev eth0
route add default via $network.1
END
    ip netns exec "$name" sysctl -qw net.ipv4.ip_forward=0 || fail "sysctl" # it is inherited from this machine

    sync --file-system "$root"
    boot "$root" "$name" "$@"
}

boot_systemd() { # yes: only cgroup v2, in which pods run only if this machine has it too ($v2)
    local options=()
    [ "$1" = yes ] || options=(SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1 systemd.unified_cgroup_hierarchy=0)

    power_on "$1" /sbin/init "${options[@]}"
    until_true 60 "the system runs" on systemctl is-system-running
}

# Kills all processes. The disk keeps all their writes.
off() {
    [ -n "$first" ] || return 0
    halt "$first" "$name"
    first=""
    ip netns del "$name"
}

# Kills all processes. The disk loses what they have not synced.
cut_power() {
    echo data >"$root/unsynced" && "${bin%/bin}/faults/powercut" "$root" || fail "cut the power"
    off

    unmount_disk
    mount_disk
    [ ! -s "$root/unsynced" ] || fail "an unsynced file has survived the power cut"
    rm -f "$root/unsynced"
}

leave() {
    local status=$?
    trap '' INT TERM PIPE
    [ "$status" = 0 ] || [ -z "$first" ] || on journalctl -q --no-pager -n 40 -u 'keelson-*'

    off
    ! mountpoint -q "$root" || umount --lazy "$root"

    if [ "$status" != 0 ] && [ -n "${E2E_KEEP:-}" ] && [ -e "$work/disk" ]; then
        mkdir -p "$E2E_KEEP" && mv "$work/disk" "$E2E_KEEP/"
    fi
    return "$status"
}
trap 'leave; cleanup' EXIT
