#!/usr/bin/env bash
# A member on a small disk of its own (a tmpfs; needs root): filled until it refuses what grows, emptied while it is full, and
# taking writes again by itself. And a quota on the state. Ports 24211-24213.
set -uo pipefail
cd "$(dirname "$0")/../../.."
. tests/support/permissions.bash
needs mounts
. tests/e2e/lib/store.bash
export RSCTL_ENDPOINTS=127.0.0.1:24212
rs() { "$bin/rsctl" "$@"; }
refusal="etcdserver: mvcc: database space exceeded"

start() { # further flags
    "$bin/raftstore" --member-id 00000000000000c1 --cluster-id 0123456789abcdef0123456789abcdef \
        --members 00000000000000c1=127.0.0.1:24211 --clients 00000000000000c1=127.0.0.1:24212 --listen-peer 127.0.0.1:24211 \
        --listen-client 127.0.0.1:24212 --listen-http 127.0.0.1:24213 "$@" >>"$dir/member.log" 2>&1 &
    pids[member]=$!
    await "the member is ready" curl -fs http://127.0.0.1:24213/readyz
}
await() { # what, command: until it succeeds, 10 s at most
    local what=$1
    shift
    for _ in $(seq 200); do
        "$@" >/dev/null 2>&1 && return
        kill -0 "${pids[member]}" 2>/dev/null || fail "the member ended: $what"
        read -rt 0.05 <> <(:) || true
    done
    fail "$what: not within 10 s"
}
put_big() { head -c 786432 /dev/urandom | base64 -w0 | rs put "big/$1" >/dev/null 2>"$dir/err"; }
fill() { # puts a mebibyte at a time until refused
    for n in $(seq 100); do
        put_big "$n" && continue
        grep -q "$refusal" "$dir/err" || fail "refused otherwise: $(cat "$dir/err")"
        return
    done
    fail "a hundred mebibytes fit"
}
# A member first refuses writes while a snapshot can still free space. It accepts them again at 18 MiB above its state.
stays_full() {
    local files=("$dir"/small/data/{log-,snap}*) free state
    free=$(df --output=avail -B1 "$dir/small" | tail -1)
    state=$(curl -fs http://127.0.0.1:24213/metrics | sed -n 's/^raftstore_state_bytes //p')
    ! put_big $((++n)) && grep -q "$refusal" "$dir/err" && [ ${#files[@]} -le 3 ] && ((free < state + (18 << 20)))
}
empty() { # deletes, compacts. "quota": the store then compacts by itself too, and may be first
    local revision
    [ "$(rs del big/ --prefix)" -gt 0 ] || fail "deleting while full"
    revision=$(rs get big/ --prefix -w fields | grep '"Revision"' | cut -d' ' -f3)
    rs compact "$revision" >/dev/null 2>"$dir/err" ||
        { [ "${1:-}" = quota ] && grep -q "the oldest readable is $revision\$" "$dir/err"; } ||
        fail "compaction while full: $(cat "$dir/err")"
}

mkdir "$dir/small"
mount -t tmpfs -o size=96m tmpfs "$dir/small" || fail "cannot mount a small tmpfs"
start --data "$dir/small/data" --space-floor 16m --segment-bytes 2m --snapshot-log-bytes 4m
fill
await "the disk stays full" stays_full
stored=$(rs get big/ --prefix --count-only -w fields | grep '"Count"' | cut -d' ' -f3)
[ "$stored" -ge 10 ] || fail "only $stored mebibytes fit on 96"
free=$(df --output=avail -B1 "$dir/small" | tail -1)
[ "$free" -ge 16777216 ] || fail "the floor was not kept: $free bytes are free"
rs lease grant 60 2>"$dir/err" && fail "a lease was granted on a full disk"
grep -q "$refusal" "$dir/err" || fail "grant: $(cat "$dir/err")"
rs get big/1 --keys-only | grep -q big/1 || fail "reading while full"
disk_is_low() { curl -fs http://127.0.0.1:24213/metrics | grep -x 'raftstore_disk_low 1'; }
await "metrics say so" disk_is_low
ok "full at $stored MiB: puts and grants are refused, reads go on"
empty
await "writes are taken again" put_big again
rs get big/again --keys-only | grep -q big/again || fail "the write after"
kill -9 "${pids[member]}"
wait "${pids[member]}" 2>/dev/null
start --data "$dir/small/data" --space-floor 16m --segment-bytes 2m --snapshot-log-bytes 4m
rs get big/again --keys-only | grep -q big/again || fail "after a restart"
ok "deletions and a compaction make room, and it is used at once; nothing has to be cleared"

# The log has begun with a short segment. These deletions exceed it, so the log tries to prepare another one.
has_spare() { [ "$(stat -c %s "$dir"/small/data/log-* | tail -1)" = 2097152 ]; }
await "the next segment is prepared" has_spare
cat /dev/zero >"$dir/small/ballast" 2>/dev/null
await "the disk is full" disk_is_low
for n in $(seq 15); do
    rs del "$(printf %0100000d "$n")" >/dev/null || fail "deletion $n with no byte free"
    cat /dev/zero >>"$dir/small/ballast" 2>/dev/null
done
rm "$dir/small/ballast"
for n in 1 2 3 4; do await "writes are accepted again" put_big "after-$n"; done
kill -9 "${pids[member]}"
wait "${pids[member]}" 2>/dev/null
start --data "$dir/small/data" --space-floor 16m --segment-bytes 2m --snapshot-log-bytes 4m
[ "$(rs get big/after --prefix --keys-only | grep -c .)" = 4 ] || fail "the log after a full disk"
ok "the member outlasts a disk with no byte free"

restart_full() {
    kill -9 "${pids[member]}"
    wait "${pids[member]}" 2>/dev/null
    cat /dev/zero >>"$dir/small/ballast" 2>/dev/null
    start --data "$dir/small/data" --space-floor 16m --segment-bytes 2m --snapshot-log-bytes 4m
}
refuses_deletion() { ! rs del "$1" >/dev/null 2>"$dir/err" && grep -q "$refusal" "$dir/err"; }
current_term() { rs endpoint status -w fields | sed -n 's/^"RaftTerm" : //p' | tail -1; }
rs put last value >/dev/null || fail "the last write"
cat /dev/zero >"$dir/small/ballast" 2>/dev/null
await "the disk is full" disk_is_low
for n in $(seq 2000); do # each takes about 8 KiB of the log
    cat /dev/zero >>"$dir/small/ballast" 2>/dev/null
    rs del "$(printf %06000d "$n")" >/dev/null 2>"$dir/err" || break
done
grep -q "$refusal" "$dir/err" || fail "deletion $n: $(cat "$dir/err")"
for n in $(seq 12); do # until a start finds no space for its term, which the next one then takes again
    term=$(current_term)
    restart_full
    [ "$(rs get last --print-value-only)" = value ] || fail "reading after restart $n"
    refuses_deletion last || fail "a deletion after restart $n: $(cat "$dir/err")"
done
[ "$(current_term)" = "$term" ] || fail "the restarts have not used up the log"
rm "$dir/small/ballast"
await "writes are accepted again" rs put resumed value
restart_full
[ "$(rs get last --print-value-only) $(rs get resumed --print-value-only)" = "value value" ] || fail "the log after its wait"
rm "$dir/small/ballast"
ok "with its log used up, the member starts, reads, refuses all writes, and continues when space returns"
kill -TERM "${pids[member]}"
wait "${pids[member]}" || fail "no clean end"

start --data "$dir/quota" --quota-bytes 8m
fill
empty quota
await "writes are taken again below the quota" put_big again
ok "a quota on the state, likewise"
