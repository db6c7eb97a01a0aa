# A store that grows from member 1 by joins, with the flags of keelson init and keelson join. Sourced like members.bash.
# Tests stall a member's disk to keep an entry uncommitted. Killing the member would start a race with the leader's timeout.
[ -n "${KEELSON_ISOLATED:-}" ] || exec tests/isolated bash "$0" "$@"
. tests/support/permissions.bash
own_ports port
. tests/e2e/lib/members.bash
disk_library=$PWD/build/release/faults/disk.so # this tree's, also when KEELSON_BIN is an earlier release
[ -e "$disk_library" ] || disk_library=$bin/../faults/disk.so
[ -e "$disk_library" ] || fail "$disk_library is missing: run make"
store_flags=(--segment-bytes 1m)
marker=Zq7Kx2Vw9Jp4 # has no repetition, so compression leaves it as it is

first_id() { echo "00000000000000a$1"; }
peer_address() { echo "127.0.0.1:$((port + $1))"; }
client_address() { echo "127.0.0.1:$((port + 10 + $1))"; }
at() { rs --endpoints "$(client_address "$1")" "${@:2}"; } # member, arguments of rsctl
in_background() {                                          # name for $pids and the output file, member, arguments of rsctl
    "$bin/rsctl" --endpoints "$(client_address "$2")" --command-timeout 60s "${@:3}" >"$dir/$1.log" 2>&1 &
    pids[m$1]=$!
}

launch() { # member…
    local i origin
    for i in "$@"; do
        origin=(--join "$(client_address 1),$(client_address $((i == 2 ? 3 : 2)))")
        if [ -n "$members" ]; then
            origin=(--members "$members" --clients "$clients")
        elif [ "$i" = 1 ]; then
            origin=(--members "$(first_id 1)=$(peer_address 1)" --clients "$(first_id 1)=$(client_address 1)")
            [ ! -e "$dir/m1" ] || origin+=(--existing)
        fi
        LD_PRELOAD=$disk_library NEMESIS_FOLDER=$dir/m$i NEMESIS_CONTROL=$dir/m$i.disk \
            ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 \
            "$bin/raftstore" --member-id "$(first_id "$i")" --cluster-id "$cluster" "${origin[@]}" --name "m$i" \
            --listen-peer "$(peer_address "$i")" --listen-client "$(client_address "$i")" \
            --listen-http "127.0.0.1:$((port + 15 + i))" --data "$dir/m$i" "${store_flags[@]}" >>"$dir/m$i.log" 2>&1 &
        pids[m$i]=$!
    done
}
crash() { # member or name of in_background…; writes that were stalled are lost
    local i
    for i in "$@"; do
        stop "$i"
        rm -f "$dir/m$i.disk"{,.held}
    done 2>/dev/null
}
disk() { echo "${*:2}" >"$dir/m$1.disk"; } # member, mode of jepsen/faults/disk.c
is_held() { [ -e "$dir/m$1.disk.held" ]; }
stall() { # member…
    local i
    for i in "$@"; do disk "$i" slow 60000; done
}

state() { curl -fs --noproxy '*' --max-time 5 "http://127.0.0.1:$((port + 15 + $1))/debug/state"; }
field() { [[ $(state "$1") =~ (^| )$2\ ([0-9a-z]+) ]] && echo "${BASH_REMATCH[2]}"; } # member, name
shows() { [[ $(state "$1") == *"$2"* ]]; }                                            # member, text
lacks() {                                                                             # member, text
    local text
    text=$(state "$1") && [[ $text != *"$2"* ]]
}
has_logged() { grep -qF "$2" "$dir/m$1.log"; }       # member, text
exceeds() { (($(field "$1" "$2" || echo 0) > $3)); } # member, field, number
has_voters() { [ "$(at 1 member list 2>/dev/null | grep -c ', false$')" = "$1" ]; }
can_write() { at "$1" --command-timeout "${2:-1}s" put probe yes >/dev/null 2>&1; } # member, seconds
serves() {                                                                          # member…: each has applied a new write
    local i
    for i in "$@"; do until_true 30 "a write through member $i" can_write "$i"; done
}
takes_lead() { at "$1" move-leader "$(first_id "$1")" >/dev/null 2>&1 && shows "$1" "role leader"; }
lead() { until_true 30 "member $1 leads" takes_lead "$1"; }
fill() { # member, number of values of 64 KiB
    is "values written" "$2" "$(head -c $(($2 * 49152)) /dev/urandom | base64 -w 65536 | sed 's/^/put filler /' | at "$1" shell | grep -cx OK)"
}
# The client first opens a session, which needs a quorum, so the disks stall only at the value.
pending_put() { # leader, value of "key", the members that cannot store it…
    local i
    for i in "${@:3}"; do disk "$i" hold-write "$2"; done
    in_background put "$1" put key "$2"
    until_true 30 "the put is in the leader's log" grep -rqF --include 'log-*' "$2" "$dir/m$1"
}

founders() { # their number; replaces the previous cluster, and starts no member
    local name
    for name in "${!pids[@]}"; do crash "${name#m}"; done
    rm -rf "${dir:?}"/*
    members='' clients=''
    plan "$1"
}
found() { # replaces the previous cluster
    founders 0
    launch 1
    ready 1
}
founder_is_named() { [[ $(at 1 member list) == *", m1, "* ]]; }
grow() { # to three voters
    local i
    for i in 2 3; do
        launch $i
        until_true 30 "member $i votes" has_voters $i
    done
    # That is a membership change too, which would block the test's own while the disks are stalled.
    until_true 30 "the founder publishes its name" founder_is_named
}
