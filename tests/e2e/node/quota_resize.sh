#!/usr/bin/env bash
# A pod keeps its share of a quota until its node has applied a resize, as in Kubernetes' pkg/quota/v1/evaluator/core.
# Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"

must() { out=$(kubectl "$@" 2>&1) || fail "kubectl $*: $out"; }
resources() { # CPU, memory
    echo "{\"requests\": {\"cpu\": \"$1\", \"memory\": \"$2\"}, \"limits\": {\"memory\": \"$2\"}}"
}
pod() { # name, CPU, memory
    echo "---
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {terminationGracePeriodSeconds: 0,
  containers: [{name: c, image: 'keelson/demo:1', command: [sleep, '1000'], resources: $(resources "$2" "$3")}]}}"
}
used() { kubectl get quota q -o json | jq -r '.status.used | "\(.pods) \(."requests.memory") \(."limits.memory")"'; }
limit() { kubectl exec "$1" -- sh -c 'cd /sys/fs/cgroup; cat memory.max memory/memory.limit_in_bytes 2>/dev/null'; }
expect_refused() {
    expect "$1" 'exceeded quota: q, requested: limits.memory=160Mi,requests.memory=160Mi' \
        "$(pod new 0 160Mi | kubectl create -f - 2>&1)"
}

step "three pods fill a quota"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
must create quota q --hard=pods=9,requests.memory=220Mi,limits.memory=220Mi
until_output 30 "it is counted" '^0 0 0$' used
must create -f - <<<"$(pod large 10m 180Mi && pod hog 100m 20Mi && pod bystander 0 20Mi)"
must wait --for condition=Ready pod --all --timeout "$((90 * patience))s"

step "one asks for less memory, and for more CPU than is free"
cpus=$(kubectl get node node-1 -o 'jsonpath={.status.allocatable.cpu}')
must patch pod large --subresource resize \
    -p "{\"spec\": {\"containers\": [{\"name\": \"c\", \"resources\": $(resources "$cpus" 20Mi)}]}}"
expect_refused "a new pod at once"
must wait --for condition=PodResizePending pod/large --timeout "$((60 * patience))s"
must patch quota q --subresource status -p '{"status": {"used": {"pods": "0"}}}'
until_output 30 "the controller counts the same" '^3 220Mi 220Mi$' used
expect "the kernel's limit" "^$((180 << 20))$" "$(limit large 2>&1)"
expect_refused "a new pod after the recount"

step "the quota is free once the node has applied it"
must delete pod hog
until_output 60 "the controller notices" '^2 40Mi 40Mi$' used
expect "the kernel's limit" "^$((20 << 20))$" "$(limit large 2>&1)"
must create -f - <<<"$(pod new 0 160Mi)"
must wait --for condition=Ready pod/new pod/bystander --timeout "$((90 * patience))s"

step "the resize of a critical pod preempts the pod that has the CPUs"
must create -n kube-system -f - <<<"$(pod vital 0 20Mi | sed 's/spec: {/&priorityClassName: system-node-critical, /')"
must wait --for condition=Ready -n kube-system pod/vital --timeout "$((90 * patience))s"
must patch -n kube-system pod vital --subresource resize \
    -p "{\"spec\": {\"containers\": [{\"name\": \"c\", \"resources\": $(resources 100m 20Mi)}]}}"
must wait --for 'jsonpath={..containerStatuses[0].resources.requests.cpu}=100m' -n kube-system pod/vital \
    --timeout "$((20 * patience))s"
until_output 30 "the pods" '^Running Failed Running Preempting$' \
    kubectl get pods -o 'jsonpath={.items[*].status.phase} {.items[*].status.reason}'
