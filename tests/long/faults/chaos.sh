#!/usr/bin/env bash
# keelson chaos on three installed masters, over a real sshd: the question, partitions, timers that heal after the controlling
# process was killed, faults without effect, checked runs with their report, and the removal of the load. Needs root.
own_mounts=1
. tests/e2e/lib/lib.sh
hosts=3 names=('' alpha bravo charlie)
. tests/e2e/lib/sshd.bash
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/chaos.bash

out=$(host 1 init --host alpha 2>&1) || fail "init: $out"
take_lines "$out"
for i in 2 3; do out=$(host $i "${master[@]}" --host "${names[i]}" 2>&1) || fail "join: $out"; done
export KUBECONFIG=$work/1/admin.kubeconfig
until_true 30 "three stores are healthy" stores
store put keelson-chaos-of-a-user kept >/dev/null && store put history old >/dev/null || fail "a user's keys"
revision=$(store put history new -w json | grep -oE '"revision":"?[0-9]+' | grep -oE '[0-9]+$')
reaches() { on "$1" curl -sk --connect-timeout 1 -o /dev/null "https://$network.$2:6443/livez"; }
store_pid() { cut -d' ' -f1 "$work/$1/pids/master.raftstore"; }
refused() { # exit code, pattern, arguments
    out=$(chaos "${@:3}")
    [ $? = "$1" ] || fail "${*:3} did not exit with $1: $out"
    expect "${*:3}" "$2" "$out"
    no_fault || fail "${*:3} has left a fault"
}

step "the inventory comes from the cluster"
out=$(chaos inventory) || fail "inventory: $out"
expect inventory "^name=alpha role=master address=$network.1 self=yes " "$out"
expect inventory "^name=charlie role=master address=$network.3 via=ssh" "$out"

step "nothing happens without consent"
refused 2 "no terminal.*--yes" partition --isolate bravo
expect "the plan" "cuts bravo \(master, $network.2\) off .* for 30 s" "$out"
refused 3 "no terminal.*--yes" run
expect "the plan" "kill the store of all members" "$out"
refused 3 "add --allow-damage" run --faults damage --yes
refused 3 "unknown fault brigde" run --faults brigde --yes
refused 3 "compacts the store" run --workload watch --yes
refused 3 "has no node" run --workload statefulset --yes
refused 2 "unknown member zulu" partition --isolate zulu --yes
refused 2 "\-\-faults has no effect" partition --faults kill --yes
refused 4 "cannot run commands as root on bravo.*Permission denied" partition --isolate bravo --ssh-user nobody --yes
answer() { on 1 script -qec "$(printf '%q ' "$bin/keelson" chaos partition --isolate bravo --for 1s "${access[@]}")" /dev/null <<<"$1"; }
out=$(SHELL=/bin/bash answer n) && fail "no was taken for yes: $out"
expect "no" "Continue\?.*nothing was done" "$(tr -d '\n' <<<"$out")"
out=$(SHELL=/bin/bash answer y) || fail "yes: $out"
expect "yes" "verified.*all 3 members are ready" "$(tr -d '\n' <<<"$out")"
no_load && no_fault || fail "something is left"

step "a partition is real, spares ssh, and ends with the command"
chaos_start partition --isolate bravo --for 1h
until_true 60 "bravo is cut off" printed ^verified
reaches 1 2 || reaches 3 2 || reaches 2 3 && fail "bravo is reachable"
until_true 10 "the others reach each other" reaches 1 3
# shellcheck disable=SC2086 # words
on 3 ssh $ssh_options "$network.2" true || fail "ssh is cut"
expect "a second command" "another keelson chaos is running" "$(chaos partition --yes)"
chaos_ends TERM 130
no_fault && until_true 10 "bravo is back" reaches 1 2 || fail "the fault is left"

