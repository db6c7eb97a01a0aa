#!/usr/bin/env bash
# A node on a small disk grows old with PODS (default 5000) short pods. KEPT (default 530) of them stay: they hold no
# descriptor, keep their logs, and cost a restarted agent no call of the runtime. The others come in five rounds, each
# with a new image, crash loops and failed pulls. Nothing may grow after the second round. Then the node must start
# pods seven times as fast as a new one with a kubelet, which needs an idle machine. Needs root.
# release build: it measures the start of pods
own_mounts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/registry.bash
. tests/e2e/lib/small_disk.bash
count=${KEPT:-530} rounds=5
per_round=$(((${PODS:-5000} - count) / rounds))
[ "$per_round" -gt 0 ] || fail "PODS must be at least $((count + rounds))"

step "up"
mkdir -p "$HOME/.config/containers"
configure_agent 'imageGCHighThresholdPercent: 1, imageGCLowThresholdPercent: 0'
disk_inodes=$((10000 + 30 * (count + per_round)))
small_disk_up
registry_start "$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1).254:5000" public
printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' "$registry" >"$HOME/.config/containers/registries.conf"
cp -rL build/images "$work/layout" || fail "the images"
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

push_image() { # round
    head -c 1000000 /dev/urandom >"$work/round-$1" && tar -cf "$work/layer" -C "$work" "round-$1" &&
        umoci raw add-layer --image "$work/layout:keelson/demo:1" --tag "round-$1" "$work/layer" &&
        registry_push "oci:$work/layout:round-$1" "aged:$1" >/dev/null || fail "the image"
}
has_pods() { [ "$(find "$node/run" -mindepth 1 -maxdepth 1 | wc -l)" = "$1" ]; }
run_round() { # round
    kubectl create -f - >/dev/null <<YAML || fail "create"
---
{apiVersion: batch/v1, kind: Job, metadata: {name: round-$1}, spec: {completions: $per_round, parallelism: 12,
 backoffLimit: 0, template: {spec: {restartPolicy: Never, volumes: [{name: v, emptyDir: {}}],
  containers: [{name: main, image: '$registry/aged:$1', volumeMounts: [{name: v, mountPath: /v}],
   command: [sh, -c, 'seq 100 | tee /f /v/f']}]}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: crashing},
 spec: {containers: [{name: main, image: '$registry/aged:$1', command: ['false']}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: missing}, spec: {containers: [{name: main, image: '$registry/none:$1'}]}}
YAML
    kubectl wait "job/round-$1" --for=condition=Complete --timeout="$(((60 + per_round) * patience))s" >/dev/null ||
        fail "the Job has stopped: $(kubectl get events --field-selector type=Warning | tail)"
    until_output 60 "a crash loop" '^[1-9]' kubectl get pod crashing -o 'jsonpath={..restartCount}'
    until_output 60 "a failed pull" 'ImagePull' kubectl get pod missing

    kubectl delete "job/round-$1" pod/crashing pod/missing >/dev/null || fail "delete"
    until_true 300 "their removal" has_pods $((count + 1))
}

# Prints each measure, and by how much it may vary. Images have a check of their own.
cgroup_root=$(tr '\0' '\n' <"/proc/$agent/cmdline" | grep -A 1 -x -- --cgroup-root | tail -n 1)
measures() {
    echo "disk-KiB $(du -sxk --exclude "$node/image*" --exclude "$node/layers" "$node" | cut -f 1) 256"
    echo "inodes $(du -sx --inodes --exclude "$node/image*" --exclude "$node/layers" "$node" | cut -f 1) 10"
    echo "mounts $(grep -cE "$node|/run/netns/cni-|/var/lib/kubelet" "/proc/$agent/mountinfo") 0"
    echo "cgroups $(find /sys/fs/cgroup/{,*/}"$cgroup_root/kubepods" -type d 2>/dev/null | wc -l) 0"
    echo "addresses $(find "$node" -xdev -name '10.*.*.*' | wc -l) 0"
    echo "links $(grep -c : "/proc/$agent/net/dev") 0"
    echo "descriptors $(descriptors) 2"
    is_sanitized || echo "memory-KiB $(memory_kib) 2048"
}
is_level() { measures | paste "$work/level" - | awk '$5 > $2 + $3 {print $1, "grew from", $2, "to", $5; exit 1}'; }

for round in $(seq "$rounds"); do
    step "round $round: $per_round pods"
    push_image "$round"
    run_round "$round"
    if [ "$round" -le 2 ]; then measures >"$work/level"; else until_true 60 "nothing has grown" is_level; fi
    echo "  $(measures | cut -d ' ' -f 1,2 | xargs)"
done
expect "the evictions" '^0$' "$(evictions)"

step "the start of pods, in turns with a kubelet"
out=$(BESIDE=kubelet CLUSTER=$CLUSTER_DIR KEELSON_BIN=$bin KEELSON_KUBELET_CONFIG='' tests/bench/pods 30 2>&1) ||
    fail "tests/bench/pods: $out"
echo "$out"
ratio=$(awk '/^ratio/ {print $NF}' <<<"$out")
kubectl delete pod -l bench >/dev/null || fail "delete"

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

step "unused images go"
lacks_first_image() { [ -z "$(find "$node" -xdev -name round-1)" ]; }
until_true 900 "the first image is removed" lacks_first_image

# This verdict comes last, because a busy machine can fail it.
[ "${ratio%.*}" -ge 7 ] || fail "pods start only $ratio times as fast as under a kubelet"
