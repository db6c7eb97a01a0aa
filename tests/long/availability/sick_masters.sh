#!/usr/bin/env bash
# release build: it measures times
# One sick master harms no other. Installed masters with a virtual address get one fault after another, while clients on
# a node and in a pod measure the outages. The first sick master holds the address, and leads the controllers and
# schedulers. Only in 3-follower a healthy one does. Before each fault, the clients return to the sick master.
#   LAYOUT   3-leader (default), 3-follower, 5-leader or 5-follower: the number of masters, and the sick one's role in
#            the store. 5-two: the leader and a follower are sick
#   FAULTS   some of those below; `none` shows what the machine's load alone causes
#   HOLD     the seconds that each fault lasts; the default of 55 is enough for a node to time out
# Each fault prints a row, in which "!" marks a missed aim. Needs root.
own_mounts=1
. tests/e2e/lib/lib.sh
needs namespaces mounts containers loop-devices
layout=${LAYOUT:-3-leader}
hosts=$((${layout%-*} + 1))
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/sick_hosts.bash
take_layout "$layout"
faults=({hung,full,read-only}-disk frozen-{raftstore,apiserver,controllers,scheduler,balance,keeper}
    {store,dying,host}-bursts loss large-loss partition clock-{ahead,behind})
[ -z "${FAULTS:-}" ] || read -ra faults <<<"$FAULTS"
address=$network.100 at=$masters holder=1
[ "$layout" != 3-follower ] || holder=2
shared=("${all_masters[@]/#m/address}")              # the balancer spreads them, so that one should use the sick master
mapfile -t in_pod < <(seq -f pod%g $((3 * masters))) # the Service spreads them at random
clients=("${all_masters[@]}" "${shared[@]}" "${in_pod[@]}" balancer controllers scheduler)
export KUBECONFIG=$work/$at/admin.kubeconfig

with_clock() { LD_PRELOAD=$bin/../faults/clock.so NEMESIS_CONTROL=$work/control.$1 host "$@"; }
boot() { with_clock "$1" start master >/dev/null && with_clock "$1" start balance >/dev/null; }
pids_of() { pgrep -g "$(cut -d' ' -f1 "$work/$1"/pids/*".$2")"; }
# shellcheck disable=SC1090 # written by keelson join
store() { (. "$work/$at/rsctl.env" && rsctl --endpoints "$network.$1:2379" "${@:2}"); }
has_address() { on "$holder" ip -o addr show dev eth0 | grep -F " $address/"; }
leads_at() { on "$holder" curl -sm 5 "http://127.0.0.1:$1/metrics" | grep '^leader_election_master_status.* 1$'; }
has_roles() { has_address && leads_at 10257 && leads_at 10259; }
take_roles() {
    local lease
    has_roles && return
    for lease in keelson-virtual-address kube-controller-manager kube-scheduler; do
        request "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/$lease" -X PATCH \
            -H 'Content-Type: application/merge-patch+json' \
            -d '{"metadata":{"annotations":null},"spec":{"holderIdentity":"m'"$holder"'"}}'
    done
    false
}
chose_sick() {
    grep 'chose the API server' "$work/$hosts/logs/balance.balance.log" | tail -n 1 | grep -F "=$network.1:"
}
node_uses_sick() { chose_sick || { host "$hosts" stop balance && host "$hosts" start balance && false; }; }
is_prepared() { lead_store "$leader" && take_roles && are_steady "${clients[@]}"; }
pods() { # the node's condition shows a timeout even if no eviction followed
    kubectl get node/worker pod/bystander -o 'jsonpath={range .items[*]}{.metadata.uid} {.metadata.deletionTimestamp}
        {.status.conditions[?(@.type=="Ready")].lastTransitionTime} {..restartCount}{end}'
}
names_sick() { # the output of keelson status
    local i
    for i in "${sick[@]}"; do grep -qE "^(PROBLEM|warning): .*\bm$i\b" "$1" || return; done
    ! grep -E '^PROBLEM: .*\bm[1-5]\b' "$1" | grep -vE "\bm[${sick[*]}]\b" # none blames only a healthy master
}
column() { # text, command that succeeds if the aim is met
    local mark=
    "${@:2}" || mark='!'
    row+=("$1$mark")
}
timed_column() { # aim in seconds, the arguments of `outage`
    local seconds
    seconds=$(outage "${@:2}")
    column "$seconds" is_within "$1" "$seconds"
}
print_row() { printf '%-10s %-18s %8s %8s %6s %8s %11s %9s %8s %6s %7s\n' "$@"; }

