#!/usr/bin/env bash
# Hosts of 1.2.0 have the new programs, and their node agents restart before the upgrade: by a change of the settings,
# or after a crash. The upgrade completes from there. It first stops for a backup command and an egress policy that its
# defaults affect. Needs root.
old=$(tests/released/build.sh) || exit # before the home becomes another
. tests/e2e/lib/lib.sh
hosts=3
. tests/e2e/lib/hosts.bash
export KUBECONFIG=$work/1/admin.kubeconfig
must() { out=$("$@" 2>&1) || fail "$*: $out"; }
own() { on "$1" "$work/programs.$1/keelson" "${@:2}" --dir "$work/$1"; } # host, arguments
put_programs() {                                                         # host, directory
    mkdir -p "$work/programs.$1"
    must cp --remove-destination "$2"/{raftstore,apiserver,controllers,scheduler,nodeagent,netproxy,ingress} \
        "$2"/{rsctl,keelson} "$work/programs.$1"
}
apply() { echo "$2" >"$work/config" && must own "$1" config apply "$work/config"; } # host, settings

is_stopped() { # host, arguments of keelson upgrade; sets `out`
    ! out=$(own "$1" upgrade "${@:2}" 2>&1) || fail "keelson upgrade ${*:2} goes on: $out"
}
runs_pod() { # node
    must kubectl run "on-$1" --image keelson/demo:1 --overrides "{\"spec\": {\"nodeName\": \"$1\"}}"
    must kubectl wait --for condition=Ready "pod/on-$1" --timeout "$((60 * patience))s"
}

step "a cluster with the defaults of 1.2.0 has no finding"
for i in 1 2 3; do put_programs "$i" "$old"; done
must own 1 init --host alpha --pods --backup-command "cp {} $work/latest"
take_lines "$out"
must own 2 "${master[@]}" --host beta --pods
must own 3 "${node[@]}" --host delta
must kubectl create namespace closed
must kubectl create -f - <<<'{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
    "metadata": {"name": "deny", "namespace": "closed"}, "spec": {"podSelector": {}, "policyTypes": ["Egress"]}}'
put_programs 1 "$bin"
must own 1 upgrade --dry-run

step "without those defaults, the upgrade stops"
echo '{policiesCoverNode: false, archive: {copy: false}}' >"$work/config"
must own 2 config apply "$work/config"
put_programs 2 "$bin" && put_programs 3 "$bin"
is_stopped 1 --dry-run
is_stopped 1
expect "the policy" "NetworkPolicy closed/deny: its pods would lose the cluster DNS and the API on a master" "$out"
expect "the backup command" "backup.command: it would also get the archive's files" "$out"

step "so does a change of another setting"
echo '{defaultAppArmor: false, policiesCoverNode: false}' >"$work/config"
before=$(<"$work/1/cluster.json")
! out=$(own 1 config apply "$work/config" 2>&1) || fail "keelson config apply goes on: $out"
expect "the backup command" "backup.command: .* would begin the upgrade" "${out//$'\n'/ }"
refuse "the setting in the file" NetworkPolicy "$out"
own 1 config show >"$work/config" || fail "keelson config show"
! out=$(own 1 config apply "$work/config" 2>&1) || fail "the output of keelson config show is applied: $out"
expect "both findings" "NetworkPolicy closed/deny: .* backup.command: " "${out//$'\n'/ }"
[ "$(<"$work/1/cluster.json")" = "$before" ] || fail "keelson config apply has changed cluster.json"

step "the choices end the findings on all masters, and netproxy restarts with the node agent"
apply 1 '{policiesCoverNode: false, archive: {copy: false}, defaultAppArmor: false}'
expect "the restarts" "restarting netproxy restarting nodeagent" "${out//$'\n'/ }"
runs_pod alpha
must own 1 upgrade --dry-run
must own 2 upgrade --dry-run

step "a master and a node whose agents have crashed"
for i in 2 3; do kill -9 "$(cut -d' ' -f1 "$work/$i/pids/node.nodeagent")"; done
for crashed in beta delta; do
    until_output 90 "$crashed is not Ready" 'needs `keelson upgrade`' \
        kubectl get node "$crashed" -o 'jsonpath={.status.conditions[*].message}'
done
for i in 2 3 1; do
    must own "$i" upgrade
    expect "host $i" "nothing to do" "$(own "$i" upgrade 2>&1)"
done
runs_pod beta
runs_pod delta
