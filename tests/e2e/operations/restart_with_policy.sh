#!/usr/bin/env bash
# keelson up restarts a cluster whose admission policy refuses to create the objects that the first start has created.
. tests/e2e/lib/lib.sh
needs containers

keelson up --masters 1 --nodes 1 --ingress --gateway-api >/dev/null || fail "keelson up"
kubectl create -f - >/dev/null <<END || fail "the policy"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen}
spec:
  validations: [{expression: "false", message: nothing new}]
  matchConstraints:
    resourceRules:
    - apiGroups: ["*"]
      apiVersions: ["*"]
      operations: [CREATE]
      resources: [serviceaccounts, services, configmaps, ingressclasses, customresourcedefinitions]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen}
spec: {policyName: frozen, validationActions: [Deny]}
END
until_output 30 "the policy applies" "nothing new" kubectl create serviceaccount default

for member in node-1 balance master-1; do keelson stop "$member" >/dev/null || fail "stop $member"; done
keelson up --masters 1 --nodes 1 --ingress --gateway-api || fail "the restart"
expect "the policy" "nothing new" "$(kubectl create serviceaccount other 2>&1)"
