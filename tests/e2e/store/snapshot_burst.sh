#!/usr/bin/env bash
# A snapshot and a backup that follow a burst of large results can be loaded. Ports 23101-23119.
cd "$(dirname "$0")/../../.." || exit 1
port=23100
. tests/e2e/lib/joined.bash
store_flags+=(--snapshot-log-bytes 1m)
plan 3
metric() { curl -fs "http://127.0.0.1:$((port + 15 + $1))/metrics" | sed -n "s/^raftstore_$2 //p"; }
same_hashes() { [ "$(rs endpoint hashkv | cut -d, -f2,3 | uniq -c | awk '{print $1}')" = 3 ]; }

# On a busy machine, applying the burst outlasts an election timeout. With one voter, no election fails the transactions.
launch_learners() {
    local store_flags=("${store_flags[@]}" --learner)
    launch 2 3
    for i in 1 2 3; do ready $i; done
}
found
launch_learners
until_true 30 "the founder publishes its name" founder_is_named
address=$(client_address 1)
printf '%060000d' 0 | rs put large >/dev/null || fail "the large value"
until_true 10 "all members have the large value" same_hashes
# The burst takes 65 KB of the log, so a snapshot is due at its end.
printf '%0*d' $((1024 * 1024 - 64000 - $(metric 1 log_bytes))) 0 | rs put fill >/dev/null || fail "filling the log"
until_true 10 "all members have the same log" same_hashes
is "successful transactions" 1200 "$(timeout 60 node tests/support/txn_burst.js "$address" 1200 "$dir/m1.disk")"
for i in 1 2 3; do until_true 20 "member $i takes a snapshot" grep -q "snapshot taken" "$dir/m$i.log"; done
rs snapshot save "$dir/backup" --endpoints "$address" --command-timeout 60s >/dev/null || fail "snapshot save"

for i in 1 2 3; do stop $i TERM; done
launch 1
launch_learners
! grep "damaged" "$dir"/m?.log || fail "a member set its files aside"
is "each transaction ran once" 1200 "$(rs get small -w json | jq '.kvs[0].version')"
until_true 10 "equal hashes" same_hashes
is "the backup's revision" 1203 "$(rs snapshot status "$dir/backup" -w json | jq .revision)"
bytes=$(sed -n 's/.*snapshot taken.* state_bytes=\([0-9]*\).*/\1/p' "$dir"/m?.log | sort -n | tail -n 1)
[ "$bytes" -gt $((8 << 20)) ] || fail "no snapshot contains the burst's results: $bytes bytes"
[ "$bytes" -lt $((64 << 20)) ] || fail "earlier releases cannot load a snapshot of $bytes bytes"
ok "all members load their snapshots of up to $bytes bytes"
