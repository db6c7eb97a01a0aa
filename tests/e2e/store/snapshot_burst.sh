#!/usr/bin/env bash
# A snapshot and a backup that follow a burst of large results can be loaded. Ports 23101-23119.
cd "$(dirname "$0")/../../.." || exit 1
port=23100
. tests/e2e/lib/members.bash
tls=(--segment-bytes 1m --snapshot-log-bytes 1m)
plan 3
metric() { curl -fs "http://127.0.0.1:$((port + 15 + $1))/metrics" | sed -n "s/^raftstore_$2 //p"; }
same_hashes() { [ "$(rs endpoint hashkv | cut -d, -f2,3 | uniq -c | awk '{print $1}')" = 3 ]; }

for i in 1 2 3; do
    LD_PRELOAD=$PWD/build/release/faults/disk.so NEMESIS_FOLDER=$dir/m$i NEMESIS_CONTROL=$dir/control start $i
done
for i in 1 2 3; do
    ready $i
    if [ "$(metric $i is_leader)" = 1 ]; then leader=$i; fi
done
address=127.0.0.1:$((port + 10 + leader))
printf '%060000d' 0 | rs put large >/dev/null || fail "the large value"
# The burst takes 65 KB of the log, so a snapshot is due at its end.
printf '%0*d' $((1024 * 1024 - 64000 - $(metric "$leader" log_bytes))) 0 | rs put fill >/dev/null || fail "filling the log"
is "successful transactions" 1200 "$(timeout 60 node tests/support/txn_burst.js "$address" 1200 "$dir/control")"
for i in 1 2 3; do until_true 20 "member $i takes a snapshot" grep -q "snapshot taken" "$dir/m$i.log"; done
rs snapshot save "$dir/backup" --endpoints "$address" >/dev/null || fail "snapshot save"

for i in 1 2 3; do stop $i TERM; done
for i in 1 2 3; do start $i; done
for i in 1 2 3; do ready $i; done
! grep "damaged" "$dir"/m?.log || fail "a member set its files aside"
is "each transaction ran once" 1200 "$(rs get small -w json | jq '.kvs[0].version')"
until_true 10 "equal hashes" same_hashes
is "the backup's revision" 1203 "$(rs snapshot status "$dir/backup" -w json | jq .revision)"
bytes=$(sed -n 's/.*snapshot taken.* state_bytes=\([0-9]*\).*/\1/p' "$dir"/m?.log | sort -n | tail -n 1)
[ "$bytes" -gt $((8 << 20)) ] || fail "no snapshot contains the burst's results: $bytes bytes"
[ "$bytes" -lt $((64 << 20)) ] || fail "earlier releases cannot load a snapshot of $bytes bytes"
ok "all members load their snapshots of up to $bytes bytes"
