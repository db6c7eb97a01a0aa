#!/usr/bin/env bash
# Finished pods return their disk space without the API, also from a disk with no byte free. They keep their status and
# logs, and do not run again after a restart of the agent. Their neighbour is unharmed. Needs root.
own_mounts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/small_disk.bash

step "up"
small_disk_up
{
    waiting_pod bystander true
    waiting_pod job 'head -c 40000000 /dev/zero | tee /scratch/f /etc/hosts >/f; echo result >/dev/termination-log
      touch /signals/job.done; exit 0' OnFailure
    waiting_pod writer 'head -c 50000000 /dev/zero >/f
      for i in $(seq 300); do dd if=/dev/zero bs=4k >>/scratch/f 2>&-; touch /signals/writer.done; sleep 1; done'
} | kubectl create -f - >/dev/null || fail "create"
kubectl wait pod --all --for=condition=Ready --timeout=120s >/dev/null || fail "the pods do not run"
before=$(free_mib)

step "without the API, a pod completes, and another fills the disk"
keelson stop master-1 >/dev/null || fail "stop the master"
trigger job
until_true 60 "the job has written" test -e "$work/signals/job.done"
until_true 60 "its space is back" has_free_mib $((before - 2))
trigger writer
until_true 60 "the disk is full" test -e "$work/signals/writer.done"
echo "  $(df --output=avail -B1 "$node" | tail -n 1) bytes are free"
until_true 120 "its space is back" has_free_mib $((before - 2))
has_records() { [ "$(grep -l '"status"' "$node"/run/*/outcome.json | wc -l)" = 2 ]; }
until_true 60 "both outcomes are on the disk" has_records

step "the next agent reports both, although their records seem to be of another boot"
for record in "$node"/run/*/outcome.json; do
    sed -i 's/"boot":"/&earlier-/' "${record%/*}"/containers/main/0/meta.json
done
kill_agent
keelson start master-1 >/dev/null || fail "start the master"
until_output 90 "the eviction" '^Failed Evicted: The node was low on resource: ephemeral-storage' outcome writer
until_output 30 "the completion" '^Succeeded 0 result' kubectl get pod job \
    -o "jsonpath={.status.phase} {.status.containerStatuses[0].state.terminated['exitCode','message']}"
expect "a disruption" DisruptionTarget "$(kubectl get pod writer -o 'jsonpath={.status.conditions[*].type}')"
expect "the logs" "^job writer$" "$(kubectl logs job) $(kubectl logs writer)"
expect "the starts" "^1 1 1$" "$(starts job) $(starts writer) $(starts bystander)"
expect "the evictions" "^1$" "$(evictions)"
kubectl exec bystander -- touch /scratch/f || fail "the bystander cannot write"

step "their deletion leaves nothing"
kubectl delete pod --all --timeout=60s >/dev/null || fail "delete"
is_empty() { ! find "$node"/{run,logs/pods,logs/containers,kubelet/pods} -mindepth 1 | grep .; }
until_true 60 "no files" is_empty
