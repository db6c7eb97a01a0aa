#!/usr/bin/env bash
# Partitions, kills and a hung disk on a loopback cluster, as an ordinary user. A second cluster must notice nothing.
cd "$(dirname "$0")/../../.." || exit 1
[ -n "${E2E_RESTRICTED:-}" ] || E2E_RESTRICTED=1 exec tests/restricted user bash "$0"
. tests/e2e/lib/lib.sh
. tests/e2e/lib/loopback.bash

bystander() { CLUSTER_DIR=$work/bystander "$@"; }
on_disk() { grep -rqa "$2" "$CLUSTER_DIR/data/master-$1/store"; } # master, text
trap 'status=$?; bystander keelson down >/dev/null 2>&1; (exit $status); cleanup' EXIT

step "two clusters start at the same time"
bystander keelson up --masters 1 --nodes 0 >"$work/bystander.log" 2>&1 &
loopback_up 3
wait $! || fail "the second cluster"

step "the majority elects and writes; the minority does not, even after a restart"
old=$(leader) || fail "no leader"
other=$((old % 3 + 1))
nemesis partition start one --member "master-$old"
until_true 30 "the majority writes" creates "$other" during
! writes "$old" || fail "the minority accepts a write"
keelson kill "master-$old" >/dev/null && keelson start "master-$old" >/dev/null || fail "restart master-$old"
until_true 30 "its store runs" curl -s --noproxy '*' "http://127.0.0.1:$(($(port "$old") + 3))/livez"
! writes "$old" || fail "the minority accepts a write after its restart"
! on_disk "$old" namespaces/during || fail "the minority has received a write"
nemesis partition heal
until_true 30 "it catches up" on_disk "$old" namespaces/during

step "a cut is silent, and a one-way cut of established connections is one-way"
ports=$(($(port 1) + 70)),$(($(port 1) + 80)) # free in the cluster's range
LD_LIBRARY_PATH=$bin/../faults NEMESIS_PORTS=$ports NEMESIS_CUTS=$CLUSTER_DIR/pids/faults/cuts \
    python3 tests/support/one_way.py || fail "one-way cuts"

step "clients are cut off from one master, which keeps its own store"
nemesis partition start client --member master-1
curl -sk --noproxy '*' --connect-timeout 1 "https://127.0.0.1:$(port 1)/version"
expect "curl's exit code for a timeout" '^28$' $?
! writes 1 || fail "a client reaches master-1"
count_warnings() { keelson status | grep -cE '^warning: the (store|API server) of master-1 runs, but does not'; }
until_output 60 "keelson status names both" '^2$' count_warnings
until_true 30 "its API server is ready" curl -fs --noproxy '*' "http://127.0.0.1:$(($(port 1) + 6))/readyz"
until_true 30 "the other cluster's master-1 writes" bystander creates 1 unharmed

step "a timer heals"
nemesis partition start client --member master-1 --for 20
until_true 60 "master-1 writes" writes 1
nemesis partition heal

step "the leader's disk hangs"
old=$(leader) || fail "no leader"
other=$((old % 3 + 1)) process=$(<"$CLUSTER_DIR/pids/master-$old.raftstore")
chaos_begin hung-disk --member "master-$old"
until_true 60 "the others write" store "$other" put written-while-hung yes
! on_disk "$old" written-while-hung || fail "the hung disk took a write"
chaos_end
until_true 30 "the write reaches that disk" on_disk "$old" written-while-hung
expect "the store's process" "^$process$" "$(<"$CLUSTER_DIR/pids/master-$old.raftstore")"

step "faults overlap, and each is healed alone"
state_of() { keelson status -o json | jq -r ".processes[] | select(.member + \"/\" + .process == \"$1\") | .state"; }
expect "the result" '^target master-2/apiserver.lasts yes.did kill the apiserver of master-2' \
    "$(nemesis process start kill --process apiserver --member master-2 --id a | tail -n +2 | paste -s)"
nemesis process start kill --process scheduler --member master-2 --id b
refused 4 'already has the fault process@b' jepsen/nemesis/process start pause --process scheduler --member all --id c
expect "the cuts" 'cut master-3 master-1' "$(nemesis partition start one --member master-3 --id d)"
nemesis partition start one --member master-1 --id e
NEMESIS_HEALS=1 nemesis process stop --id a
NEMESIS_HEALS=1 nemesis partition stop --id e
expect "the processes" '^running stopped$' "$(state_of master-2/apiserver) $(state_of master-2/scheduler)"
until_true 30 "master-1 writes" writes 1

step "each frontend names and heals the faults of the other"
refused 3 'active: partition one --member master-3 .*active: process kill --member master-2 --process scheduler' \
    keelson chaos status
refused 3 'an injected fault is active: partition one' keelson status
refused 3 'an injected fault is active: partition one.*keelson chaos heal' keelson doctor
refused 0 'everything undone: partition process' keelson chaos heal
expect "the scheduler" '^running$' "$(state_of master-2/scheduler)"
until_true 30 "master-3 writes" writes 3
chaos_begin pause --process controllers
frozen=$(sed -n 's/^process: pause controllers: //p' "$work/chaos.log")
expect "their state" '^State:.T' "$(<"/proc/$(cut -d' ' -f1 "$CLUSTER_DIR/pids/$frozen.controllers")/status")"
refused 3 'active pause .*--process controllers' jepsen/nemesis/process status
kill -9 "$chaos" && wait "$chaos" 2>/dev/null
nemesis heal
refused 0 'no injected fault' keelson chaos status

step "impossible faults are refused"
refused 3 'unknown flag' keelson chaos run --fault kill
refused 3 'whole seconds' keelson chaos run --time 1s
refused 3 'no node' keelson chaos run --faults kill-node --yes
refused 2 'unknown option --proces' jepsen/nemesis/process check kill --proces apiserver
refused 4 'needs five' keelson chaos ring --yes
refused 4 'needs five' keelson chaos kill --member two --yes
refused 3 'needs five' keelson chaos run --faults kill,ring --yes
refused 3 'loopback cluster' keelson chaos run --faults kill,loss --yes
refused 4 'loopback cluster' jepsen/nemesis/network start delay
refused 2 'both, in or out' keelson chaos partition --direction up --yes

step "a cluster that starts again has no cuts"
nemesis partition start all
for member in master-{1..3} balance; do keelson kill "$member" >/dev/null || fail "kill $member"; done
loopback_up 3
