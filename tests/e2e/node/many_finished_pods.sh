#!/usr/bin/env bash
# A node with PODS (default 530) finished pods starts the next one. Finished pods hold no descriptor, keep their logs,
# and cost a restarted agent no call of the runtime. Needs root.
# check-all: node
. tests/e2e/lib/lib.sh
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
count=${PODS:-530}
step "up"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
start_pod() { # name
    kubectl run "$1" --image keelson/demo:1 >/dev/null &&
        kubectl wait "pod/$1" --for=condition=Ready --timeout=120s >/dev/null || fail "$1 does not start"
}
descriptors() { find "/proc/$agent/fd" -mindepth 1 | wc -l; }
memory_kib() { awk '/^RssAnon/ {print $2}' "/proc/$agent/status"; }
start_pod bystander
read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
descriptors_before=$(descriptors) memory_before=$(memory_kib)

step "a Job with $count completions"
kubectl create -f - >/dev/null <<YAML || fail "create"
---
{apiVersion: batch/v1, kind: Job, metadata: {name: many}, spec: {completions: $count, parallelism: 12, template: {spec:
 {restartPolicy: Never, hostNetwork: true,
  containers: [{name: main, image: 'keelson/demo:1', command: [echo, done]}]}}}}
YAML
kubectl wait job/many --for=condition=Complete --timeout="$((count * patience))s" >/dev/null ||
    fail "the Job has stopped: $(kubectl get job many)"
has_few_descriptors() { [ "$(descriptors)" -le $((descriptors_before + 10)) ]; }
until_true 60 "the descriptors are closed" has_few_descriptors
has_one_sandbox() { [ "$(find "$CLUSTER_DIR/data/node-1/run" -maxdepth 2 -name sandbox | wc -l)" = 1 ]; }
until_true 60 "the files are removed" has_one_sandbox
echo "  descriptors: $descriptors_before, then $(descriptors); KiB of memory: $memory_before, then $(memory_kib)"

oldest=$(kubectl get pod -l job-name=many --sort-by .metadata.creationTimestamp -o name | sed -n 1p)
expect "the oldest log" "^done$" "$(kubectl logs "$oldest" 2>&1)"
expect "the node's list" "^$((count + 1))$" "$(kubectl get --raw /api/v1/nodes/node-1/proxy/pods |
    jq '[.items[] | select(.metadata.namespace == "default")] | length')"

step "a restart of the agent"
kill_agent
start_pod next
read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
echo "  KiB of memory: $(memory_kib)"
expect "no sandbox is stopped again" '^kubelet_runtime_operations_total.*"stop_podsandbox"\} 0$' \
    "$(kubectl get --raw /api/v1/nodes/node-1/proxy/metrics | grep _total)"
expect "a log" "^done$" "$(kubectl logs job/many 2>&1)"

step "their deletion"
kubectl delete job many >/dev/null || fail "delete"
has_two_pods() { [ "$(find "$CLUSTER_DIR"/data/node-1/{run,logs/containers} -mindepth 1 -maxdepth 1 | wc -l)" = 4 ]; }
until_true 300 "only the running pods have files" has_two_pods
expect "the bystander" " 1/1 +Running +0 " "$(kubectl get pod bystander)"
