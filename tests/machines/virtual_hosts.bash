# Boots the hosts of booted.bash in QEMU, each with its own kernel and clock. They keep that file's disks and switch,
# so their network has no way out. This file replaces its `on`, `power_on`, `off`, `cut_power` and `remove_host`.
. tests/machines/qemu.bash
[ "$(uname -m)" = x86_64 ] || fail "this is for x86_64"
need_programs long "${qemu[0]}" ssh

# An emulated machine is too slow for the timeouts of its processes. So all its clocks run at a fraction of the real
# speed. A clock that counts instructions would not do, because it stays behind those of the idle machines.
# A test with only one machine sets VIRTUAL_TIME=1 to get such a clock.
if [ -n "${VIRTUAL_TIME:-}" ]; then
    emulator=("${qemu[@]}" "${emulated[@]}" -icount shift=0)
else
    faketime=/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1
    [ -e "$faketime" ] || fail "libfaketime is missing: tools/deps.sh long installs it"
    emulator=(env "LD_PRELOAD=$faketime" "FAKETIME=+0 x${CLOCK_SPEED:-0.2}" FAKETIME_DISABLE_SHM=1)
    emulator+=("${qemu[@]}" "${emulated[@]}")
fi

ssh-keygen -q -t ed25519 -N '' -f "$work/id_ed25519" || fail ssh-keygen
cat >"$work/ssh_config" <<END
User root
BatchMode yes
IdentityAgent none
IdentityFile $work/id_ed25519
UserKnownHostsFile $work/known_hosts
ConnectTimeout 60
ServerAliveInterval 60
ControlMaster auto
ControlPath $work/ssh-%h
ControlPersist 600
END

ssh_to_host() { in_lan ssh -F "$work/ssh_config" "$(address_of "$selected")" "$@"; }
on() { ssh_to_host -- "${*@Q}"; }

# The disks are copies of one system, so they share a host key. Each host can log in to the others.
allow_ssh() {
    echo "$network.* $(<"$root/etc/ssh/ssh_host_ed25519_key.pub")" >>"$work/known_hosts"
    install -D -m 600 -t "$root/root/.ssh" "$work"/{id_ed25519,known_hosts} &&
        cp "$work/id_ed25519.pub" "$root/root/.ssh/authorized_keys" || fail "copy the keys"
}

in_root() { out=$(env -u TMPDIR chroot "$root" "$@" 2>&1) || fail "$*: $out"; }

# The disk stays mounted at $root until the first boot.
new_machine() { # further packages
    new_disk_with_package linux-image-cloud-amd64 udev apparmor openssh-server "$@"
    cp "$root/vmlinuz" "$work/" || fail "copy the kernel"
    allow_ssh

    echo "nameserver $network.254" >"$root/etc/resolv.conf"
    printf '%s\n' '127.0.0.1 localhost' "127.0.1.1 host-$selected" >"$root/etc/hosts" # as Debian's installer does
    tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"

    # These only cost time under emulation.
    rm -r "$root"/var/lib/apt/lists/* "$root/etc/apt/sources.list"
    find "$root/etc/apparmor.d" -maxdepth 1 -type f ! -name crun ! -name runc -delete # the profiles of other programs
    rm "$root"/usr/lib/systemd/system-generators/*
    in_root systemctl mask timers.target getty.target haproxy e2scrub_reap ldconfig user@.service \
        NetworkManager-dispatcher

    ip -n "$lan" tuntap add "cable$selected" mode tap && ip -n "$lan" link set "cable$selected" master switch up ||
        fail "the host's cable"
}

# That kernel has NVMe and ext4 built in, so it needs no initrd. Its check of the timer fails with a slow clock.
kernel_options="root=/dev/nvme0n1 rw rootwait console=ttyS0 quiet net.ifnames=0 no_timer_check $fast"

power_on() { # further arguments of QEMU
    local machine=("${emulator[@]}")
    ! kvm_boots "$work/vmlinuz" || machine=("${qemu[@]}" "${kvm[@]}")
    ! mountpoint -q "$root" || unmount_disk
    echo "  host-$selected boots with ${machine[*]: -4}"

    nsenter --net="/run/netns/$lan" "${machine[@]}" -m "${MEMORY:-1G}" -nodefaults -display none -no-reboot \
        -kernel "$work/vmlinuz" -append "$kernel_options" \
        -drive "file=$disk,id=disk,if=none,format=raw,cache=unsafe" -device nvme,drive=disk,serial=1 \
        -netdev "tap,id=lan,ifname=cable$selected,script=no,downscript=no" \
        -device "virtio-net-pci,netdev=lan,mac=02:00:00:00:00:0$selected,romfile=" -device virtio-rng-pci \
        -serial stdio -monitor "unix:$work/monitor-$selected,server,nowait" "$@" \
        </dev/null >>"$work/console-$selected.log" 2>&1 &
    echo "$!" >"$work/qemu-$selected"
    disown
}

has_exited() { ! grep -qsE '^State:.[^Z]' "/proc/$1/status"; } # process

off() {
    local pid
    [ -e "$work/qemu-$selected" ] || return 0
    pid=$(<"$work/qemu-$selected")
    ! is_own_process "$pid" || kill -9 "$pid"
    until_true 20 "host-$selected is off" has_exited "$pid"

    ssh_to_host -O exit 2>/dev/null
    rm "$work/qemu-$selected"
}

# The guest's page cache is lost. The disk keeps what it has received, even without a flush.
cut_power() { off; }

remove_host() { # the test's exit code
    [ "$1" = 0 ] || [ "$1" = 130 ] || on journalctl -q --no-pager -n 40 -t keelson -t systemd
    off
    ! mountpoint -q "$root" || umount --lazy "$root"
}
