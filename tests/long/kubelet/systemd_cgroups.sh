#!/usr/bin/env bash
# containerd with SystemdCgroup = true: a kubelet's slices, their limits after a reload of systemd, statistics and cleanup. Also a
# default runtime handler on containerd. The host is this machine's files, booted with systemd in namespaces. Needs root.
#   SYSTEMD=1 tests/machines/kernel.sh env IN_MACHINE=1 E2E_PATIENCE=10 tests/long/kubelet/systemd_cgroups.sh     on cgroup v2
if [ -z "${IN_MACHINE:-}" ]; then
    own_mounts=1
    . tests/e2e/lib/lib.sh
    . tests/e2e/lib/roots.bash
    tools/images.sh build/images >/dev/null || fail "tools/images.sh"
    name=ks$$ layers=$work/layers root=$work/layers/root first=""
    trap 'status=$?; [ -z "$first" ] || halt "$first" "$name"; umount -R "$layers"; (exit "$status"); cleanup' EXIT
    mkdir "$layers" && mount -t tmpfs none "$layers" && mkdir "$layers"/{upper,work,root} && ip netns add "$name" &&
        mount -t overlay -o "lowerdir=/,upperdir=$layers/upper,workdir=$layers/work" overlay "$root" || fail "a root"
    echo solo >"$root/etc/hostname"
    cat >"$root/etc/systemd/system/only.service" <<UNIT
[Unit]
DefaultDependencies=no
[Service]
WorkingDirectory=$PWD
Environment=IN_MACHINE=1 E2E_PATIENCE=$patience "PATH=$PATH" "KEELSON_BIN=$bin"
ExecStart=bash -c 'bash $0 >/output 2>&1; echo \$\$? >/status'
TasksMax=infinity
UNIT
    boot "$root" "$name" "$v2" /lib/systemd/systemd --unit=only.service
    until_true 240 "the host has finished" test -s "$root/status"
    cat "$root/output"
    exit "$(cat "$root/status")"
fi

export KEELSON_ISOLATED=1 E2E_RUNTIME=containerd CONTAINERD_ON_HOST=1 KEELSON_POD_MAX_PIDS=500
. tests/e2e/lib/lib.sh
{ mount --make-rshared / && ip link set lo up && ip link add lan type bridge && ip addr add 172.29.0.1/24 dev lan && ip link set lan up &&
    ip route replace default via 172.29.0.254; } || fail "an address"
printf '#!/bin/sh\necho "$*" >>"%s"\nexec runc "$@"\n' "$work/calls" >"$work/noting-runc" && chmod +x "$work/noting-runc" || fail "write"
runtimes='plugins."io.containerd.grpc.v1.cri".containerd.runtimes'
export CONTAINERD_CONFIG="[$runtimes.runc]
runtime_type = 'io.containerd.runc.v2'
options = {SystemdCgroup = true}
[$runtimes.noting]
runtime_type = 'io.containerd.runc.v2'
options = {SystemdCgroup = true, BinaryName = '$work/noting-runc'}"

value() { # cgroup, controller, file on version 1, file on version 2
    cat "/sys/fs/cgroup/$2/$1/$3" "/sys/fs/cgroup/$1/$4" 2>/dev/null | cut -d' ' -f1
}
limits() { echo "$(value "$1" cpu cpu.cfs_quota_us cpu.max) $(value "$1" memory memory.limit_in_bytes memory.max) $(value "$1" pids pids.max pids.max)"; }
weight() { value "$1" cpu cpu.shares cpu.weight; }
slices() { systemctl list-units --plain --no-legend 'keelson*.slice' && find /sys/fs/cgroup -name 'keelson*.slice'; }
resize() {
    kubectl patch pod web --subresource resize -p '{"spec": {"containers": [{"name": "main", "resources": {"limits": {"cpu": "'"$1"'", "memory": "'"$2"'"}}}]}}' >/dev/null ||
        fail "resize"
    until_output 30 "the resize" "^$1 $2$" kubectl get pod web -o 'jsonpath={range .status.containerStatuses[0].resources.limits}{.cpu} {.memory}{end}'
    until_output 30 "the pod's limits" "^$3 500$" limits "$pod"
    systemctl daemon-reload || fail "daemon-reload"
    expect "after a reload" "^$3 500$" "$(limits "$pod")"
}
configure() { # the default handler
    printf 'node: {defaultRuntimeHandler: %s}\narguments: {nodeagent: [--system-reserved=memory=200Mi]}\n' "$1" >"$work/keelson.yaml"
}
export KEELSON_CONTAINER_RUNTIME_ENDPOINT=unix://$CLUSTER_DIR/data/node/containerd/sock

