# Faults of whole hosts, and the outages that they cause. Sourced after hosts.bash by a test with `own_mounts`.
# The test defines `pids_of HOST PROCESS`, and `boot HOST`, which starts what does not run.
. tests/e2e/lib/outages.bash
disks=() bursts=()

# The image is in memory, so that the hosts share no disk. Logs stay outside, as in the journal.
own_disk() { # host
    [ -d "$work/images" ] || { mkdir "$work/images" && mount -t tmpfs images "$work/images"; } || fail "a tmpfs"
    mkdir -p "$work/$1" "$work/logs/$1"
    truncate -s 2G "$work/images/$1" && mkfs.ext4 -q -m 0 -J size=8 "$work/images/$1" || fail "a disk"
    disks+=("$1")
    mount_disk "$1"
    rmdir "$work/$1/lost+found" && ln -s "$work/logs/$1" "$work/$1/logs"
}
mount_disk() { mount -o loop,errors=remount-ro,noinit_itable "$work/images/$1" "$work/$1" || fail "mount disk $1"; }
host_pids() { ip netns pids "$name-$1"; }
signal_pids() { xargs -r kill "-$1" 2>/dev/null; }
power_off() { # host; false while a process is left
    host_pids "$1" | signal_pids KILL
    [ -z "$(host_pids "$1")" ]
}

release_hosts() {
    local status=$? i
    trap '' INT TERM
    end_helpers
    [ -z "${E2E_KEEP:-}" ] || { mkdir -p "$E2E_KEEP" && cp -r "$work/logs" "$work/successes" "$E2E_KEEP"; }
    for i in "${disks[@]}"; do
        fsfreeze -u "$work/$i" 2>/dev/null
        power_off "$i"
        umount -l "$work/$i"
    done
    umount -l "$work/images"
    return "$status"
}
trap 'release_hosts; leave; cleanup' EXIT

run_in_bursts() { # host, process IDs; after `rounds` bursts they stay frozen
    (
        left=${rounds:--1}
        while [ -d "$work" ]; do
            kill -STOP "${@:2}"
            [ $((left--)) != 0 ] || read -r <> <(:)
            read -rt 2.9 <> <(:)
            kill -CONT "${@:2}"
            read -rt 0.1 <> <(:)
        done 2>/dev/null
    ) &
    bursts[$1]=$!
    helpers+=("$!")
}
fill_disk() { # host
    fallocate -l 2G "$work/$1/filler" 2>/dev/null
    head -c 64M /dev/zero >>"$work/$1/filler" 2>/dev/null
    [ "$(stat -f -c %a "$work/$1")" -lt 256 ]
}
shift_clock() { echo "${2}000000000 ${2}000000000" >"$work/control.$1.clock"; } # host, seconds; see faults/clock.c

# shellcheck disable=SC2046 # lists of process IDs
begin_fault() { # fault, host
    case $1 in
    none) ;;
    hung-disk) mountpoint -q "$work/$2" && fsfreeze -f "$work/$2" ;;
    full-disk) mountpoint -q "$work/$2" && fill_disk "$2" ;;
    read-only-disk) mount -o remount,abort "$work/$2" && ! touch "$work/$2/filler" 2>/dev/null ;;
    frozen-*) kill -STOP $(pids_of "$2" "${1#frozen-}") ;;
    store-bursts) run_in_bursts "$2" $(pids_of "$2" raftstore) ;;
    dying-bursts) rounds=7 run_in_bursts "$2" $(pids_of "$2" raftstore) ;;
    host-bursts) run_in_bursts "$2" $(host_pids "$2") ;;
    loss) drop_packets "$2" 'numgen random mod 100 < 30' ;;
    large-loss) drop_packets "$2" 'meta length > 1400' ;;
    partition) drop_packets "$2" 'tcp dport 2380' && drop_packets "$2" 'tcp sport 2380' ;;
    clock-ahead) shift_clock "$2" +7200 ;;
    clock-behind) shift_clock "$2" -7200 ;;
    *) false ;;
    esac || fail "cannot begin the fault $1 on host $2"
}
end_fault() { # fault, host
    case $1 in
    hung-disk) fsfreeze -u "$work/$2" ;;
    full-disk) rm "$work/$2/filler" && sync -f "$work/$2" ;; # or the next fault could bring it back
    read-only-disk)                                          # only a reboot repairs this
        until_true 20 "host $2 is off" power_off "$2" >&2
        until_true 20 "its disk is free" umount "$work/$2" >&2
        # A node's mount namespace may keep the failed file system alive.
        cp "$work/images/$2"{,.new} && mv "$work/images/$2"{.new,} && mount_disk "$2"
        boot "$2"
        ;;
    frozen-* | *-bursts)
        [[ $1 == frozen-* ]] || { kill "${bursts[$2]}" && wait "${bursts[$2]}"; }
        host_pids "$2" | signal_pids CONT || true # one may have exited
        ;;
    *loss | partition) pass_packets "$2" ;;
    clock-*) shift_clock "$2" +0 ;;
    esac || fail "cannot end the fault $1 on host $2"
}

# --- outages ---

start_probes() { # host, the arguments of outage_probe.js
    nsenter --net="/run/netns/$name-$1" node tests/e2e/lib/outage_probe.js "${@:2}" >>"$work/successes" &
    helpers+=("$!") probes_pid=$!
}

# Sets `masters`, the first `leader`, the `sick` hosts, and the clients of `all_masters` and `healthy_masters`.
take_layout() { # such as 3-leader, 5-follower or 5-two
    [[ $1 =~ ^([35]-(leader|follower)|5-two)$ ]] || fail "unknown layout $1"
    masters=${1%-*} leader=1 sick=(1)
    [[ $1 != *-follower ]] || leader=$masters
    [[ $1 != *-two ]] || sick=(1 2)
    mapfile -t all_masters < <(seq -f m%g "$masters")
    healthy_masters=("${all_masters[@]:${#sick[@]}}")
}