step "another master heals what a killed command has left"
chaos_start partition --isolate bravo --for 1h
until_true 60 "bravo is cut off" printed ^verified
chaos_kill
out=$(on 3 "$bin/keelson" chaos heal "${access[@]}" --dir "$work/3" 2>&1) || fail "heal: $out"
expect heal "bravo: undone: partition" "$out"
no_fault || fail "the fault is left"

step "a script's fault without a timer is named, and healed by any master"
mkdir "$work/saved" && chaos inventory >"$work/saved/inventory" || fail "an inventory"
script_start() { on 1 "$bin/jepsen/nemesis/$1" start "${@:2}" --inventory "$work/saved/inventory" || fail "$*"; }
script_start network loss
expect "its own host" "PROBLEM: an injected fault is active: network loss" "$(host 1 status)"
expect "another host" "another host has injected a fault into bravo" "$(host 2 doctor)"
out=$(chaos heal) && no_fault || fail "heal: $out"
script_start process kill --process scheduler --member bravo
expect "the scheduler" "scheduler +stopped" "$(host 2 status)"
out=$(on 3 "$bin/keelson" chaos heal "${access[@]}" --dir "$work/3" 2>&1) && no_fault || fail "heal: $out"
expect "the scheduler" "scheduler +running" "$(host 2 status)"
out=$(chaos heal) || fail "heal: $out"

step "the hosts heal by themselves, and the load is removed, after SIGKILL"
# Each command is stopped before it can heal, however slow this test is.
freeze_at() { # pattern
    tail -n +1 -f --pid "$running" "$work/chaos.log" | { grep -qE "$1" && kill -STOP -- "-$running"; } &
    until_true 90 "the fault is in place" grep '^State:.T' "/proc/$running/status"
    chaos_kill
}
chaos_start partition --isolate bravo --for 10s
freeze_at ^verified
until_true 90 "the timers have healed the partition" no_fault
expect "the timers' log" "bravo@.*partition healed by its timer \(wait\)" "$(</run/keelson-chaos/log)"
until_true 10 "bravo is back" reaches 1 2
chaos_start run --faults kill --workload set --rate 20 --for 10s --out "$work/runs"
freeze_at ' s  kill the store'
until_true 90 "the timer has started the store" grep '@store healed by its timer (wait)' /run/keelson-chaos/log
until_true 60 "three stores are healthy" stores
until_true 120 "the load is removed" no_load
out=$(chaos heal) || fail "heal: $out"

step "a fault without effect is not run"
printf '#!/bin/sh\n' >"$work/ssh/path/2/nft" && chmod +x "$work/ssh/path/2/nft"
refused 4 "bravo still reaches $network.3" partition --isolate bravo --yes
rm "$work/ssh/path/2/nft"
mkdir "$work/edited"
chaos inventory | sed '/^name=bravo/s/master\.raftstore/absent/' >"$work/edited/inventory"
out=$(on 1 "$bin/jepsen/nemesis/process" start kill --member bravo --inventory "$work/edited/inventory" 2>&1)
[ $? = 4 ] || fail "a kill without a process: $out"
expect "a kill without a process" "no running store on bravo" "$out"

step "a namespace that is not the run's own is left alone"
kubectl create namespace keelson-chaos >/dev/null || fail "a namespace"
refused 2 "the namespace keelson-chaos exists" run --faults none --out "$work/runs" --yes
out=$(chaos heal) || fail "heal: $out"
expect "the namespace" Active "$(kubectl get namespace keelson-chaos)"
kubectl delete namespace keelson-chaos >/dev/null || fail "delete the namespace"

step "an interrupted run heals and removes its load"
chaos_start run --faults pause --workload register --rate 20 --for 1h --time 2h --out "$work/runs"
until_true 90 "a store is frozen" printed ' s  freeze the store'
chaos_ends TERM 130
no_load && no_fault && stores || fail "something is left: $out"