step "a pod is in a kubelet's slices, on the default handler"
configure noting
out=$(keelson init --host solo --pods --config "$work/keelson.yaml" 2>&1) || fail "init: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
kubectl create -f - >/dev/null <<<"---
{apiVersion: v1, kind: Pod, metadata: {name: web, labels: {run: web}}, spec: {nodeName: solo, terminationGracePeriodSeconds: 0, containers: [{name: main,
  image: 'keelson/demo:1', resources: {requests: {cpu: 250m, memory: 16Mi}, limits: {cpu: 500m, memory: 64Mi}}}]}}" || fail "create"
until_true 30 "it runs" running run=web 1
read -r uid id <<<"$(kubectl get pod web -o 'jsonpath={.metadata.uid} {.status.containerStatuses[0].containerID}')"
top=$(cat "$CLUSTER_DIR/data/node/cgroup-slice") unit=${top%.slice}-kubepods
all=$top/$unit.slice burstable=$top/$unit.slice/$unit-burstable.slice
pod=$burstable/$unit-burstable-pod${uid//-/_}.slice
[[ $(containerd --version) == *" 1."* ]] && source=Status || source=RuntimeConfig
expect "the log" "driver=systemd source=$source" "$(cat "$CLUSTER_DIR/logs/node.nodeagent.log")"
expect "the root" '^keelson_[0-9a-f]+\.slice$' "$top"
expect "the container's scope" '^50000 67108864 ' "$(limits "$pod/cri-containerd-${id#*://}.scope")"
expect "the handler" " start ${id#*://}$" "$(cat "$work/calls")"

step "systemd knows the limits"
allocatable=$((($(awk '/MemTotal/ {print $2}' /proc/meminfo) - 200 * 1024) * 1024))
groups() { echo "$(limits "$pod") $(weight "$pod") $(weight "$burstable") $(weight "$all/$unit-besteffort.slice") $(limits "$all" | cut -d' ' -f2)"; }
wanted="^50000 67108864 500 (256 256 2|10 10 1) $allocatable$"
until_output 10 "the pod and the classes" "$wanted" groups
systemctl daemon-reload || fail "daemon-reload"
expect "after a reload" "$wanted" "$(groups)"
resize 800m 96Mi "80000 100663296"
resize 300m 80Mi "30000 83886080"

step "statistics, also from a new agent"
keelson stop node >/dev/null && keelson start node >/dev/null || fail "restart"
measured() {
    kubectl get --raw /api/v1/nodes/solo/proxy/stats/summary |
        jq -e '[.pods[0], .pods[0].containers[0], (.node.systemContainers[] | select(.name == "pods"))] | map(.memory.workingSetBytes > 0) == [true, true, true]'
}
until_true 30 "the summary" measured
expect "cAdvisor" "^container_memory_working_set_bytes.*id=\"/$pod/cri-containerd-${id#*://}.scope\"" "$(kubectl get --raw /api/v1/nodes/solo/proxy/metrics/cadvisor)"
expect "restarts" "^0$" "$(kubectl get pod web -o 'jsonpath={.status.containerStatuses[0].restartCount}')"

step "cleanup"
kubectl delete pod web >/dev/null || fail "delete"
until_true 30 "the pod is removed" test ! -e "$CLUSTER_DIR/data/node/run/$uid"
refuse_output "its slice" "${uid//-/_}" slices

step "a default handler that containerd lacks"
keelson config show | sed 's/Handler: noting/Handler: absent/' >"$work/keelson.yaml"
keelson config apply "$work/keelson.yaml" >/dev/null 2>&1 &
helpers+=("$!")
until_output 30 "the Node says so" 'the container runtime has no handler "absent"' kubectl get node solo -o 'jsonpath={.status.conditions[*].message}'
kill "$!" 2>/dev/null
wait "$!"
keelson down --yes >/dev/null || fail "down"
refuse_output "slices after keelson down" keelson slices
