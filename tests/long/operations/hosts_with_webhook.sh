#!/usr/bin/env bash
# A master and a witness join although a webhook is down. A master joins, and a cluster is restored, although a policy
# refuses their writes too. The master repeats those once both are gone. Needs root.
. tests/e2e/lib/lib.sh
hosts=3
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash

refusal='warning: the cluster runs, but has refused a write:'
dead_webhook() { # resources
    kubectl apply -f - >/dev/null <<END || fail "the webhook"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: dead}
webhooks:
- name: dead.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {url: "https://127.0.0.1:1/"}
  rules:
  - {apiGroups: [""], apiVersions: [v1], operations: ["*"], resources: [$1]}
  - {apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: ["*"], resources: [leases]}
END
    until_output 30 "the webhook applies" dead.example.com try_write
}
try_write() { kubectl create configmap c --dry-run=server 2>&1 || true; }
freeze() { # resources
    kubectl apply -f - >/dev/null <<END || fail "the policy"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen}
spec:
  validations: [{expression: "false"}]
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: ["*"], resources: [$1]}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen}
spec: {policyName: frozen, validationActions: [Deny]}
END
    until_output 30 "the policy applies" frozen try_write
}
remove_both() {
    kubectl delete validatingwebhookconfiguration/dead validatingadmissionpolicybinding/frozen >/dev/null ||
        fail "delete the webhook and the policy"
}
reserved() { kubectl -n kube-system get configmap keelson-reserved-names -o json | jq -r '.data | keys | join(" ")'; }
endpoints() { kubectl get endpoints kubernetes -o 'jsonpath={.subsets[*].addresses[*].ip}'; }

echo 'node: {labels: {disk: ssd}}' >"$work/config"
succeeds 1 init --host h1 --pods --config "$work/config"
take_lines "$out"
use 1

step "a Node that has its labels needs no write"
dead_webhook 'configmaps, nodes'
succeeds 1 join

step "a master with pods joins, although a policy refuses its names"
freeze configmaps
succeeds 2 "${master[@]}" --host h2 --pods
expect "the join" "$refusal .*frozen" "$out"
remove_both
until_output 90 "its supervisor reserves its names" '^master.h1 master.h2$' reserved

step "a witness joins, and a node does not"
dead_webhook 'configmaps, nodes'
is_refused dead.example.com 3 "${node[@]}" --host n3
succeeds 3 "${master[@]/--master/--witness}" --host h3
expect "its name" '^master.h1 master.h2 master.h3$' "$(reserved)"
kubectl delete validatingwebhookconfiguration dead >/dev/null || fail "delete the webhook"
succeeds 3 down

step "a restore at the address of the second master"
until_output 60 "both masters serve" "^$network.1 $network.2$" endpoints
kubectl -n kube-system create -f - >/dev/null <<<'{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
    "metadata": {"name": "keelson-upgrade"}}' || fail "the Lease that an upgrade leaves"
dead_webhook 'configmaps, endpoints, nodes'
freeze 'configmaps, endpoints'
succeeds 1 snapshot save "$work/saved"
cp "$work/1/backup.key" "$work/key" || fail "copy the key"
remove_both
succeeds 2 down --break-quorum
succeeds 1 down --break-quorum

restore=(snapshot restore "$work/saved" --key "$work/key" --host h1 --pods)
succeeds 2 "${restore[@]}" --take-over
expect "the Endpoints" "$refusal .*endpoints/kubernetes.*frozen" "$out"
expect "the bindings" "also creates the bindings for cluster-info" "$out"
expect "the ConfigMap" "$refusal .*keelson-reserved-names.*frozen" "$out"
expect "the restore" "^ready: " "$out"
use 2
until_output 60 "status names the refusal" frozen host 2 status

step "the master repeats the writes, and spares a witness that is joining under the former master's name"
claim() { kubectl -n kube-node-lease annotate lease h2 "keelson.io/joining$1" >/dev/null || fail "the claim"; }
kubectl delete validatingwebhookconfiguration dead >/dev/null || fail "delete the webhook"
claim "=$network.3 $(date +%s)"
kubectl delete validatingadmissionpolicybinding frozen >/dev/null || fail "delete the policy"
until_output 90 "status names the join" "while a host joins" host 2 status
expect "its name" '^master.h1 master.h2$' "$(reserved)"
claim -
until_output 150 "the former master's names are free" '^master.h1$' reserved
until_output 30 "cluster-info" "server: https://$network.2:6443" \
    kubectl -n kube-public get configmap cluster-info -o yaml
until_output 30 "the Endpoints" "^$network.2$" endpoints
until_true 30 "the supervisor is done" test ! -e "$work/2/unpublished"

step "a trial must not list the original's masters"
succeeds 2 down --break-quorum
is_refused "the pods of a trial would reach the original's masters" 2 "${restore[@]}" --trial
