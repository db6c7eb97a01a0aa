#!/usr/bin/env bash
# A ReadWriteOncePod volume never has two writers: a pod gets its final phase, and gives up its claim, only when its
# last container has exited. That holds across a restart of the agent. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
mkdir "$work/signals"

claim() { # name
    echo "---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: $1},
 spec: {accessModes: [ReadWriteOncePod], resources: {requests: {storage: 1Mi}}}}
---"
}
volumes() { # claim
    echo "terminationGracePeriodSeconds: 600, volumes: [{name: data, persistentVolumeClaim: {claimName: $1}},
        {name: signals, hostPath: {path: $work/signals}}]"
}
# After SIGTERM it writes on until the test releases it.
writer() { # claim
    echo "name: writer, image: 'keelson/demo:1',
        volumeMounts: [{name: data, mountPath: /data}, {name: signals, mountPath: /signals}],
        command: [sh, -c, 'trap \"stops=1; touch /signals/$1\" TERM;
            until [ \$stops ] && [ -e /signals/release ]; do hostname >>/data/$1; sleep 0.5; done']"
}
turns() { cat "$CLUSTER_DIR"/data/node-1/volumes/*/"$1" | uniq | wc -l; } # how often a pod has taken over the claim
all_turns() { echo "$(turns rollout) $(turns deadline) $(turns completion)"; }

kubectl create -f - >/dev/null <<YAML || fail "create"
$(claim rollout)
{apiVersion: apps/v1, kind: Deployment, metadata: {name: rollout}, spec: {strategy: {type: Recreate},
 selector: {matchLabels: {app: rollout}}, template: {metadata: {labels: {app: rollout}}, spec: {$(volumes rollout),
  initContainers: [{restartPolicy: Always, $(writer rollout)}],
  containers: [{name: main, image: 'keelson/demo:1', command: [sh, -c, 'trap "exit 0" TERM; sleep 1000 & wait']}]}}}}
$(claim deadline)
{apiVersion: batch/v1, kind: Job, metadata: {name: deadline}, spec: {podReplacementPolicy: Failed,
 template: {spec: {restartPolicy: Never, $(volumes deadline), containers: [{$(writer deadline)}]}}}}
$(claim completion)
{apiVersion: v1, kind: Pod, metadata: {name: completion}, spec: {restartPolicy: Never, $(volumes completion),
 initContainers: [{restartPolicy: Always, $(writer completion)},
  {name: quick, restartPolicy: Always, image: 'keelson/demo:1',
   command: [sh, -c, 'trap "exit 0" TERM; sleep 1000 & wait']}],
 containers: [{name: main, image: 'keelson/demo:1', volumeMounts: [{name: signals, mountPath: /signals}],
  command: [sh, -c, 'until [ -e /signals/rollout ]; do sleep 0.5; done']}]}}
YAML
until_output 120 "three writers" "^1 1 1$" all_turns
kubectl wait pod --all --for=condition=Ready --timeout=60s >/dev/null || fail "the pods do not run"

step "a rollout, a deadline and a completion, each with a container that is slow to stop"
expired=$(kubectl get pod -l job-name=deadline -o name)
kubectl patch "$expired" -p '{"spec": {"activeDeadlineSeconds": 1}}' >/dev/null || fail "set the deadline"
kubectl rollout restart deployment/rollout >/dev/null || fail "restart"
until_true 60 "all have got SIGTERM" ls "$work"/signals/{rollout,deadline,completion}

step "the node also holds back pods that bypass the scheduler, two for each claim"
kill_agent
for name in {completion,deadline}-{a,b}; do
    echo "---
{apiVersion: v1, kind: Pod, metadata: {name: rival-$name, labels: {late: 'yes'}},
 spec: {nodeName: node-1, $(volumes "${name%-?}"), containers: [{$(writer "${name%-?}")}]}}"
done | kubectl create -f - >/dev/null || fail "create"
decisions() { kubectl get events | awk '/(FailedMount|Started) +pod.rival/ {print $4}' | sort -u | wc -l; }
until_output 60 "the node's decisions" "^4$" decisions
expect "the writers" "^1 1 1$" "$(all_turns)"
expect "the phases" "^Running Running Running$" "$(kubectl get pod -l '!late' -o 'jsonpath={.items[*].status.phase}')"

step "the successors start when those containers have exited"
touch "$work/signals/release"
until_output 120 "one change of each writer" "^2 2 2$" all_turns
expect "the outcomes, and no restart of a sidecar" "^Failed Succeeded DeadlineExceeded 0 0$" "$(
    kubectl get "$expired" pod/completion \
        -o "jsonpath={.items[*].status.phase} {.items[0].status.reason} {..initContainerStatuses[*].restartCount}"
)"
expect "still one writer each" "^2 2 2$" "$(all_turns)"

step "a pod that was deleted by force while the agent was down keeps its claim until it has exited"
rm "$work/signals/release"
forced() { # name, further members of the spec
    echo "---
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {$(volumes forced), containers: [{$(writer forced)}], ${2:-}}}"
}
kubectl create -f <(claim forced && forced orphan) >/dev/null || fail "create"
until_output 60 "its writer" "^1$" turns forced
read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent" && kill -STOP "$agent" || fail "no agent"
kubectl delete pod orphan --force &>/dev/null || fail "delete"
forced heir 'nodeName: node-1' | kubectl create -f - >/dev/null || fail "create"
kill_agent
until_output 60 "the node's decision" "(FailedMount|Started) +pod/heir" kubectl get events
touch "$work/signals/release"
kubectl wait pod/heir --for=condition=Ready --timeout=60s >/dev/null || fail "the successor does not run"
until_output 60 "one change of the writer" "^2$" turns forced
expect "the reason" "ReadWriteOncePod" "$(kubectl get events --field-selector involvedObject.name=heir)"
