#!/usr/bin/env bash
# Two members with state and a witness, under writes: one of the two dies, then the other at the moment in which the first is back without
# what was written meanwhile; the witness loses its folder; and last the case in which all wait for one, and say for whom. Every
# acknowledged write is there at the end. Ports 27001-27018.
cd "$(dirname "$0")/../../.." || exit
port=27000
. tests/e2e/lib/members.bash

plan 2
masters=$RSCTL_ENDPOINTS witness_client=127.0.0.1:$((port + 13))
sizes=(--segment-bytes 256k --snapshot-log-bytes 256k)
witness_sizes=(--segment-bytes 256k --snapshot-log-bytes 2m) # it keeps 250 writes
start 1 "${sizes[@]}"
start 2 "${sizes[@]}"
until_true 20 "two members" up

witness() { # further flags; without any it is one
    "$bin/raftstore" --cluster-id $cluster --join "$masters" --name third --listen-peer 127.0.0.1:$((port + 3)) \
        --listen-client "$witness_client" --listen-http 127.0.0.1:$((port + 18)) --data "$dir/m3" "${witness_sizes[@]}" "${@:---witness}" \
        >>"$dir/m3.log" 2>&1 &
    pids[m3]=$!
}
# The list of members has a column more once there is a witness.
settled() { # so many voters, one of them a witness, nobody else
    rs member list >"$dir/list" 2>/dev/null && [ "$(wc -l <"$dir/list")" = 3 ] && [ "$(grep -c ', false, false$' "$dir/list")" = 2 ] &&
        [ "$(grep -c ', false, true$' "$dir/list")" = 1 ]
}
witness
until_true 20 "a witness that votes" settled
ready 3
rs --endpoints "$witness_client" endpoint status >"$dir/out" || fail "the witness does not tell of itself"
grep -q ', true$' "$dir/out" || fail "endpoint status says $(cat "$dir/out")"
rs endpoint status --cluster -w json | grep -o '"isWitness":true' | grep -c . | grep -qx 1 || fail "endpoint status -w json"
rs endpoint health --cluster >/dev/null 2>&1 || fail "not healthy: $(rs endpoint health --cluster 2>&1)"
ok "a witness joined: $(grep ', true$' "$dir/list")"

# It serves nobody; a list that holds it works.
rs put asked yes >/dev/null || fail "a write"
refused 2 "this member is a witness" --endpoints "$witness_client" --command-timeout 5s get asked
for _ in 1 2 3 4 5 6; do is "a read by a list with the witness" yes "$(rs --endpoints "$witness_client,$masters" get asked --print-value-only)"; done
command -v etcdctl >/dev/null || fail "etcdctl is missing: run make deps"
etcd() { ETCDCTL_API=3 timeout 20 etcdctl --command-timeout=2s --endpoints "$1" "${@:2}" 2>"$dir/err"; } # it tells of each endpoint that it leaves
etcd "$witness_client" put asked no >"$dir/out" && fail "a witness takes a write of etcdctl"
etcd "$witness_client" get asked >"$dir/out" && fail "a witness answers a read of etcdctl: $(cat "$dir/out")"
ETCDCTL_API=3 timeout 1 etcdctl --endpoints "$witness_client" watch asked >"$dir/out" 2>/dev/null # tries on, and gets nothing
[ -s "$dir/out" ] && fail "a witness has watches: $(cat "$dir/out")"
is_ready 3 || fail "the witness is not there after that"
is "etcdctl by a list with the witness" yes "$(etcd "$witness_client,$masters" get asked --print-value-only --command-timeout=15s)"
refused 3 "it is a witness, which keeps no state" move-leader "$(grep ', true$' "$dir/list" | cut -d, -f1)"
"$bin/raftstore" --cluster-id $cluster --witness --members 1=a:1 --listen-peer 127.0.0.1:1 --listen-client 127.0.0.1:1 --data "$dir/none" 2>"$dir/err" && fail "a witness begins a cluster"
grep -q -- "--witness requires --join" "$dir/err" || fail "it says $(cat "$dir/err")"
stop 3
witness --log-level info
wait "${pids[m3]}" && fail "a witness's folder is taken for that of another member"
grep -q "the data directory belongs to a witness" "$dir/m3.log" || fail "it says $(tail -n 2 "$dir/m3.log")"
witness
ready 3
ok "clients are sent to the others: $(grep -o 'this member is a witness[^;]*' "$dir"/m3.log | head -n 1)"

