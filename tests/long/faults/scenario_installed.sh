#!/usr/bin/env bash
# A scenario whose program is pods, on three installed masters over a real sshd. Needs root.
own_mounts=1
. tests/e2e/lib/lib.sh
hosts=3 names=('' alpha bravo charlie)
. tests/e2e/lib/sshd.bash
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/chaos.bash

out=$(host 1 init --pods --host alpha 2>&1) || fail "init: $out"
take_lines "$out"
out=$(host 2 "${master[@]}" --host bravo 2>&1 && host 3 "${master[@]}" --host charlie 2>&1) || fail "join: $out"
export KUBECONFIG=$work/1/admin.kubeconfig
kubectl create configmap bystander >/dev/null || fail "a user's object"

cat >"$work/shop.yaml" <<'END'
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, selector: {matchLabels: {app: web}},
    template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "keelson/demo:1"}]}}}}
END
scenario() { # faults
    cat >"$work/scenario.yaml" <<END
cluster: existing
namespace: shop
setup: {apply: shop.yaml}
program: {pods: app=web}
objects: [pods]
probes: {run: kubectl get deployment -n shop web, outage: 40s}
always: pods.size() <= 2
eventually: pods.exists(p, p.status.containerStatuses[0].restartCount == 1 && p.status.containerStatuses[0].ready)
cleanup: {delete: namespaces/shop}
timeout: 2m
faults: $1
END
}
run=(run --scenario "$work/scenario.yaml" --out "$work/runs")

step "nothing is done without a confirmation"
scenario '[pod kill --namespace shop --selector app=web, {fault: partition isolate --member charlie, after: 2s}]'
out=$(chaos "${run[@]}")
expect "the refusal" "^3 .*for 5 s: .*add --yes" "$? ${out//$'\n'/ }"
is_gone namespace shop || fail "setup has run"

step "a pod is killed, and a master isolated"
out=$(chaos "${run[@]}" --yes) || fail "$out"
expect "the verdict" "^PASSED" "$out"
compgen -G "$work/runs/*/run-*/pod-web-*.main.previous.log" >/dev/null || fail "the killed container's log is missing"
is_gone namespace shop && no_fault || fail "something is left"

step "a killed command heals its fault, and cleans up"
scenario '{fault: partition isolate --member charlie, for: 1h}'
chaos_start "${run[@]}"
until_true 120 "the fault" is_cut 3
until_true 30 "its timer" compgen -G '/run/keelson-chaos/*.timer'
chaos_kill
until_true 120 "the fault is healed" no_fault
until_true 120 "the namespace is removed" is_gone namespace shop
kubectl get configmap bystander >/dev/null || fail "a user's object is gone"
echo "ok"
