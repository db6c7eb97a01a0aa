#!/usr/bin/env bash
# For each scarce resource, the node evicts the pod that uses the most beyond its request, and no other. Needs root.
# check-all: node
own_mounts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/small_disk.bash

# Each script leaves 15 MiB or 300 inodes, which is below the default thresholds.
fill='head -c $(( $(stat -f -c %a /scratch) * 4096 - 15000000 )) /dev/zero'
# containerd counts a layer only every ten seconds, so this pod has the most files long before the shortage.
some_files='cd /tmp; seq 20001 21000 | xargs touch /signals/files.done; until [ -e /signals/all ]; do sleep 1; done'
all_files='seq $(( $(stat -f -c %d /scratch) - 300 )) | xargs touch'
step "up"
small_disk_up
{
    waiting_pod modest 'head -c 150000000 /dev/zero >/scratch/f' Always 'requests: {ephemeral-storage: 160Mi}'
    waiting_pod layer "$fill >/f" Always 'requests: {ephemeral-storage: 1Mi}'
    waiting_pod files "$some_files; $all_files"
    waiting_pod talker 'yes $(seq 500) | head -n 18000; echo last line'
    waiting_pod processes 'for i in $(seq 20); do sleep 10000 & done'
    waiting_pod memory 'x=$(head -c 30000000 /dev/zero | tr "\0" x); touch /signals/memory.done; sleep 10000'
} | kubectl create -f - >/dev/null || fail "create"
kubectl wait pod --all --for=condition=Ready --timeout=120s >/dev/null || fail "the pods do not run"
for name in files modest processes memory; do
    trigger "$name"
    until_true 60 "$name is prepared" test -e "$work/signals/$name.done"
done
before=$(free_mib)

step "disk space: not the largest pod, which is within its request"
trigger layer
until_output 90 "the eviction" '^Failed Evicted: .*ephemeral-storage.*request is 1Mi' outcome layer
until_true 60 "its space is back" has_free_mib $((before - 2))

step "inodes"
trigger all
until_output 90 "the eviction" '^Failed Evicted: .*inodes' outcome files
until_output 60 "its inodes are back" '^[0-9]{4}' stat -f -c %d "$node"

step "a log fills the disk"
fallocate -l $(($(free_mib) - 45))M "$node/ballast" || fail "ballast"
# A running agent could rotate the log, or evict the pod, before its last line.
read -r pid _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
kill -STOP "$pid"
trigger talker
until_true 60 "the log is written" test -e "$work/signals/talker.done"
has_free_mib 20 && fail "the log has not filled the disk: $(free_mib) MiB are free"
kill -CONT "$pid"
until_output 90 "the eviction" '^Failed Evicted: .*ephemeral-storage' outcome talker
until_true 60 "its space is back" has_free_mib 43
expect "the end of its log" "^last line$" "$(kubectl logs talker --tail 1)"
expect "the evictions" "^3$" "$(evictions)"

step "process IDs, while 0% and 100% disable the other signals"
mapfile -d '' -t command <"/proc/$pid/cmdline"
kill "$pid"
until_true 30 "the agent's exit" test ! -e "/proc/$pid"
enter=(ip netns exec "$(tag)-node-1")
if on_containerd; then enter=(nsenter -t "$(cat "$node/containerd/mounts.pid")" -m -n); fi
"${enter[@]}" "${command[@]}" --eviction-hard 'nodefs.available<100%,memory.available<0%,pid.available<1G' \
    2>"$work/agent.log" &
helpers+=("$!")
until_output 90 "the eviction" '^Failed Evicted: .*pids' outcome processes
expect "the first victim, with its sandbox" "The pod was using 22," "$(grep -m 1 "evicting a pod" "$work/agent.log")"
