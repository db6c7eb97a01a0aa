#!/usr/bin/env bash
# Members that start with --members: a lost disk, a late start, and an edited list. Arguments select the variants.
cd "$(dirname "$0")/../../.." || exit
port=24760
. tests/e2e/lib/joined.bash

is_replaced() { lacks "$1" "$(first_id "$2")" && has_voters 3; } # observer, founder
has_key() { is "the key at member $1" $marker "$(at "$1" get key --print-value-only)"; }
is_listening() { state "$1" >/dev/null; }
has_exited() { ! kill -0 "${pids[m$1]}" 2>/dev/null; }
rejoins() { has_logged "$1" "joining the cluster as a new member"; }
rejoins_or_votes() { rejoins 2 || is_ready 2; }

write_without_3() {
    founders 3
    launch 1 2 3
    serves 1 2 3
    lead 1
    crash 3
    at 1 put key $marker >/dev/null || fail "put"
}
lose_2() {
    write_without_3
    crash 1 2
    rm -r "$dir/m2"
}
survives() { # description
    until_true 30 "member 2 meets member 3" rejoins_or_votes
    launch 1
    serves 1
    has_key 1
    until_true 60 "member 2 votes under a new ID" is_replaced 1 2
    has_key 2
    ok "$1"
}

lost_last() {
    lose_2
    launch 3
    until_true 30 "member 3 starts" is_listening 3
    launch 2
    survives "a founder without its disk starts after an outdated one"
}
lost_first() {
    lose_2
    launch 2
    until_true 30 "member 2 starts" is_listening 2
    stop 2 TERM
    launch 2 3
    survives "it starts first, and restarts before it meets a peer"
}
upgraded() {
    lose_2
    rm -f "$dir"/m?/roster
    launch 2 3
    survives "the others have the directories of release 1.0.0"
}
single() {
    found
    grow
    at 1 put key $marker >/dev/null || fail "put"
    crash 1
    rm -r "$dir/m1"
    launch 1
    until_true 10 "the founder exits" has_exited 1
    has_logged 1 "with --join" || fail "the founder names no remedy"

    local store_flags=("${store_flags[@]}" --join "$(client_address 2)")
    launch 1
    until_true 60 "member 1 votes under a new ID" is_replaced 2 1
    has_key 1
    ok "the only founder of a cluster that has grown loses its disk"
}
has_judged_peers() { has_logged 1 "it has lost its log" || exceeds 1 term "$1"; } # its term
lost_majority() {
    local term
    founders 3
    start 1 && start 2 && start 3
    serves 1 2 3
    at 1 put key $marker >/dev/null || fail "put"
    term=$(field 1 term)
    crash 1 2 3
    rm -r "$dir"/m[23]
    # Nothing listens at these ports, so member 1 cannot notify the others of their loss.
    start 2 --advertise-peer "$(peer_address 8)"
    start 3 --advertise-peer "$(peer_address 9)"
    until exceeds 2 term "$term"; do lead 2 && lead 3; done
    members=$(first_id 1)=$(peer_address 1),$(first_id 2)=$(peer_address 8),$(first_id 3)=$(peer_address 9) start 1
    until_true 30 "member 1 hears the others" has_judged_peers "$term"
    crash 1 2 3
    [[ $(at 1 recover --dry-run --data-dir "$dir/m1") == *" 2 keys"* ]] || fail "the only good log was overwritten"
    has_logged 1 "it has lost its log" || fail "member 1 followed a leader that had lost its log"
    ok "two founders without their disks do not lead the third"
}
lost_roster() {
    founders 2
    launch 1 2
    serves 1 2
    crash 1
    rm "$dir/m1/roster"
    launch 1
    serves 1 2
    ok "a founder that has lost only its roster keeps its vote"
}
has_snapshot() { compgen -G "$dir/m$1/snap-*" >/dev/null; }
writes_or_rejoins() { rejoins "$1" || can_write "$1"; }
late_mark() {
    local store_flags=("${store_flags[@]}" --snapshot-log-bytes 64k)
    founders 2
    launch 1 2
    serves 1 2
    fill 1 4
    until_true 30 "a snapshot holds the configuration" has_snapshot 1
    crash 1
    rm -f "$dir/m1/roster"
    start 1 --join "$(client_address 2)"
    serves 1
    stop 1 TERM
    launch 1
    until_true 30 "member 1 meets member 2" writes_or_rejoins 1
    ! rejoins 1 || fail "an intact log was set aside"
    ok "it also keeps its vote if it runs with --join in between"
}
unsaved_roster() {
    found
    crash 1
    rm "$dir/m1/roster"
    mkdir "$dir/m1/roster.part" # only this file cannot be written, as on a full disk with a preallocated log
    launch 1
    grow
    rmdir "$dir/m1/roster.part"
    until_true 10 "the roster is saved" test -e "$dir/m1/roster"
    ok "a member that cannot save its roster starts, and accepts new members"
}
restore() { # member…
    local i
    for i in "$@"; do
        rm -rf "$dir/m$i"
        at "$i" snapshot restore "$dir/backup" --data-dir "$dir/m$i" --member-id "$(first_id "$i")" \
            --cluster-id "$cluster" --members "$members" --clients "$clients" >/dev/null || fail "restore"
    done
    launch "$@"
}
has_judged_stranger() { rejoins 1 || has_logged 1 "of an earlier cluster"; }
restored_twice() {
    write_without_3
    at 1 snapshot save "$dir/backup" >/dev/null || fail "save"
    crash 1 2
    local cluster=fedcba9876543210fedcba9876543210
    restore 1 2 3
    lead 1
    members='' launch 4
    serves 4
    crash 1 2 3 4
    restore 1 2 3
    serves 1 2 3
    members='' launch 4
    until_true 30 "member 1 hears member 4" has_judged_stranger
    ! rejoins 1 || fail "an intact log was set aside"
    serves 1 2 3

    crash 2
    restore 2
    until_true 60 "a member that is restored alone votes under a new ID" is_replaced 1 2
    ok "a member that had joined an earlier restore does not stop a repeated one"
}
late() {
    founders 3
    launch 1 2
    at 1 put key $marker >/dev/null || fail "put"
    crash 1
    launch 3
    serves 3
    has_key 3
    is "the late founder's ID" "$(first_id 3)" "$(field 3 member)"
    ok "a founder that starts late completes a quorum"
}
edited() {
    local without
    for without in nothing roster; do
        founders 1
        start 1
        at 1 put key $marker >/dev/null || fail "put"
        stop 1 TERM
        rm -f "$dir/m1/$without"
        members='' clients=''
        plan 3
        launch 2 3
        serves 2
        start 1
        ready 1
        is "the members of the first cluster" 1 "$(state 1 | grep -c ^peer)"
        has_key 1
    done
    ok "an edited --members does not reconfigure a log"
}
contradicted() {
    local i term elections
    founders 3
    launch 1 2 3
    serves 1 2 3
    lead 1
    serves 2 3
    term=$(field 2 term)
    crash 2 3
    cp -a "$dir/m2" "$dir/earlier"
    launch 2
    at 1 --command-timeout 20s put key $marker >/dev/null || fail "put"
    elections=$(($(field 1 term) - term))
    kill -STOP "${pids[m1]}"
    crash 2
    rm -r "$dir/m2"
    mv "$dir/earlier" "$dir/m2"
    launch 2 3
    for ((i = 0; i <= elections; i++)); do # each transfer starts a term, and theirs must be later than member 1's
        lead 2
        lead 3
    done
    serves 2 3

    kill -CONT "${pids[m1]}"
    until_true 10 "member 1 exits" has_exited 1
    launch 1
    serves 1
    grep -qF $marker "$dir"/m1/damaged-1-log-* || fail "the only copy of the write is gone"
    ok "a log with committed entries that the others have lost is kept"
}
[ $# -gt 0 ] || set -- lost_last lost_first upgraded single lost_majority lost_roster late_mark unsaved_roster \
    restored_twice late edited contradicted
for variant in "$@"; do $variant; done
