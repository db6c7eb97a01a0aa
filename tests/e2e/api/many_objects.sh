#!/usr/bin/env bash
# A cluster that has accumulated much: resource names, webhooks, CRDs, and OBJECTS objects of one kind. Needs no root.
. tests/e2e/lib/lib.sh
objects=${OBJECTS:-5100}
out=$(keelson up --masters 1 --nodes 0 2>&1) || fail "keelson up: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
"$kubectl_program" proxy --unix-socket "$work/api" >"$work/proxy.log" 2>&1 &
helpers+=("$!")
until_true 20 "the proxy" test -S "$work/api"
api() { # path, curl's options…
    curl -sS --noproxy '*' --unix-socket "$work/api" -H Content-Type:application/json "${@:2}" "http://localhost$1"
}
create() { jq -n "$1" | kubectl create --validate=false -f - >/dev/null || fail "create $1"; } # jq expression

crds() { # jq expression for their names
    create "$1"' | {apiVersion: "apiextensions.k8s.io/v1", kind: "CustomResourceDefinition",
        metadata: {name: "\(.)s.example.com"}, spec: {group: "example.com", scope: "Namespaced",
        names: {plural: "\(.)s", kind: ascii_upcase},
        versions: [{name: "v1", served: true, storage: true, schema: {openAPIV3Schema: {type: "object"}}}]}}'
}

resources() {
    step "a node with 100 former and 100 present extended resources gets pods, and no more than fit"
    create '([range(100) | {"a.example/r\(.)": 0, "b.example/r\(.)": 1}] + [{cpu: 1, memory: "1Gi", pods: 9}] | add)
        as $all | {apiVersion: "v1", kind: "Node", metadata: {name: "old"},
        status: {capacity: $all, allocatable: $all}}'
    create '({name: "plain", limits: {memory: "1Mi"}}, {name: ("device-1", "device-2"), limits: {"b.example/r99": 1}})
        | {apiVersion: "v1", kind: "Pod", metadata: {name}, spec: {tolerations: [{operator: "Exists"}],
        containers: [{name: "c", image: "i:1", resources: {limits}}]}}'
    until_output 20 "two are placed" '^old old$' kubectl get pods -o 'jsonpath={.items[*].spec.nodeName}'
    until_output 20 "the third waits" 'Insufficient b.example/r99' kubectl get events
}

webhooks() {
    step "a webhook behind 1000 others still guards, and one without rules is not called"
    create '{apiVersion: "admissionregistration.k8s.io/v1", kind: "ValidatingWebhookConfiguration",
        metadata: {name: "many"}, webhooks: [range(1002) | {name: "w\(.).example.com", sideEffects: "None",
        admissionReviewVersions: ["v1"], clientConfig: {service: {namespace: "default", name: "absent"}},
        rules: [select(. > 0) | {apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"],
        resources: [if . == 1001 then "secrets" else "limitranges" end]}]}]}'
    until_output 20 "its refusal" w1001.example.com kubectl create secret generic guarded --dry-run=server
    kubectl create configmap unguarded >/dev/null || fail "another kind"
    kubectl delete validatingwebhookconfiguration many >/dev/null || fail "delete the webhooks"
}

fill() { # collection, apiVersion, kind
    api "$1#[1-$objects]" -f -Z --parallel-immediate --no-progress-meter \
        -d "{\"apiVersion\": \"$2\", \"kind\": \"$3\", \"metadata\": {\"generateName\": \"o-\"}}" >/dev/null
    expect "the objects of $1" "\"remainingItemCount\": ?$((objects - 1))\b" "$(api "$1?limit=1")"
}

deletions() {
    step "a namespace and a CRD with $objects objects each are deleted"
    crds '"thing"'
    kubectl create namespace full >/dev/null && kubectl create secret generic bystander >/dev/null || fail "create"
    until_true 20 "the CRD" api /apis/example.com/v1/things -f
    fill /api/v1/namespaces/full/secrets v1 Secret
    fill /apis/example.com/v1/namespaces/default/things example.com/v1 THING
    kubectl delete namespace/full crd/things.example.com --timeout "$(((100 + objects / 150) * patience))s" ||
        fail "they stay: $(kubectl get namespace full -o 'jsonpath={.status.conditions[*].message}')"
    expect "the remaining Secrets" '^secret/bystander$' "$(kubectl get secrets -A -o name | xargs)"
}

metrics() {
    step "after requests for 300 CRDs, a new status code is still counted"
    crds '"k\(range(300))"'
    until_true 60 "the last CRD" api /apis/example.com/v1/k299s -f
    for method in GET PUT PATCH DELETE; do
        api '/apis/example.com/v1/namespaces/default/k[0-299]s{,/x}' -X "$method" >/dev/null
    done
    expect "a refusal" '"code": ?422' "$(api /api/v1/namespaces/default/podtemplates -d '{}')"
    until_output 20 "its count" '^apiserver_request_total\{code="422".*verb="POST".* 1$' counts
}
counts() { api /metrics | grep 'code="422"'; }

for stage in ${STAGES:-resources webhooks deletions metrics}; do "$stage"; done
