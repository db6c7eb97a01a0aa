#!/usr/bin/env bash
# A master joins, and a cluster is restored, although a policy refuses to write the objects that init has created.
. tests/e2e/lib/lib.sh
hosts=2
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash

echo 'ingress: {nginx: true}' >"$work/config.yaml"
succeeds 1 init --host h1 --config "$work/config.yaml"
take_lines "$out"
use 1
kubectl create -f - >/dev/null <<END || fail "the policy"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen}
spec:
  validations:
  - expression: request.resource.resource == 'configmaps' && request.namespace == 'kube-system'
    message: nothing new
  matchConstraints:
    resourceRules:
    - apiGroups: ["*"]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [roles, rolebindings, clusterroles, clusterrolebindings, services, configmaps, ingressclasses]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen}
spec: {policyName: frozen, validationActions: [Deny]}
END
until_output 30 "the policy applies" "nothing new" kubectl create rolebinding b --role r --user u --dry-run=server
succeeds 1 snapshot save "$work/saved"
cp "$work/1/backup.key" "$work/key" || fail "copy the key"

step "a master joins"
succeeds 2 "${master[@]}" --host h2
until_true 60 "both masters vote" masters_are "h1 1 h2 2"
succeeds 2 down --break-quorum
succeeds 1 down --break-quorum

step "a restore only warns of the token"
succeeds 1 snapshot restore "$work/saved" --key "$work/key" --host h1
expect "the restore" "warning: the cluster runs, but has refused a token: .*nothing new" "$out"
is_refused "nothing new" 1 token --master

step "a changed object is still repaired"
kubectl delete validatingadmissionpolicybinding frozen >/dev/null || fail "delete the policy's binding"
until_true 30 "the policy has ended" kubectl patch rolebinding -n kube-public keelson:network -p '{"subjects": null}'
new_lines 1
succeeds 2 "${master[@]}" --host h2
expect "the binding" '^system:bootstrappers:keelson:nodes$' \
    "$(kubectl get rolebinding -n kube-public keelson:network -o 'jsonpath={.subjects[*].name}')"
