#!/usr/bin/env bash
# Three members on small disks of their own (tmpfs; needs root). One of them low on room: writes go on. Two: what grows is refused,
# at every member, whoever leads; reads, deletions and compactions go on; with room again at one of them writes go on by themselves.
# Then the logs use up their prepared space, on one member and on all. Ports 24311-24333.
set -uo pipefail
cd "$(dirname "$0")/../../.."
. tests/support/permissions.bash
needs mounts
. tests/e2e/lib/store.bash
refusal="etcdserver: mvcc: database space exceeded"
rs() { timeout 20 "$bin/rsctl" "$@"; }
await() { # what, command: until it succeeds, 15 s at most
    local what=$1 begin=$SECONDS
    shift
    until "$@" >/dev/null 2>&1; do
        [ $((SECONDS - begin)) -lt 15 ] || fail "$what: not within 15 s"
        read -rt 0.05 <> <(:) || true
    done
}

all=127.0.0.1:24321,127.0.0.1:24322,127.0.0.1:24323
members=00000000000000d1=127.0.0.1:24311,00000000000000d2=127.0.0.1:24312,00000000000000d3=127.0.0.1:24313
clients=00000000000000d1=127.0.0.1:24321,00000000000000d2=127.0.0.1:24322,00000000000000d3=127.0.0.1:24323
floor=16m
start() { # member
    local i=$1
    "$bin/raftstore" --member-id 00000000000000d$i --cluster-id 0123456789abcdef0123456789abcdef --members $members --clients $clients \
        --listen-peer 127.0.0.1:2431$i --listen-client 127.0.0.1:2432$i --listen-http 127.0.0.1:2433$i --data "$dir/$i/data" \
        --space-floor $floor --segment-bytes 2m --snapshot-log-bytes 4m >>"$dir/$i.log" 2>&1 &
    pids[$i]=$!
    disown
}
for i in 1 2 3; do
    mkdir "$dir/$i"
    mount -t tmpfs -o size=96m tmpfs "$dir/$i" || fail "cannot mount a small tmpfs"
    start $i
done
export RSCTL_ENDPOINTS=$all
for i in 1 2 3; do await "member $i is ready" curl -fs http://127.0.0.1:2433$i/readyz; done

number() { rs endpoint status | awk -F', ' '$9 == "true" { print $1 }' | grep -oE '[123]$'; } # of the leading member
low() { curl -fs "http://127.0.0.1:2433$1/metrics" | grep -x "raftstore_disk_low $2"; } # member, 0 or 1
ballast() { # all but 8 MiB
    fallocate -l $(($(df --output=avail -B1 "$dir/$1" | tail -1) - 8388608)) "$dir/$1/ballast" || fail "cannot fill disk $1"
    await "member $1 sees that its disk is low" low "$1" 1
}
room() { rm "$dir/$1/ballast"; await "member $1 sees room" low "$1" 0; }
put() { rs --endpoints "$1" put "$2" value 2>"$dir/err" >/dev/null; } # endpoints, key
refused() { ! put "$1" refused && grep -q "$refusal" "$dir/err"; }

leader=$(number) || fail "nobody leads"
followers=()
for i in 1 2 3; do [ $i = "$leader" ] || followers+=("$i"); done
for n in $(seq 20); do put $all "before/$n" || fail "a write: $(cat "$dir/err")"; done

ballast "${followers[0]}"
await "the leader has heard of it" grep -q "a member's disk is nearly full" "$dir/$leader.log"
for n in $(seq 20); do put $all "one/$n" || fail "a write while one of three is low: $(cat "$dir/err")"; done
ok "one member of three is low: writes go on"

ballast "${followers[1]}"
await "writes are refused" refused 127.0.0.1:2432"$leader"
for i in 1 2 3; do
    refused 127.0.0.1:2432$i || fail "member $i takes a write, or refuses it otherwise: $(cat "$dir/err")"
    [ "$(rs --endpoints 127.0.0.1:2432$i get one/ --prefix --count-only -w fields | grep -c '"Count" : 20')" = 1 ] || fail "member $i does not read"
