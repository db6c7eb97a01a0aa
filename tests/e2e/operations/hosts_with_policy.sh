#!/usr/bin/env bash
# A master joins, and a cluster is restored, although a policy refuses to write the objects that init has created.
. tests/e2e/lib/lib.sh
hosts=3
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash

# Prints a policy that refuses all writes of these resources, except those of ConfigMaps in kube-system.
policy() { # resources
    cat <<END
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen}
spec:
  validations:
  - expression: request.resource.resource == 'configmaps' && request.namespace == 'kube-system'
    message: nothing new
  matchConstraints:
    resourceRules: [{apiGroups: ["*"], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [$1]}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen}
spec: {policyName: frozen, validationActions: [Deny]}
END
}

echo 'ingress: {nginx: true}' >"$work/config.yaml"
succeeds 1 init --host h1 --config "$work/config.yaml"
take_lines "$out"
use 1

step "a tenant's ConfigMap keeps a deleted class nginx away, and stops nothing else"
kubectl delete ingressclass nginx >/dev/null &&
    kubectl create configmap own --from-literal server-snippet=x >/dev/null || fail "the tenant's ConfigMap"
succeeds 1 config apply "$work/config.yaml"
expect "the change" "warning: the class nginx is not served.*server-snippet in the ConfigMap default/own" "$out"
refuse_output "the classes" nginx kubectl get ingressclasses
kubectl delete configmap own >/dev/null || fail "delete the ConfigMap"
succeeds 1 config apply "$work/config.yaml"
kubectl get ingressclass nginx >/dev/null || fail "the class has not returned"

step "a policy refuses writes"
policy 'roles, rolebindings, clusterroles, clusterrolebindings, services, configmaps, ingressclasses' |
    kubectl apply -f - >/dev/null || fail "the policy"
until_output 30 "the policy applies" "nothing new" kubectl create rolebinding b --role r --user u --dry-run=server
succeeds 1 snapshot save "$work/saved"
cp "$work/1/backup.key" "$work/key" || fail "copy the key"

step "a master joins"
succeeds 2 "${master[@]}" --host h2
until_true 60 "both masters vote" masters_are "h1 1 h2 2"
succeeds 2 down --break-quorum
succeeds 1 down --break-quorum

step "a restore only warns of the token"
succeeds 1 snapshot restore "$work/saved" --take-over --key "$work/key" --host h1
expect "the restore" "warning: the cluster runs, but has refused a token: .*nothing new" "$out"
is_refused "nothing new" 1 token --master

step "a changed object is still repaired"
kubectl delete validatingadmissionpolicybinding frozen >/dev/null || fail "delete the policy's binding"
until_true 30 "the policy has ended" kubectl patch rolebinding -n kube-public keelson:network -p '{"subjects": null}'
new_lines 1
succeeds 2 "${master[@]}" --host h2
expect "the binding" '^system:bootstrappers:keelson:nodes$' \
    "$(kubectl get rolebinding -n kube-public keelson:network -o 'jsonpath={.subjects[*].name}')"

step "a restore at another address names the way out of a policy for Endpoints"
policy endpoints | kubectl apply -f - >/dev/null || fail "the policy for Endpoints"
succeeds 1 snapshot save "$work/later"
succeeds 2 down --break-quorum
succeeds 1 down --break-quorum
restore=(snapshot restore "$work/later" --take-over --key "$work/key" --host h3)
is_refused "exempt the group system:masters .* --kubeconfig $work/3/admin.kubeconfig" 3 "${restore[@]}"
expect "the log" "cannot write .* endpoints.*Policy 'frozen'" "$(host 3 logs apiserver 2>&1)"
use 3
exemption='{"name": "others", "expression": "!(\"system:masters\" in request.userInfo.groups)"}'
kubectl patch validatingadmissionpolicy frozen --type merge -p "{\"spec\": {\"matchConditions\": [$exemption]}}" ||
    fail "the exemption"
succeeds 3 "${restore[@]}"