step "a checked run"
for i in 1 2 3; do before[i]=$(store_pid $i); done
chaos_start run --faults partition,kill --time 1h --for 4s --rate 40 --out "$work/runs"
until_true 240 "five faults" printed '^ *[0-9]+ s  (cut|kill|split|drop|block)' 5
chaos_ends USR1 0
expect "the verdict" "^workload api: VALID" "$out"
expect "the faults" "^faults: [5-9] injected, 0 not run .* 0 failed" "$out"
[ "${before[*]}" != "$(store_pid 1) $(store_pid 2) $(store_pid 3)" ] || fail "no store was killed"
page=$(<"$folder/report.html")
for wanted in '<h1>Passed' 'Longest outage<b>[0-9]' '>leader</text>' 'cut: [a-z]+&nbsp;↔' 'kill the store of the leader' 'Errors / s'; do
    grep -qE "$wanted" <<<"$page" || fail "the report lacks $wanted"
done
grep -qE '<script|src=|href=' <<<"$page" && fail "the report is not self-contained"

step "a fault that gets no turn"
chaos_start run --faults partition,kill --time 1h --for 10m --rate 40 --out "$work/runs"
until_true 120 "one fault" printed '^ *[0-9]+ s  (cut|kill)' 1
chaos_ends USR1 2
expect "the faults" "^faults: 1 injected, 1 not run" "$out"
expect "the verdict" "^UNKNOWN: these faults did not run: (kill|partition)$" "$out"
expect "the banner" "faults (partition .not run: kill|kill .not run: partition)" "$(grep '<header' "$folder/report.html")"

step "the other faults"
chaos_start run --faults damage,loss,restart --allow-damage --workload append --time 1h --for 1s --rate 40 --out "$work/runs"
until_true 240 "three faults" printed '^ *[0-9]+ s  (flip|drop|stop)' 3
chaos_ends USR1 0
expect "the verdict" "^workload append: VALID" "$out"
until_true 60 "three stores are healthy" stores

step "slow disks and links"
chaos_start run --faults slow-disk --workload register --time 1h --for 10m --rate 40 --out "$work/runs"
until_true 120 "slow disks" printed '^ *[0-9]+ s  slow each' 1
began_ms=$(date +%s%3N)
store put slow disks >/dev/null || fail "no write succeeds on slow disks"
(($(date +%s%3N) - began_ms >= 450)) || fail "the disks are not slow"
chaos_ends USR1 0
for i in 1 2 3; do until_true 10 "no tracer is left" grep -x 'TracerPid:.0' "/proc/$(store_pid $i)/status"; done

chaos_start run --faults slow-link --workload register --time 1h --for 10m --rate 40 --out "$work/runs"
until_true 120 "slow links" printed '^ *[0-9]+ s  slow the links' 1
until_output 10 "packets pass the slow class" 'Sent [1-9]' on 2 tc -s class show dev eth0
chaos_ends USR1 0
for i in 1 2 3; do refuse_output "qdiscs" htb on $i tc qdisc show; done

step "one hung disk"
on_disk() { grep -rqa written-while-hung "$work/2/data/master/store"; }
before[2]=$(store_pid 2)
chaos_start hung-disk --member bravo --for 10m
until_true 60 "the disk hangs" printed '^verified'
until_true 60 "the others write" store put written-while-hung yes
! on_disk || fail "the hung disk took a write"
chaos_ends TERM 130
until_true 30 "the write reaches that disk" on_disk
expect "the store's process" "^${before[2]}$" "$(store_pid 2)"

step "the users' data is as it was"
no_load && no_fault || fail "something is left"
expect "a user's key" kept "$(store get keelson-chaos-of-a-user)"
expect "a user's history" old "$(store get history --rev $((revision - 1)) 2>&1)"
refuse_output "ConfigMaps" jepsen kubectl get configmaps -A
[ ! -e "$work/expanded" ] || fail "a path was run as a command"
[ ! -e "$work/1/nemesis" ] || fail "the directory nemesis stops the supervisor"