done
rs lease grant 60 2>"$dir/err" >/dev/null && fail "a lease was granted"
grep -q "$refusal" "$dir/err" || fail "grant: $(cat "$dir/err")"
[ "$(rs del before/ --prefix)" = 20 ] || fail "deletions are refused"
rs compact "$(rs get one/ --prefix -w fields | grep '"Revision"' | cut -d' ' -f3)" >/dev/null || fail "a compaction is refused"
ok "two of three are low: puts and grants are refused everywhere, reads, deletions and compactions go on"

# A member with a full disk hands its leadership over, so it leads for long only when the roomy one is dead.
kill -9 "${pids[$leader]}" # of the two that are left both are low; deletions still go on
await "a deletion without the third" rs del one/1
refused $all || fail "two members that are low take a write: $(cat "$dir/err")"
ok "the same under another leader, with the roomy member dead"

room "${followers[0]}"
await "one of the two that are there is low still" refused $all
room "${followers[1]}"
await "writes go on by themselves" put $all after
[ "$(rs get after --print-value-only)" = value ] || fail "what was written after"
equal() { [ "$(rs endpoint hashkv 2>/dev/null | awk -F', ' '{ print $3, $5 }' | sort | uniq -c | grep -c '^ *2 ')" = 1 ]; }
await "both members have the same state" equal
ok "with room again writes go on by themselves; nothing had to be cleared"

has_exited() { ! kill -0 "${pids[$1]}" 2>/dev/null; }
restart() { # members
    local i
    for i; do kill -9 "${pids[$i]}" 2>/dev/null; done # one is already down
    for i; do await "member $i exits" has_exited "$i"; done
    for i; do start "$i"; done
}
reads_at() { [ "$(rs --endpoints "127.0.0.1:2432$1" get after --print-value-only)" = value ]; }
has_spare() { [ "$(stat -c %s "$dir/$1"/data/log-* | tail -1)" = 2097152 ]; }
fill() { cat /dev/zero >>"$dir/$1/ballast" 2>/dev/null; }
delete() { rs del "$(printf %020000d 1)" >/dev/null 2>"$dir/err"; }
is_deletion_refused() { ! delete && grep -q "$refusal" "$dir/err"; }
restart_prepared() {
    local i
    restart 1 2 3
    for i in 1 2 3; do await "member $i reads" reads_at $i; done
    await "a deletion" delete
    for i in 1 2 3; do await "member $i has prepared its next segment" has_spare $i; done
}

floor=256m # every disk is below it, and elections keep their whole share of the log
restart_prepared
leader=$(number) || fail "no member leads"
for _ in $(seq 200); do # more than two segments
    fill "$leader"
    await "a deletion while the log of member $leader is being used up" delete
done
[ "$(number)" != "$leader" ] || fail "a member whose log is used up still leads"
await "it exits, so that the others do not count on it" has_exited "$leader"
await "a deletion after that" delete
rm "$dir/$leader/ballast"
start "$leader"
await "it catches up" reads_at "$leader"
# It applies entries before it stores them. If it fetched them again below, its log would be used up before the others.
successor=$(number) || fail "no member leads"
kill -9 "${pids[$((successor == leader ? leader % 3 + 1 : 6 - successor - leader))]}"
await "a deletion that needs its log" delete
ok "a leader whose log is used up transfers leadership, exits, and catches up when space returns"

restart_prepared
for _ in $(seq 400); do
    for i in 1 2 3; do fill $i; done
    ! is_deletion_refused || break
done
await "deletions are refused" is_deletion_refused
for _ in 1 2 3; do
    restart 1 2 3
    for i in 1 2 3; do await "member $i reads after a restart with no byte free" reads_at $i; done
done
rm "$dir"/?/ballast
await "deletions resume" delete
ok "all logs are used up: deletions are refused, and the members still elect a leader and serve reads"
