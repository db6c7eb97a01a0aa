#!/usr/bin/env bash
# A node protects itself: pods whose files take more than they may are evicted, and when memory runs low the one that matters least; what the
# system needs stays. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
evicted() { # name, part of the message
    kubectl get pod "$1" -o 'jsonpath={.status.phase} {.status.reason}: {.status.message}' | grep -E "^Failed Evicted: .*$2"
}

step "too many files"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "List", "items": [
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "hoarder"}, "spec": {"volumes": [{"name": "heap", "emptyDir": {"sizeLimit": "1Mi"}}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "volumeMounts": [{"name": "heap", "mountPath": "/heap"}],
  "command": ["sh", "-c", "head -c 3000000 /dev/zero >/heap/f; exec sleep 1000"]}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "writer"}, "spec": {"containers": [{"name": "main", "image": "keelson/demo:1",
  "resources": {"limits": {"ephemeral-storage": "1Mi"}}, "command": ["sh", "-c", "head -c 3000000 /dev/zero >/f; exec sleep 1000"]}]}},
{"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "talker"}, "spec": {"backoffLimit": 0,
 "podFailurePolicy": {"rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]},
 "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "keelson/demo:1", "resources": {"limits": {"ephemeral-storage": "1Mi"}},
  "command": ["sh", "-c", "yes $(seq 500) | head -n 300; echo last line; head -c 700000 /dev/zero >/f; exec sleep 1000"]}]}}}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "sidecar"}, "spec": {"terminationGracePeriodSeconds": 0, "initContainers": [{"name": "side", "image": "keelson/demo:1",
  "restartPolicy": "Always", "resources": {"limits": {"ephemeral-storage": "100Mi"}}, "command": ["sh", "-c", "head -c 12000000 /dev/zero >/f; exec sleep 1000"]}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "resources": {"limits": {"ephemeral-storage": "5Mi"}}, "command": ["sleep", "1000"]}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "side-writer"}, "spec": {"initContainers": [{"name": "side", "image": "keelson/demo:1",
  "restartPolicy": "Always", "resources": {"limits": {"ephemeral-storage": "1Mi"}}, "command": ["sh", "-c", "head -c 3000000 /dev/zero >/f; exec sleep 1000"]}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "resources": {"limits": {"ephemeral-storage": "200Mi"}}, "command": ["sleep", "1000"]}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "prepared"}, "spec": {"terminationGracePeriodSeconds": 0, "volumes": [{"name": "v", "emptyDir": {}}],
 "initContainers": [{"name": "fill", "image": "keelson/demo:1", "volumeMounts": [{"name": "v", "mountPath": "/v"}],
  "resources": {"limits": {"ephemeral-storage": "100Mi"}}, "command": ["sh", "-c", "head -c 12000000 /dev/zero >/v/f"]}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "resources": {"limits": {"ephemeral-storage": "5Mi"}}, "command": ["sleep", "1000"]}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "restarted"}, "spec": {"terminationGracePeriodSeconds": 0, "volumes": [{"name": "v", "emptyDir": {}}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "volumeMounts": [{"name": "v", "mountPath": "/v"}], "resources": {"limits": {"ephemeral-storage": "5Mi"}},
  "command": ["sh", "-c", "head -c 3500000 /dev/zero >/f; mkdir /v/once && exit 1; touch /v/twice; exec sleep 1000"]}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "frugal"}, "spec": {"containers": [{"name": "main", "image": "keelson/demo:1",
  "resources": {"limits": {"ephemeral-storage": "10Mi"}}, "command": ["sleep", "1000"]}]}}]}
