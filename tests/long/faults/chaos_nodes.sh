#!/usr/bin/env bash
# keelson chaos with the workload statefulset, on two installed masters, a witness and two nodes, over a real sshd. The run is
# valid while the leader and a node are cut off, and invalid after a volume was emptied and a pod was doubled. Needs root.
own_mounts=1
. tests/e2e/lib/lib.sh
hosts=5 names=('' alpha bravo charlie delta echo)
. tests/e2e/lib/sshd.bash
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/chaos.bash

out=$(host 1 init --host alpha 2>&1) || fail "init: $out"
take_lines "$out"
out=$(host 2 "${master[@]}" --host bravo 2>&1 && host 3 "${master[@]/--master/--witness}" --host charlie 2>&1 &&
    host 4 "${node[@]}" --host delta 2>&1 && host 5 "${node[@]}" --host echo 2>&1) || fail "join: $out"
export KUBECONFIG=$work/1/admin.kubeconfig
out=$(chaos inventory) || fail "inventory: $out"
expect inventory "^name=charlie role=witness .* start witness " "$out"
expect inventory "^name=delta role=node address=$network.4 networks=10\.244\.[0-9]+\.0/24 via=ssh" "$out"
expect "on a node" "not a master" "$(host 4 chaos inventory 2>&1)"
no_volumes() { [ -z "$(kubectl get pv -o name)" ] && ! compgen -G "$work/[45]/data/node/volumes/pvc-*"; }

kubectl create -f - >/dev/null <<<'---
{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: bystander}, spec: {selector: {matchLabels: {app: bystander}},
    template: {metadata: {labels: {app: bystander}}, spec: {containers: [{name: main, image: "keelson/demo:1"}]}}}}' || fail "a user's pods"
bystanders_ready() { [ "$(kubectl get pods -l app=bystander -o 'jsonpath={.items[*].status.conditions[?(@.type=="Ready")].status}')" = "True True" ]; }
until_true 60 "a user's pods are ready" bystanders_ready

step "faults of pods and nodes"
pod=$(kubectl get pods --field-selector spec.nodeName=delta -o 'jsonpath={.items[0].metadata.name}')
serves() { on 1 curl -fs -m 1 "$(kubectl get pod "$1" -o 'jsonpath={.status.podIP}'):8080"; }
neighbor=$(kubectl get pods --field-selector spec.nodeName=echo -o 'jsonpath={.items[0].metadata.name}')
restarts() { kubectl get pod "$pod" "$neighbor" -o 'jsonpath={..restartCount}'; }
until_true 30 "the pod serves" serves "$pod"
for fault in "pause --pod default/$pod" "pause --process node --member delta" "kill --process node --member delta"; do
    # shellcheck disable=SC2086 # words
    chaos_start $fault --for 1h
    until_true 60 "$fault" printed ^verified
    ! serves "$pod" && serves "$neighbor" >/dev/null || fail "$fault has not hit exactly its pod"
    chaos_ends TERM 130
    until_true 60 "the pod serves again" serves "$pod"
done
until_output 30 "only the killed node's pod has restarted" '^1 0$' restarts
out=$(chaos kill --pod "default/$neighbor" --yes) || fail "$out"
until_output 60 "a killed pod restarts" '^1 1$' restarts
out=$(chaos restart --pod default/app=bystander --yes) || fail "$out"
until_true 60 "a deleted pod is gone" is_gone pod "$(sed -n 's|^pod: delete: default/||p' <<<"$out")"
out=$(chaos pause --pod default/app=nothing --yes)
expect "a selector without pods" '^4 .*no running pod' "$? ${out//$'\n'/ }"
until_true 60 "the user's pods are ready" bystanders_ready
no_fault || fail "a timer is left"

step "the leader and a node are cut off until the node's pod is evicted"
chaos_start run --workload statefulset --faults node --for 1h --time 2h --rate 5 --out "$work/runs"
until_true 180 "the fault" printed ' s  cut the leader and a node off'
cut=$(grep -oE '\{[a-z]+ [a-z]+\} \|' "$work/chaos.log")
[[ $cut != *alpha* ]] || at=2 KUBECONFIG=$work/2/admin.kubeconfig
[[ $cut == *delta* ]] && lost=delta number=4 || lost=echo number=5
pod_there() { kubectl get pods -n keelson-chaos --field-selector "spec.nodeName=$lost" "$@"; }
until_output 120 "$lost is not ready" "^$lost +NotReady" kubectl get nodes
until_output 60 "its pod waits for it" Terminating pod_there
on $((9 - number)) curl -s -m 1 "$(pod_there -o 'jsonpath={.items[0].status.podIP}'):8080" && fail "the pods of $lost are reachable"
chaos_ends USR1 0
at=1 KUBECONFIG=$work/1/admin.kubeconfig
expect "the verdict" "^workload statefulset: VALID" "$out"
expect "clients in pods" "^outage of pods on (delta|echo): [0-9]" "$out"
grep -q $'^[0-9.]*\tpods on [a-z]*\tok' "$folder/probes" || fail "no write from a pod"
no_load && no_fault || fail "something is left"
until_true 60 "the volumes are removed" no_volumes
until_true 60 "the user's pods are ready again" bystanders_ready

step "the checker finds lost writes and a second pod"
chaos_start run --workload statefulset --faults none --time 1h --rate 5 --out "$work/runs"
until_true 180 "the load" printed 'the load is running'
volume=$(echo "$work"/[45]/data/node/volumes/"$(kubectl get pvc -n keelson-chaos data-volume-1 -o 'jsonpath={.spec.volumeName}')")
has_lines() { [ "$(wc -l <"$volume/$1")" -ge "$2" ]; }
until_true 120 "writes" has_lines elements 5
: >"$volume/elements"
kubectl get pod -n keelson-chaos volume-1 -o json | jq '{apiVersion, kind, metadata: {name: "twin"}, spec}' |
    kubectl create -n keelson-chaos -f - >/dev/null || fail "a second pod"
until_true 120 "both pods use the volume" has_lines instances 3
chaos_ends USR1 1
expect "the verdict" "^anomaly lost: " "$out"
expect "the verdict" "^anomaly two-pods: " "$out"
grep -q '<h1>Failed' "$folder/report.html" || fail "the report does not say so"
no_load || fail "the load is left"