run_cell() { # fault
    local i began ended recovered before asking client back=90 hold=${HOLD:-55} row=("$layout" "$1")
    until_true 90 "the node uses m1" node_uses_sick
    until_true 90 "m$holder has its roles" is_prepared
    kill -HUP "$probes_pid" "$pod_probes_pid"
    until_true 90 "the clients have reconnected" has_served_since $(($(now_ms) + 1000)) "${shared[@]}" "${in_pod[@]}"
    before=$(pods) || fail "the pod"

    began=$(now_ms)
    for i in "${sick[@]}"; do begin_fault "$1" "$i"; done
    (sleep $((hold * 2 / 3)) && host "$at" status) &>"$work/logs/status.$1" &
    asking=$!
    sleep "$hold"
    wait "$asking"
    for i in "${sick[@]}"; do end_fault "$1" "$i"; done
    ended=$(now_ms)

    until_true 90 "all clients are served" are_steady "${clients[@]}"
    until_true 90 "the cluster is healthy" host "$at" status
    recovered=$(now_ms)
    echo "$1 $began $ended $recovered" >>"$work/logs/times"

    timed_column 5 "$began" "$recovered" "${healthy_masters[@]}"
    timed_column 15 "$began" "$recovered" "${shared[@]}"
    timed_column 15 "$began" "$recovered" "${in_pod[@]}"
    for client in balancer controllers scheduler; do timed_column 15 "$began" "$recovered" "$client"; done
    [ "$1" != partition ] || back=2
    timed_column "$back" "$ended" "$recovered" "${all_masters[@]}"
    column kept test "$(pods)" = "$before"
    [ "$1" = none ] || column named names_sick "$work/logs/status.$1"
    print_row "${row[@]}" | tee -a "$work/logs/table"
}

step "$masters masters and a node"
for ((i = 1; i <= masters; i++)); do own_disk "$i"; done
out=$(with_clock 1 init --host m1 --virtual-address "$address" 2>&1) || fail "init: $out"
take_lines "$out"
for ((i = 2; i <= masters; i++)); do
    out=$(with_clock "$i" "${master[@]}" --host "m$i" 2>&1) || fail "join: $out"
done
out=$(host "$hosts" "${node[@]}" --host worker 2>&1) || fail "join: $out"
kubectl run bystander --image keelson/demo:1 --command --overrides \
    '{"spec":{"tolerations":[{"operator":"Exists","effect":"NoExecute","tolerationSeconds":0}]}}' -- sleep 100000 ||
    fail "a pod"
until_true 60 "the pod runs" running run=bystander 1

probes=("api,balancer,$(sed -n 's/^ *server: //p' "$KUBECONFIG")")
for i in "${shared[@]}"; do probes+=("api,$i,https://$address:6443"); done
for i in controllers scheduler; do probes+=("$i,$i,https://$network.$at:6443"); done
for ((i = 1; i <= masters; i++)); do probes+=("api,m$i,https://$network.$i:6443"); done
start_probes "$hosts" "${probes[@]}"
probes=("${in_pod[@]/#/api,}")
pid=$(pod_pid bystander) || fail "the pod's process"
nsenter -n -t "$pid" node tests/e2e/lib/outage_probe.js "${probes[@]/%/,https://10.96.0.1:443}" >>"$work/successes" &
helpers+=("$!") pod_probes_pid=$!

print_row layout fault masters address pods balancer controllers scheduler recovery pod status >"$work/logs/table"
for fault in "${faults[@]}"; do
    step "$fault"
    run_cell "$fault"
done
cat "$work/logs/table"
! grep -q '!' "$work/logs/table" || fail "an aim was missed"
