#!/usr/bin/env bash
# keelson chaos on five masters, and jepsen/run, as root in an ordinary container.
cd "$(dirname "$0")/../../.." || exit 1
[ -n "${E2E_RESTRICTED:-}" ] || E2E_RESTRICTED=1 exec tests/restricted docker bash "$0"
. tests/e2e/lib/lib.sh
. tests/e2e/lib/loopback.bash

writers_are() { [ "$(for i in {1..5}; do { writes "$i" && echo; } & done | wc -l)" = "$1" ]; }
leaves() { # the number of members that still write, arguments of keelson chaos…
    step "${*:2}"
    chaos_begin "${@:2}"
    until_true 60 "$1 members write" writers_are "$1"
    chaos_end
    until_true 60 "all write" writers_are 5
}

loopback_up 5
leaves 3 ring
leaves 3 kill --member two
leaves 3 partition --isolate two --direction out
leaves 4 pause --member follower
leaves 0 slow-disk --member majority --delay 10s

step "a checked run"
out=$(keelson chaos run --faults ring,hung-disk --time 40s --rate 30 --out "$work/runs" --yes 2>&1) || fail "$out"
expect "the faults" 'faults: [1-9][0-9]* injected.* 0 failed' "$out"

step "a run lasts until each named fault has run"
run() { keelson chaos run --time 10s --rate 30 --out "$work/runs" --yes "$@"; }
out=$(run --faults partition,kill-apiserver,pause-controllers,restart-scheduler --for 4s 2>&1) || fail "$out"
expect "the faults" 'faults: [4-9] injected, 0 not run' "$out"
expect "the controllers" '^outage of controllers: ([3-9]|[1-9][0-9])\.' "$out"

step "frozen controllers are no pass"
signal_controllers() { cut -d' ' -f1 "$CLUSTER_DIR"/pids/master-?.controllers | xargs kill "-$1"; }
signal_controllers STOP
refused 2 'UNKNOWN: even without a fault, no controllers renew' run --faults none
signal_controllers CONT
run --faults none --time 25s >"$work/frozen" 2>&1 &
until_true 90 "the load" grep 'the load is running' "$work/frozen"
signal_controllers STOP && sleep 18 && signal_controllers CONT
wait $!
expect "the verdict" '^2 .*UNKNOWN: the controllers stood still for' "$? $(paste -s "$work/frozen")"
grep -q '<h1>Undecided' "$(tail -n 1 "$work/frozen")/report.html" || fail "the report does not say so"
keelson down >/dev/null || fail "keelson down"

step "jepsen/run with a cluster of its own"
out=$(jepsen/run --workload register --nemesis partition:leader,kill-two,one-slow-disk --once --for 3 --members 5 \
    --rate 50 --out "$work/runs" 2>&1) || fail "$out"
expect "the faults" 'faults: 5 injected' "$out"

step "members that have joined can be cut off too"
out=$(jepsen/run --workload election --nemesis partition:leader --once --for 3 --grow --rate 50 \
    --out "$work/runs" 2>&1) || fail "$out"
expect "the faults" 'faults: 1 injected' "$out"
refused 3 'silence of watches' jepsen/run --workload replicas --nemesis partition:client --once --out "$work/runs"
