# What this machine permits a test, found by trying. Sourced by tests/e2e/lib/lib.sh and by the runner.
[[ :$PATH: == *:/usr/sbin:* ]] || PATH+=:/usr/sbin # Debian leaves it out for ordinary users

describe_permission() { # name
    case $1 in
    namespaces) echo "network namespaces" ;; # also devices, routes and firewall rules in them
    mounts) echo "mounts" ;;
    containers) echo "containers" ;;
    loop-devices) echo "loop devices" ;;
    users) echo "acting as another user" ;;
    tracing) echo "tracing a process" ;;
    *) return 1 ;;
    esac
}

can_make_cgroup() {
    local parent made
    for parent in /sys/fs/cgroup/pids /sys/fs/cgroup; do
        made=$(mktemp -d "$parent/keelson-probe-XXXXXX") && rmdir "$made" && return
    done
}

try_permission() { # name
    case $1 in
    namespaces) unshare --net --mount ip link add probe type veth ;;
    mounts) unshare --mount mount -t tmpfs probe /tmp ;;
    containers) try_permission namespaces && unshare --pid --fork --mount-proc true && can_make_cgroup ;;
    loop-devices) try_permission mounts && [ -w "$(losetup --find)" ] ;;
    users) setpriv --reuid 65533 --regid 65533 --clear-groups true ;;
    tracing) strace true ;;
    esac
} >/dev/null 2>&1

# CAP_NET_ADMIN (12), CAP_SYS_MODULE (16) and CAP_SYS_ADMIN (21) in the initial user namespace: root on a machine, or
# in a privileged container. Other capabilities do not count, because some virtual machines lack one.
has_full_privileges() {
    local wanted=$((1 << 12 | 1 << 16 | 1 << 21)) users
    read -r _ _ users </proc/self/uid_map
    [ "$users" = 4294967295 ] && [[ $(</proc/self/status) =~ CapEff:.([0-9a-f]+) ]] &&
        [ $((16#${BASH_REMATCH[1]} & wanted)) = "$wanted" ]
}

# With full privileges the answer is always yes, so that a test fails there instead of being skipped.
permits() { # name
    describe_permission "$1" >/dev/null || { echo "FAILED: $1 is not a permission of ${BASH_SOURCE[0]}" && exit 1; }
    has_full_privileges || try_permission "$1"
}

# Ends the test as skipped, unless the machine permits all of these.
needs() { # names…
    local name denied=""
    for name; do permits "$name" || denied+=", $(describe_permission "$name")"; done
    [ -n "$denied" ] || return 0
    echo "this machine does not permit ${denied#, }"
    exit 77
}

# For one check of a test that goes on without it. The runner counts this line.
can_check() { # what, name
    permits "$2" || { echo "skipped: $1: this machine does not permit $(describe_permission "$2")" && false; }
}

# Tests without network namespaces share one loopback. There, this moves a test's first port to a range of 50 that is
# locked until all its processes have exited.
own_ports() { # name of the variable
    local first lock locks=${TMPDIR:-/tmp}/keelson-test-ports-$UID
    [ "${KEELSON_ISOLATED:-}" = denied ] || return 0
    mkdir -p "$locks"
    for ((first = 28000; first < 32700; first += 50)); do
        exec {lock}>>"$locks/$first" || break
        flock -n "$lock" && printf -v "$1" %s "$first" && return
        exec {lock}>&-
    done
    echo "FAILED: cannot lock a range of ports in $locks"
    exit 1
}