JSON
until_true 40 "a volume" evicted hoarder 'Usage of EmptyDir volume "heap" exceeds the limit "1Mi"'
until_true 40 "a container" evicted writer 'Container main exceeded its local ephemeral storage limit "1Mi"'
until_true 40 "a sidecar" evicted side-writer 'Container side exceeded its local ephemeral storage limit "1Mi"'
conditions() { kubectl get pod "$1" -o 'jsonpath={range .status.conditions[*]}{.type}={.status} {end}'; }
refuse_output "its own limit is no disruption" DisruptionTarget conditions writer
until_output 40 "so a Job that ignores disruptions fails" "BackoffLimitExceeded" kubectl get job talker -o 'jsonpath={.status.conditions}'
has_no_large_file() { # the arguments of kubectl get pod
    local uid
    uid=$(kubectl get pod "$@" -o custom-columns=:metadata.uid --no-headers) &&
        ! find "$CLUSTER_DIR"/data/node-1/{run/,logs/pods/*}"$uid" -size +100k | grep .
}
until_true 30 "the volume is removed" has_no_large_file hoarder
until_true 30 "the Job's log is shortened" has_no_large_file -l job-name=talker
until_output 10 "an event" "Warning +Evicted +pod/hoarder" kubectl get events
expect "the metric" '^kubelet_evictions.*\.limit"\} [1-9]' "$(kubectl get --raw /api/v1/nodes/node-1/proxy/metrics)"
kubectl wait pod/frugal --for=condition=Ready --timeout=10s >/dev/null || fail "who keeps to his limit does not run"

step "limits of sidecars and init containers count, and attempts that have ended do not"
until_true 30 "the second attempt" kubectl exec restarted -- test -e /v/twice
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "witness"}, "spec": {"volumes": [{"name": "v", "emptyDir": {}}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "volumeMounts": [{"name": "v", "mountPath": "/v"}], "resources": {"limits": {"ephemeral-storage": "1Mi"}},
  "command": ["sh", "-c", "head -c 3000000 /dev/zero >/v/f; exec sleep 1000"]}]}}
JSON
until_true 40 "the files were counted once more" evicted witness "exceeds the total limit of containers 1Mi"
expect "the others" "^Running Running Running$" "$(kubectl get pod sidecar prepared restarted -o 'jsonpath={.items[*].status.phase}')"
refuse_output "their events" "Evicted +pod/(sidecar|prepared|restarted)" kubectl get events
kubectl delete pod sidecar prepared restarted >/dev/null || fail "delete"

step "a pod that the node cannot take"
jq -n '{apiVersion: "v1", kind: "Pod", metadata: {name: "crowd"},
    spec: {containers: [range(300) | {name: "c\(.)", image: "keelson/demo:1"}]}}' | kubectl create -f - >/dev/null 2>&1 || fail "create"
until_output 30 "its status" "^Failed Pod was rejected: .*has 300" kubectl get pod crowd -o 'jsonpath={.status.phase} {.status.message}'
until_output 30 "its Event" "Warning +Unsupported +pod/crowd" kubectl get events
kubectl delete pod crowd --timeout=30s >/dev/null || fail "delete"

step "a pod that has finished a while ago has its log until it is deleted"
expect "its end" "^last line$" "$(kubectl logs job/talker --tail 1)"
uid=$(kubectl get pod hoarder -o 'jsonpath={.metadata.uid}') && kubectl delete pod hoarder >/dev/null || fail "delete"
until_true 30 "its directory is removed" test ! -e "$CLUSTER_DIR/data/node-1/run/$uid"

step "too little memory"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "List", "items": [
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "greedy"}, "spec": {"containers": [{"name": "main", "image": "keelson/demo:1",
  "readinessProbe": {"exec": {"command": ["test", "-e", "/full"]}, "periodSeconds": 1},
  "command": ["sh", "-c", "x=$(head -c 20000000 /dev/zero | tr '\\0' x); touch /full; sleep 1000; true"]}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "vital", "namespace": "kube-system"}, "spec": {"priorityClassName": "system-node-critical",
  "containers": [{"name": "main", "image": "keelson/demo:1", "command": ["sleep", "1000"]}]}}]}
JSON
kubectl wait pod/greedy --for=condition=Ready --timeout=20s >/dev/null && kubectl wait pod/vital -n kube-system --for=condition=Ready --timeout=20s >/dev/null || fail "they do not run"
read -r pid _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
mapfile -d '' -t command <"/proc/$pid/cmdline"
kill "$pid"
until_true 10 "the agent's end" test ! -e "/proc/$pid"
enter=(ip netns exec "$(tag)-node-1")
if on_containerd; then enter=(nsenter -t "$(cat "$CLUSTER_DIR/data/node-1/containerd/mounts.pid")" -m -n); fi
"${enter[@]}" "${command[@]}" --eviction-hard 'memory.available<1Pi' 2>"$work/agent.log" &
helpers+=("$!")
until_true 40 "the greediest goes first" evicted greedy 'The node was low on resource: memory. Threshold quantity: '
expect "its container" "Container main was using [0-9]+.i, request is 0, has larger consumption of memory" "$(evicted greedy .)"
until_output 10 "the Event's annotations" '^main [0-9]+.i memory$' kubectl get events --field-selector reason=Evicted,involvedObject.name=greedy \
    -o "jsonpath={.items[0].metadata.annotations['offending_containers','offending_containers_usage','starved_resource']}"
until_output 10 "the Node's Events have its UID" NodeHasInsufficientMemory \
    kubectl get events --field-selector "involvedObject.uid=$(kubectl get node node-1 -o 'jsonpath={.metadata.uid}')"
node_is() { [ "$(kubectl get node node-1 -o 'jsonpath={.status.conditions[?(@.type=="MemoryPressure")].status}')" = "$1" ]; }
until_true 10 "the node says so" node_is True
expect "the condition" "DisruptionTarget=True" "$(conditions greedy)"
until_true 30 "the next" evicted frugal memory
# The first victim ignores SIGTERM for two seconds, so whole seconds show the order.
read -r uid exited < <(kubectl get pod greedy -o 'jsonpath={.metadata.uid} {..state.terminated.finishedAt}')
mapfile -t evictions < <(grep "evicting a pod" "$work/agent.log")
expect "the first victim, and its exit" "uid=$uid .*Z\$" "${evictions[0]} $exited"
[ "$(date -d "${evictions[1]%% *}" +%s)" -ge "$(date -d "$exited" +%s)" ] ||
    fail "several at a time: $(cat "$work/agent.log")"
[ "$(kubectl get pod vital -n kube-system -o 'jsonpath={.status.phase}')" = Running ] || fail "what the system needs was evicted"
