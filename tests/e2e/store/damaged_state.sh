#!/usr/bin/env bash
# Damage in a member's memory or snapshot file reaches no client and replaces no good copy.
# Arguments select the variants.
# release build: it flips a bit in libc's heap
cd "$(dirname "$0")/../../.." || exit
port=24760
. tests/e2e/lib/joined.bash
store_flags+=(--snapshot-log-bytes 512k)

ctl() { ETCDCTL_API=3 timeout 20 etcdctl --endpoints "$(client_address 1)" "$@"; }
is_refused() { [[ $("$@" 2>&1) == *"corrupt cluster"* ]] || fail "a quarantined member served: $*"; }
post() { curl -s --noproxy '*' --max-time 5 "http://$(client_address 1)/v3/$1" -d "$2"; } # path, body
damage() { python3 tests/support/flip_bit.py "${pids[m1]}" "key$marker" || fail "no bit was flipped"; }
make_snapshot_due() { head -c 600000 /dev/urandom | base64 -w 0 | at 1 put filler &>/dev/null; }
has_scrubbed() { curl -s --noproxy '*' "http://$(client_address 1)/metrics" | grep '^raftstore_scrubs_total [1-9]'; }
found_with_key() {
    found
    until_true 30 "the first scrub, which could otherwise find the damage first" has_scrubbed >/dev/null
    at 1 put key $marker >/dev/null || fail "put"
}

snapshot() {
    found_with_key
    damage
    make_snapshot_due
    until_true 30 "a snapshot is attempted" grep -qE 'snapshot (taken|failed)' "$dir/m1.log"
    crash 1
    launch 1
    ready 1
    is "the value after a restart" $marker "$(at 1 get key --print-value-only)"
    has_logged 1 quarantined || fail "the member did not quarantine itself"
    ok "damaged memory does not replace the log"
}
replaced() {
    found_with_key
    at 1 put key newer >/dev/null || fail "put"
    damage
    make_snapshot_due
    until_true 30 "a snapshot is attempted" grep -qE 'snapshot (taken|failed)' "$dir/m1.log"
    crash 1
    launch 1
    ready 1
    is "the earlier value after a restart" $marker "$(at 1 get key --rev 2 --print-value-only)"
    ok "damaged history does not replace the log"
}
clients() {
    found_with_key
    etcdctl --endpoints "$(client_address 1)" watch --rev 1 key >"$dir/watch.log" 2>&1 &
    pids[mwatch]=$!
    until_true 30 "the watch is open" grep -qs $marker "$dir/watch.log"
    damage
    echo earlier >"$dir/export"
    at 1 export "$dir/export" >/dev/null 2>&1
    until_true 90 "the quarantine" has_logged 1 quarantined

    is_refused ctl get key
    is_refused ctl get key --consistency s
    is_refused ctl put key other
    is_refused ctl lease grant 60
    is_refused ctl lease list
    is_refused ctl user list
    is_refused ctl member list
    is_refused ctl snapshot save "$dir/saved"
    is_refused post kv/range '{"key":"a2V5"}'
    is_refused post kv/txn '{"success":[{"requestRange":{"key":"a2V5"}}]}'
    is_refused post watch '{"create_request":{"key":"a2V5"}}'
    is_refused at 1 --command-timeout 3s get key
    until_true 10 "the open watch is closed" grep -q "corrupt cluster" "$dir/watch.log"
    is "the earlier export" earlier "$(cat "$dir/export")"
    [[ $(ctl alarm list) == *CORRUPT* ]] || fail "no alarm"
    ctl endpoint status >/dev/null || fail "no status"
    ok "a quarantined member serves only its status"
}
leader_file() { # a command that damages the file in its last argument…
    found_with_key
    make_snapshot_due
    until_true 30 "a snapshot" has_logged 1 "snapshot taken"
    "$@" "$dir"/m1/snap-*
    launch 2
    ready 2
    is "the value at the new member" $marker "$(at 2 get key --print-value-only)"
    has_logged 1 "snapshot file is damaged" || fail "the leader logged no damage"
}
change_bytes() { echo damage | dd of="$1" bs=1 seek=5000 conv=notrunc status=none; }
changed() { leader_file change_bytes && ok "a leader replaces a snapshot with changed bytes"; }
cut_off() { leader_file truncate -s 5000 && ok "a leader replaces a truncated snapshot"; }

# As from a leader of an earlier release with damaged memory: all checksums are right, but the state's hash is not.
change_hash() {
    python3 - "$1" <<'END'
import sys
with open(sys.argv[1], "r+b") as f:
    f.seek(-40, 2)
    footer = bytearray(f.read(36))
    footer[24] ^= 1
    crc = 0xFFFFFFFF
    for byte in footer:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (crc & 1) * 0x82F63B78
    f.seek(-40, 2)
    f.write(footer + (crc ^ 0xFFFFFFFF).to_bytes(4, "big"))
END
}
received() {
    local store_flags=("${store_flags[@]}" --learner)
    found_with_key
    launch 2
    until_true 30 "member 2 stores the key" grep -rqsF $marker "$dir/m2"
    crash 2
    make_snapshot_due
    until_true 30 "a snapshot" has_logged 1 "snapshot taken"
    change_hash "$dir"/m1/snap-*
    launch 2
    until_true 30 "member 2 finds the damage" has_logged 2 "does not match the saved hash"
    is "the snapshots of member 2" "" "$(compgen -G "$dir/m2/snap-*")"
    grep -qF $marker "$dir"/m2/log-* || fail "member 2 lost its log"
    ok "a received snapshot that does not load replaces nothing"
}

[ $# -gt 0 ] || set -- snapshot replaced clients changed cut_off received
for variant in "$@"; do $variant; done
