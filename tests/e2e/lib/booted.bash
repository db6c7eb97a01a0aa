# Hosts that boot in namespaces, each from a disk of its own on a loop device. Their network has no way out.
# Sourced after lib.sh by a test that has set `online` and `own_mounts`.
#   FILE_SYSTEM=xfs or btrfs     instead of ext4. `cut_power` does not work on Btrfs
#   PACKAGE=FILE                 a package for `new_disk_with_package`, which otherwise builds one
. tests/e2e/lib/roots.bash
lan=kb$$ network=172.28.0
firsts=()    # by host: its first process, or "" while it is off
uses_dhcp="" # set by a test whose hosts configure their own addresses
package=${PACKAGE:-}

# All other functions act on the selected host. Host 1 has the address $network.2.
select_host() { # number
    selected=$1 name=$lan-$1 root=$work/root-$1 disk=$work/disk-$1 first=${firsts[$1]:-}
    firsts[$1]=$first
}
select_host 1

at() { # host, command
    local previous=$selected result
    select_host "$1"
    "${@:2}"
    result=$?

    select_host "$previous"
    return "$result"
}

address_of() { echo "$network.$(($1 + 1))"; } # host
on() { nsenter -t "$first" --all --root --wd env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@"; }
must() { out=$(on "$@" 2>&1) || fail "$*: $out"; } # sets `out`
in_network() { nsenter -t "$first" --net "$@"; }
kubectl() { KUBECONFIG=/proc/$first/root/var/lib/keelson/admin.kubeconfig in_network "$kubectl_program" "$@"; }

# --- the network ---

# The test's own servers run in the namespace of the switch, at $network.254.
in_lan() { nsenter --net="/run/netns/$lan" "$@"; }

serve_in_lan() { # program, arguments
    nsenter --net="/run/netns/$lan" "$@" >"$work/$1.log" 2>&1 &
    helpers+=("$!")
}

new_lan() {
    ip netns add "$lan" && ip -n "$lan" -batch - <<END || fail "the switch"
link set lo up
link add switch address 02:00:00:00:00:fe up type bridge
address add $network.254/24 dev switch
END
}

# Each boot gets a new network namespace, without the rules, routes and sysctls of the previous one.
plug_in() {
    ip netns add "$name" && ip -n "$name" -batch - <<END || fail "the host's network"
link set lo up
link add eth0 address 02:00:00:00:00:0$selected up type veth peer name cable$selected netns $lan
END
    ip -n "$lan" link set "cable$selected" master switch up || fail "the host's cable"
    ip netns exec "$name" sysctl -qw net.ipv4.ip_forward=0 || fail "sysctl" # it is inherited from this machine

    [ -n "$uses_dhcp" ] || ip -n "$name" -batch - <<END || fail "the host's address"
address add $(address_of "$selected")/24 dev eth0
route add default via $network.1
END
}

# --- the disk ---

new_disk() { # the arguments of debian_root, without the directory
    ! mountpoint -q "$root" || unmount_disk
    rm -f "$disk"
    truncate -s 8G "$disk" && "mkfs.${FILE_SYSTEM:-ext4}" -q "$disk" >/dev/null || fail "create the disk"
    mount_disk

    debian_root "$root" "$@"
    echo "host-$selected" >"$root/etc/hostname"
}

build_package() { # sets `package`
    tools/images.sh "$work/images" >/dev/null || fail "tools/images.sh"
    out=$(DPKG_DEB_COMPRESSOR_LEVEL=0 tools/deb.sh "$bin" "$work/images" "$(<VERSION)" "$work" 2>&1) || fail "$out"
    package=$(echo "$work"/keelson_*.deb)
}

# Debian 13 with systemd, HAProxy and what the package needs. The package itself is in /root, and is not installed.
# shellcheck disable=SC2120 # most tests need no further packages
new_disk_with_package() { # further packages
    [ -n "$package" ] || build_package

    new_disk trixie systemd-sysv dbus linux-sysctl-defaults haproxy \
        "$(dpkg-deb --field "$package" Depends)" "$(dpkg-deb --field "$package" Recommends)" "$@"
    cp "$package" "$root/root/" || fail "copy the package"
}

mount_disk() { mkdir -p "$root" && mount -o loop "$disk" "$root" || fail "mount the disk"; }
is_disk_detached() { [ -z "$(losetup --associated "$disk")" ]; }

# The kernel releases the mounts of a host some time after its last process.
unmount_disk() {
    umount "$root" || fail "unmount the disk"
    until_true 20 "the disk is detached" is_disk_detached
}

# --- power ---

power_on() { # yes: only cgroup v2; the first program and its arguments
    plug_in
    sync --file-system "$root"

    boot "$root" "$name" "$@"
    firsts[selected]=$first
}

start_systemd() { # yes: only cgroup v2, in which pods run only if this machine has it too ($v2)
    local options=()
    [ "$1" = yes ] || options=(SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1 systemd.unified_cgroup_hierarchy=0)

    power_on "$1" /sbin/init "${options[@]}"
}

await_systemd() { until_true 60 "host-$selected runs" on systemctl is-system-running; }
boot_systemd() { start_systemd "$1" && await_systemd; }

# Kills all processes. The disk keeps all their writes.
off() {
    [ -n "$first" ] || return 0
    ip -n "$lan" link del "cable$selected" # first, because a host without power closes no connection
    halt "$first" "$name"

    first="" firsts[selected]=""
    ip netns del "$name"
}

shut_down() { # seconds that it may take
    on systemctl --no-block poweroff
    until_true "$1" "the host has shut down" test ! -e "/proc/$first"
    off
}

unsynced_file_has_survived() { fail "an unsynced file has survived the power cut"; }

mount_after_power_cut() {
    unmount_disk
    mount_disk

    [ ! -s "$root/unsynced" ] || unsynced_file_has_survived
    rm -f "$root/unsynced"
}

# Kills all processes. The disks lose what they have not synced, all at the same moment.
cut_power_of() { # hosts
    local host
    for host; do echo data >"$work/root-$host/unsynced" || fail "write to the disk"; done
    "${bin%/bin}/faults/powercut" "${@/#/$work/root-}" || fail "cut the power"

    for host; do at "$host" off; done
    for host; do at "$host" mount_after_power_cut; done
}

cut_power() { cut_power_of "$selected"; }

remove_host() { # the test's exit code
    [ "$1" = 0 ] || [ -z "$first" ] || on journalctl -q --no-pager -n 40 -t keelson -t systemd

    off
    ! mountpoint -q "$root" || umount --lazy "$root"

    if [ "$1" != 0 ] && [ -n "${E2E_KEEP:-}" ] && [ -e "$disk" ]; then
        mkdir -p "$E2E_KEEP" && mv "$disk" "$E2E_KEEP/"
    fi
}

leave() {
    local status=$? host
    trap '' INT TERM PIPE
    [ -z "$first" ] || firsts[selected]=$first # a boot may have been interrupted

    for host in "${!firsts[@]}"; do at "$host" remove_host "$status"; done
    ip netns del "$lan"
    return "$status"
}
trap 'leave; cleanup' EXIT
new_lan
