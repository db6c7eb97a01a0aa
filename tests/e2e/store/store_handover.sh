#!/usr/bin/env bash
# A leader whose disk is full or slow transfers leadership by itself, and no member takes leadership with a full disk. Three members on
# small disks of their own; needs root. Ports 24401-24423.
base=24400 own_mounts=1
. tests/e2e/lib/etcd.bash
unmount() {
    local status=$?
    umount -l "$work"/data-?
    return "$status"
}
trap 'unmount; cleanup' EXIT
for i in 1 2 3; do
    mkdir "$work/data-$i" && mount -t tmpfs -o size=96m tmpfs "$work/data-$i" || fail "cannot mount a small tmpfs"
    LD_PRELOAD=$bin/../faults/disk.so NEMESIS_FOLDER=$work/data-$i NEMESIS_CONTROL=$work/disk-$i \
        member "$i" "1 2 3" --space-floor 16m --segment-bytes 2m
done
export RSCTL_ENDPOINTS=127.0.0.1:24411,127.0.0.1:24412,127.0.0.1:24413
for i in 1 2 3; do until_true 20 "member $i" ready "$i"; done
leader() { rsctl endpoint status | awk -F', ' '$9 == "true" { print $1 }' | grep -oE '[123]$'; }
writes_under() { rsctl put key value && [[ $(leader) == ["$1"] ]]; } # the members that may lead

step "the leader's disk is full"
until_true 20 "a leader" leader
full=$(leader)
fallocate -l $(($(df --output=avail -B1 "$work/data-$full" | tail -1) - 8388608)) "$work/data-$full/ballast" || fail "fallocate"
until_true 20 "another member leads, and accepts writes" writes_under "$(tr -d "$full" <<<123)"
expect "the log" "disk is nearly full: transferring leadership" "$(cat "$work/member-$full.log")"

step "the next leader's disk is slow"
slow=$(leader)
echo "slow 400" >"$work/disk-$slow"
until_true 60 "the third member leads" writes_under "$(tr -d "$full$slow" <<<123)"
expect "the log" "disk is slow: transferring leadership" "$(cat "$work/member-$slow.log")"
[ "$(grep -c "transferring leadership" "$work/member-$full.log")" = 1 ] || fail "the member with the full disk has led again"

step "a disk stands still"
rm "$work/disk-$slow" "$work/data-$full/ballast"
stuck=$(leader)
"$bin/rsctl" --endpoints "127.0.0.1:2441$stuck" watch key >"$work/watch.log" 2>&1 &
helpers+=("$!")
echo "hold-write value" >"$work/disk-$stuck"
until_true 40 "one of the others leads" writes_under "$full$slow"
for i in $(seq 12); do rsctl put key "v$i" >/dev/null || fail "a client stays with the member"; done
until_output 20 "its health" false curl -s "http://127.0.0.1:2441$stuck/health"
until_output 20 "its status" "2441$stuck,.*makes no progress" rsctl endpoint status
rsctl --endpoints "127.0.0.1:2441$stuck" get key --consistency s >/dev/null || fail "a serializable read"

rm "$work/disk-$stuck"
until_true 20 "it is ready again" ready "$stuck"
rsctl put key last >/dev/null || fail "the last write"
until_true 20 "a watch without another endpoint continues" grep -x last "$work/watch.log"
