# Gives processes a cgroup with a CPU quota, for a benchmark that has `fail` and calls release_groups at its end.
# Needs root.
# shellcheck shell=bash
groups=() own_group="" enabled_cpu="" period_us=${PERIOD_US:-10000}

# Moves this script, and so all that it starts, to a group without a quota.
prepare_groups() {
    if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
        parent=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup) members=cgroup.threads
        if ! grep -qw cpu "$parent/cgroup.subtree_control"; then
            echo +cpu >"$parent/cgroup.subtree_control" ||
                fail "no CPU controller in $parent: use systemd-run --scope -p Delegate=cpu $0"
            enabled_cpu=1
        fi
    else
        parent=/sys/fs/cgroup/cpu$(sed -nE 's/^[0-9]+:([^:]*,)?cpu(,[^:]*)?://p' /proc/self/cgroup) members=tasks
    fi
    confine "" $$
    own_group=${groups[0]} groups=()
}

# The high weight keeps other work in the parent group from delaying the processes.
confine() { # microseconds in each period or "", processes that share them
    local group=$parent/keelson-bench-$2 id
    mkdir "$group" || fail "cannot create $group"
    groups+=("$group")
    if [ "$members" = tasks ]; then
        echo 102400 >"$group/cpu.shares" && echo "$period_us" >"$group/cpu.cfs_period_us" &&
            echo "${1:--1}" >"$group/cpu.cfs_quota_us"
    else # only a threaded group may have a parent with processes
        echo threaded >"$group/cgroup.type" && echo 10000 >"$group/cpu.weight" &&
            echo "${1:-max} $period_us" >"$group/cpu.max"
    fi || fail "cannot set the quota of $group"
    for id in "${@:2}"; do echo "$id" >"$group/cgroup.procs" || fail "cannot move process $id to $group"; done
}

remove_groups() {
    local group
    for group in "${groups[@]}"; do
        # On cgroup v2 the processes have left the cluster's own group, by which `keelson down` finds them.
        xargs -r kill -9 <"$group/$members" 2>/dev/null
        for _ in {1..100}; do rmdir "$group" 2>/dev/null && break || sleep 0.1; done
        [ ! -d "$group" ] || echo "bench: cannot remove $group" >&2
    done
    groups=()
}

release_groups() {
    remove_groups
    [ -z "$own_group" ] || { echo $$ >"$parent/cgroup.procs" && rmdir "$own_group"; }
    [ -z "$enabled_cpu" ] || echo -cpu >"$parent/cgroup.subtree_control"
}
