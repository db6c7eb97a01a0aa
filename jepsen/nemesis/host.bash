# The steps of a fault that run on the affected host. lib.sh sends this text with each call, so a host needs no copy of it and may
# run another release. It must stay POSIX shell, because `sh` runs it. The arguments are a function or a command, and its arguments.
#
# A timer is a script in a directory of the host, MEMBER@FAULT@UNIQUE.timer, and a process that runs it. The process undoes the fault
# when the time is over, and exits early when the file is removed. It depends on no connection and on no other machine.

# Prints the start time of a process, unless it has exited. A zombie with further threads still holds its files and locks.
started() { # pid
    stat=$(cat "/proc/$1/stat" 2>/dev/null) || return 1
    # shellcheck disable=SC2086 # fields
    set -- ${stat##*) }
    { [ "$1" != Z ] || [ "${18}" -gt 1 ]; } && [ "$1" != X ] && echo "${20}"
}

store_pid() { # pid file, systemd unit
    pid='' ticks=''
    if [ -e "$1" ]; then
        read -r pid ticks <"$1"
    elif [ -n "$2" ] && [ -d /run/systemd/system ]; then
        pid=$(systemctl show -p MainPID --value -- "$2")
    fi
    case $pid in '' | 0* | 1 | *[!0-9]*) return 1 ;; esac
    now=$(started "$pid") && [ "${ticks:-$now}" = "$now" ] && echo "$pid"
}

store_signal() { # pid file, systemd unit, signal
    pid=$(store_pid "$1" "$2") || return 4
    kill -s "$3" "$pid"
}

# Stops the store so that its supervisor does not restart it. Returns 4 if it was not running.
store_end() { # pid file, systemd unit, yes if keelson's supervisor watches the pid file, signal
    pid=$(store_pid "$1" "$2") && born=$(started "$pid") || return 4
    if [ ! -e "$1" ]; then
        kill -s "$4" "$pid" && systemctl stop -- "$2" || return 1
        systemctl reset-failed -- "$2" 2>/dev/null
    else
        [ "$3" != yes ] || rm -f "$1"
        kill -s "$4" "$pid"
    fi
    tries=500
    while [ "$(started "$pid")" = "$born" ]; do
        if [ $((tries -= 1)) = 0 ]; then
            [ "$3" != yes ] || echo "$pid $born" >"$1"
            return 1
        fi
        sleep 0.02
    done
}

# Delays each write and sync of a running process's files, until the tracer gets a signal. Returns 4 if it cannot attach.
delay_syncs() { # pid, microseconds
    calls=pwrite64,pwritev,pwritev2,fsync,fdatasync
    KEELSON_CHAOS=1 setsid strace -f -I2 -p "$1" -o /dev/null -e "trace=$calls" -e "inject=$calls:delay_enter=$2" \
        </dev/null >/dev/null 2>&1 &
    tries=250
    until grep -qx "TracerPid:.$!" "/proc/$1/status"; do
        [ $((tries -= 1)) -gt 0 ] || {
            kill $! 2>/dev/null
            return 4
        }
        sleep 0.02
    done
}

# A container's processes are those whose cgroup has its ID in the path.
container_pids() { # container's ID…
    grep -lsF "$(printf '%s\n' "$@")" /proc/[0-9]*/cgroup | cut -d/ -f3
}

# Repeats the signal until all processes obey, because one may fork meanwhile. Returns 4 if none runs.
containers_signal() { # KILL, STOP or CONT; container's ID…
    signal=$1 tries=200
    shift
    pids=$(container_pids "$@")
    [ -n "$pids" ] || return 4
    while [ -n "$pids" ]; do
        # shellcheck disable=SC2086 # numbers
        kill -s "$signal" $pids 2>/dev/null
        [ "$signal" != CONT ] || return 0
        [ $((tries -= 1)) -gt 0 ] || return 1
        sleep 0.02
        pids=$(for pid in $(container_pids "$@"); do
            grep -qsE '^State:.[^TtZX]' "/proc/$pid/status" && echo "$pid"
        done)
    done
    return 0
}

# Prints the first of the programs that is missing.
missing() {
    for program in "$@"; do command -v "$program" >/dev/null || { echo "$program" && return; }; done
    echo nothing
}

# Prints "cut" if no connection to any of the targets can be opened, and otherwise those that responded.
probe() { # HOST:PORT…
    responded=$(
        for target in "$@"; do
            {
                connected=$(curl -sg --noproxy '*' --connect-timeout 1 -m 2 -o /dev/null -w '%{time_connect}' "http://$target/")
                [ $? = 28 ] && [ -z "$(echo "$connected" | tr -d 0.,)" ] || printf '%s ' "$target"
            } &
        done
        wait
    )
    echo "${responded:-cut}"
}

# Starts a timer, and then the fault. The timer counts from when the fault is in place, so it cannot fire before.
# With 0 seconds it has no process, and only `fire` runs it.
guard() { # directory, MEMBER@FAULT, seconds, yes to prefer systemd, shell text that undoes the fault, command…
    directory=$1 name=$2 timer=$1/$2@$(date +%s%N).timer
    (umask 077 && mkdir -p "$directory") && exec 8>"$directory/$name.lock" && flock -w 30 8 || return 5
    cat >"$timer.new" <<END && mv "$timer.new" "$timer" || return 5
if [ "\$1" = wait ]; then
    : >"\$0.armed"
    flock -w 60 "\${0%@*}.lock" true
    left=$3
    while [ -e "\$0" ] && [ \$left -gt 0 ]; do sleep 1; left=\$((left - 1)); done
fi
tries=60
while [ -e "\$0" ]; do
    if $5; then
        echo "\$(date): $name healed by its timer (\$1)" >>"\${0%/*}/log"
        rm -f "\$0"
    else
        [ \$((tries -= 1)) -gt 0 ] && sleep 1 || exit 1
    fi
done
END
    # A unit survives a logout that kills the session's processes.
    if [ "$3" = 0 ]; then
        : >"$timer.armed"
    elif [ "$4" != yes ] || [ ! -d /run/systemd/system ] ||
        ! systemd-run --quiet --collect --description="keelson chaos: heals $name" --setenv=PATH="$PATH" -p KillMode=process /bin/sh "$timer" wait 8>&-; then
        setsid sh "$timer" wait </dev/null >/dev/null 2>&1 8>&- &
    fi
    tries=500
    until rm "$timer.armed" 2>/dev/null; do
        [ $((tries -= 1)) -gt 0 ] || { rm -f "$timer" && return 5; }
        sleep 0.02
    done
    for older in "$directory/$name"@*.timer; do [ "$older" = "$timer" ] || rm -f "$older"; done
    shift 5
    "$@" 8>&-
}

disarm() { rm -f "$1/$2"@*.timer; } # directory, MEMBER@FAULT

# Heals now what the timers of a member would heal later, and prints the names of those faults.
fire() { # directory, member
    for timer in "$1/$2"@*.timer; do
        [ -e "$timer" ] || continue
        sh "$timer" now >/dev/null </dev/null || return 1
        timer=${timer%@*}
        echo "${timer##*@}"
    done
}

"$@"