big=$(printf '%02000d' 7)
write() { # until told
    local n=0
    while [ ! -e "$dir/enough" ]; do
        n=$((n + 1))
        if rs put "k/$1/$n" "$big" >/dev/null 2>>"$dir/failures"; then echo "k/$1/$n" >>"$dir/acknowledged"; else echo "k/$1/$n" >>"$dir/failed"; fi
    done
}
count() { if [ -e "$dir/acknowledged" ]; then wc -l <"$dir/acknowledged"; else echo 0; fi; }
more_than() { [ "$(count)" -ge "$1" ]; }
writes_go_on() { # the limit is for a pause, because the rate depends on the machine
    local before n
    before=$(count)
    for n in {1..20}; do until_true 20 "writes $1" more_than $((before + n)); done
}
begin_writing() {
    rm -f "$dir/enough"
    write "$1" &
    pids[writer]=$!
}
end_writing() {
    touch "$dir/enough"
    wait "${pids[writer]}"
    unset "pids[writer]"
}
value_of() { curl -fs "http://127.0.0.1:$((port + 15 + $1))/debug/state" | grep -oE "$2 [0-9]+" | head -n 1 | cut -d' ' -f2; } # member, name
applied_as() {
    local a
    a=$(value_of "$1" applied) && [ -n "$a" ] && [ "$a" -ge "${2:-0}" ]
}

# Nothing is dropped here: the log since the last snapshot is short.
begin_writing one
writes_go_on "with all"
stop 2
writes_go_on "with one member and the witness"
before=$(grep -c 'became leader' "$dir/m3.log")
start 2 "${sizes[@]}"
stop 1
writes_go_on "when the other one is gone before it could tell what was written"
after=$(grep -c 'became leader' "$dir/m3.log")
start 1 "${sizes[@]}"
ready 1
end_writing
[ -e "$dir/failed" ] && fail "writes failed: $(head -n 3 "$dir/failed") $(head -n 3 "$dir/failures")"
ok "$(count) writes, none failed; the witness led $((after - before)) times to hand over"

# The witness's folder is lost: it comes back under another id and is sent no state.
old=$(grep ', true$' "$dir/list" | cut -d, -f1)
stop 3
rm -rf "$dir/m3"
witness_sizes=("${sizes[@]}")
witness
is_replaced() { settled && ! grep -q "$old" "$dir/list"; }
until_true 30 "another witness in the place of the one that was lost" is_replaced
begin_writing two
writes_go_on "with the new witness"
stop 1
writes_go_on "with one member and the new witness"
start 1 "${sizes[@]}"
ready 1
end_writing
[ -e "$dir/failed" ] && fail "writes failed: $(head -n 3 "$dir/failed") $(head -n 3 "$dir/failures")"
du -sb "$dir/m3" | cut -f1 | {
    read -r bytes
    [ "$bytes" -lt 2000000 ] || fail "the witness's folder has $bytes bytes"
}
ok "a wiped witness is back, and counts"

# One is away for so long that the other's snapshot covers what it lacks, and the witness drops that. Then only the other can go on.
until_true 20 "all have everything" applied_as 2 "$(value_of 1 applied)"
lacks=$(value_of 2 last)
stop 2
has_dropped() {
    for i in $(seq 50); do echo "put k/three/$i $big"; done | rs shell >"$dir/out" 2>&1
    is "writes with one member and the witness" 50 "$(grep -c OK "$dir/out")"
    [ "$(value_of 3 first)" -gt $((lacks + 1)) ]
}
until_true 60 "the witness drops what a snapshot covers" has_dropped
stop 1
start 2 "${sizes[@]}"
is_needed() { # by both that are there; the third does not answer, which makes the exit code
    rs --endpoints "$masters,$witness_client" --command-timeout 1s endpoint status >"$dir/out" 2>/dev/null
    [ "$(grep -c "needs member a1" "$dir/out")" = 2 ]
}
until_true 20 "it is said who is needed" is_needed
rs --endpoints 127.0.0.1:$((port + 12)) --command-timeout 2s put nobody can >/dev/null 2>&1 && fail "a write without the member that has what was written"
is_ready 2 && fail "a member is ready that waits for another"
grep -q "cannot commit without a member that is down.*member=00000000000000a1" "$dir/m3.log" || fail "the witness does not say whom to start"
start 1 "${sizes[@]}"
ready 1
ready 2
writes() { rs put everybody "is back" >/dev/null 2>&1; }
until_true 20 "writes with the one that was needed" writes
ok "all wait for the one who has what was written last, and say so: $(grep -ho 'the cluster cannot commit.*' "$dir/m3.log" | head -n 1)"

rs get k/ --prefix --keys-only | grep . | sort >"$dir/found"
[ -z "$(sort "$dir/acknowledged" | comm -23 - "$dir/found")" ] || fail "lost: $(sort "$dir/acknowledged" | comm -23 - "$dir/found" | head)"
hashes_equal() { [ "$(rs endpoint hashkv --cluster | cut -d, -f2,3 | sort -u | wc -l)" = 1 ]; }
until_true 20 "equal hashes" hashes_equal
ok "$(count) acknowledged writes are there, hashes equal"
