#!/usr/bin/env bash
# Workloads whose labels were copied from a pod, with those that the controllers set, create each object only once.
. tests/e2e/lib/lib.sh
out=$(keelson up --masters 1 --nodes 0 2>&1) || fail "keelson up: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
copied='pod-template-hash: x, controller-revision-hash: x, pod-template-generation: x, controller.kubernetes.io/hash: x,
    statefulset.kubernetes.io/pod-name: x, apps.kubernetes.io/pod-index: x'
workload() { # kind, name, further labels of the template, and of the selector
    echo "---
{apiVersion: apps/v1, kind: $1, metadata: {name: $2}, spec: {selector: {matchLabels: {app: $2${4:+, $4}}},
    template: {metadata: {labels: {app: $2${3:+, $3}}}, spec: {tolerations: [{operator: Exists}],
    containers: [{name: c, image: i}]}}}}"
}
sorted() { kubectl get "$1" -o "jsonpath={.items[*].$2}" "${@:3}" | xargs -n 1 | sort | xargs; } # resources, field

step "in the template"
{
    printf '%s\n' --- '{apiVersion: v1, kind: Node, metadata: {name: n1}}'
    workload Deployment a "$copied" && workload DaemonSet b "$copied" && workload StatefulSet c "$copied"
    workload Deployment plain
} | kubectl create -f - >/dev/null || fail "create"
until_output 30 "each has one pod of its current template" '^1 1 1 1$' \
    sorted deploy,ds,sts "status['updatedReplicas','updatedNumberScheduled']"

step "in the selector too"
{
    workload Deployment d "$copied" 'pod-template-hash: x'
    workload DaemonSet e "$copied" 'controller-revision-hash: x'
    workload DaemonSet f "$copied" 'pod-template-generation: x'
    workload StatefulSet g "$copied" 'controller.kubernetes.io/hash: x'
} | kubectl create -f - >/dev/null || fail "create"
until_output 30 "each gets an Event" '^d e f g$' sorted events involvedObject.name --field-selector reason=FailedCreate
expect "ReplicaSets and revisions" '^a b c f plain$' "$(sorted rs,controllerrevisions metadata.labels.app)"
expect "pods" '^a b c plain$' "$(sorted pods metadata.labels.app)"
