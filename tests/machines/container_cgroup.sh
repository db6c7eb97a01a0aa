#!/usr/bin/env bash
# A privileged container on cgroup v2, as on Ubuntu and Docker Desktop. Its root cgroup has processes, so it cannot give
# controllers to pods until they have left. Docker's runtime, runc, runs the image's entrypoint on an overlay of this
# machine's files. It changes the machine's cgroups, so run it in a virtual one:
#   MEMORY=2G VIRTUAL_TIME=1 tests/machines/kernel.sh env E2E_PATIENCE=20 bash tests/machines/container_cgroup.sh
own_mounts=1
. tests/e2e/lib/lib.sh
[ "$(stat -f -c %T /sys/fs/cgroup)" = cgroup2fs ] || fail "this test needs cgroup v2: run it in kernel.sh"
mount -o remount,nsdelegate /sys/fs/cgroup || fail "systemd's option for cgroups"
name=${work##*/} bundle=$work/bundle
cgroup=/sys/fs/cgroup/$name
CLUSTER_DIR=$bundle/volume

runc() { command runc --root "$work/runc" "$@"; }
inside() { runc exec "$name" "$@" </dev/null; } # docker exec
kubectl() { inside env "LANG=$kubectl_language" GOGC=800 "$kubectl_program" "$@"; }
has_stopped() { runc state "$name" | grep '"stopped"'; }
leave() {
    local status=$?
    [ "$status" = 0 ] || tail -n 20 "$CLUSTER_DIR/logs/node-1.nodeagent.log"
    runc delete --force "$name"
    umount -l "$bundle"
    return "$status"
}
trap 'leave; cleanup' EXIT

start_container() {
    runc run --detach --bundle "$bundle" "$name" </dev/null >"$work/container.log" 2>&1 || fail "runc run"
    # Like that of `make up`, this process is in the root cgroup, and forks while the nodes move its processes.
    inside await-ready || fail "the cluster did not start"
    refuse "the log" 'simulated|warning|could not' "$(<"$work/container.log")"
}

pod() { # name, script
    kubectl run "$1" --image=keelson/demo:1 "${@:3}" --overrides="$(jq -n --arg script "$2" '{spec: {
        terminationGracePeriodSeconds: 0, containers: [{name: "main", image: "keelson/demo:1",
        command: ["sh", "-c", $script], resources: {limits: {memory: "64Mi", cpu: "1"}}}]}}')" >/dev/null ||
        fail "create $1"
}

mount --mkdir -t tmpfs bundle "$bundle" && mkdir "$bundle"/{rootfs,upper,work,volume} &&
    mount -t overlay -o "lowerdir=/,upperdir=$bundle/upper,workdir=$bundle/work" overlay "$bundle/rootfs" ||
    fail "the container's files"
capabilities=$(setpriv --dump | sed -n 's/^Capability bounding set: //p')
jq -n --arg name "$name" --arg path "$bin:$PWD/tools/container:$PATH" --arg checkout "$PWD" \
    --arg capabilities "${capabilities^^}" '
    ($capabilities | split(",") | map("CAP_" + .)) as $all
    | def mount($type; $at): {type: $type, source: $type, destination: $at};
      def bind($source; $at): {source: $source, destination: $at, options: ["rbind"]};
    {ociVersion: "1.0.2", root: {path: "rootfs"},
     process: {cwd: "/", args: ["entrypoint", "up", "--masters", "1", "--nodes", "2"],
        env: ["PATH=" + $path, "KUBECONFIG=/var/lib/keelson/admin.kubeconfig", "STOP_SECONDS=120",
            "KUBECTL_REMOTE_COMMAND_WEBSOCKETS=false"],
        capabilities: {bounding: $all, effective: $all, permitted: $all}},
     mounts: [mount("proc"; "/proc"), mount("sysfs"; "/sys"), mount("cgroup"; "/sys/fs/cgroup"),
        mount("tmpfs"; "/run"), bind("/dev"; "/dev"), mount("tmpfs"; "/dev/shm"),
        bind($checkout; $checkout), bind("volume"; "/var/lib/keelson")],
     linux: {cgroupsPath: "/\($name)", resources: {devices: [{allow: true, access: "rwm"}]},
        namespaces: [{type: ("pid", "mount", "network", "ipc", "uts", "cgroup")}]}}' >"$bundle/config.json"

step "a pod has its limits"
start_container
pod limited 'cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/cpu.max | xargs; exec sleep 9000'
until_output 60 "the pod runs" '^67108864 100000 100000$' kubectl logs limited
expect "kubectl exec" '^67108864$' "$(kubectl exec limited -- cat /sys/fs/cgroup/memory.max)"
expect "its cgroup is in the container's" '^67108864$' "$(find "$cgroup" -name memory.max -exec cat {} +)"
expect "the entrypoint's cgroup" '^0::/init$' "$(inside cat /proc/1/cgroup)"
until_output 60 "its usage" '^limited +[0-9]+m +[0-9]+Mi' kubectl top pod limited

step "a pod that exceeds its limit is killed"
pod greedy 'exec dd if=/dev/zero of=/dev/null bs=100M count=1' --restart=Never
until_output 60 "the pod has ended" OOMKilled kubectl get pod greedy

step "docker stop, and docker start in a new cgroup"
runc kill "$name" TERM
until_true 120 "the container has stopped" has_stopped
expect "the last line" '^stopped' "$(tail -n 1 "$work/container.log")"
runc delete "$name" && [ ! -e "$cgroup" ] || fail "the container's cgroup is left"
start_container
until_output 60 "the pod runs again" '^limited +1/1 +Running +1 ' kubectl get pod limited
