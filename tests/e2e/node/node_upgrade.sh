#!/usr/bin/env bash
# check-all: kubelet
# The node agent of the release 15142c97 is replaced by ours while its containers run. They keep running, and exec, resize, refreshed
# volumes and restarts work for them. That release gave users the group 0: files on existing volumes stay accessible without it as the
# primary group. Then the agent is rolled back to that release and to b5602b47, which keep and delete the pods of ours.
# Needs root, and the history for tests/released/build.sh.
old=$(tests/released/build.sh 15142c97) && previous=$(tests/released/build.sh b5602b47) || exit # before the home becomes another
own_mounts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/kubelet_pods.bash
own_null_device # the release gives it to the user of each command in a pod
tools/images.sh build/images >/dev/null && tests/support/configured.sh build/images "$work/images" || fail "the images"
ours=${KEELSON_BIN:-$PWD/build/release/bin} programs=$work/programs bin=$work/programs
cp -r "$old" "$programs"
if on_containerd; then
    containerd_bin "$work/wrapped/bin" "" "$work/images"
    bin=$work/wrapped/bin
fi
export KEELSON_IMAGES=$work/images
agent_becomes() { cp --remove-destination "$1/nodeagent" "$programs/nodeagent" && kill_agent; } # directory of programs

pod() { # name, UID, directory of its hostPath volume
    kubectl apply -f - >/dev/null <<YAML || fail "pod $1"
apiVersion: v1
kind: Pod
metadata: {name: $1, labels: {name: $1}}
spec:
  terminationGracePeriodSeconds: 1
  securityContext: {runAsUser: $2}
  volumes: [{name: host, hostPath: {path: $work/$3}}, {name: scratch, emptyDir: {}}, {name: conf, configMap: {name: conf}}]
  containers:
  - name: main
    image: test/named:1
    command: [sh, -c, "until rm /scratch/stop 2>/dev/null; do sleep 0.2; done"]
    resources: {limits: {cpu: 200m, memory: 32Mi}}
    volumeMounts: [{name: host, mountPath: /host}, {name: scratch, mountPath: /scratch}, {name: conf, mountPath: /conf}]
YAML
    until_true 30 "$1 runs" running "name=$1" 1
}
inside() { kubectl exec "$1" -- sh -c "$2" 2>&1; }
containers() { kubectl get pods -o 'jsonpath={range .items[*].status.containerStatuses[0]}{.containerID} {.restartCount} {.state}{"\n"}{end}'; }

rollbacks() {
    local release uid name before
    for release in "$old" "$previous"; do
        name=${release##*-} && name=${name:0:8}
        step "pods of $name get a kubelet's directory, and both releases' pods survive a rollback"
        agent_becomes "$release"
        pod_with_volumes "theirs-$name" node-1
        agent_becomes "$ours"
        kubectl get pod backup >/dev/null 2>&1 || backup_agent node-1
        has_kubelet_directory "theirs-$name"
        pod_with_volumes "ours-$name" node-1
        has_kubelet_directory "ours-$name"
        before=$(containers)
        agent_becomes "$release"
        for pod in {theirs,ours}-"$name"; do until_true 30 "$pod has its data" has_data "$pod"; done
        [ "$(containers)" = "$before" ] || fail "containers were restarted: $(containers)"
        for pod in {theirs,ours}-"$name"; do
            inside "$pod" 'touch /stop'
            until_output 30 "$pod has restarted" "^1 true$" kubectl get pod "$pod" -o 'jsonpath={.status.containerStatuses[0].restartCount} {.status.containerStatuses[0].ready}'
            has_data "$pod" || fail "the next container of $pod lacks data"
            uid=$(uid_of "$pod")
            kubectl delete pod "$pod" --timeout "$((30 * patience))s" >/dev/null || fail "$name does not delete $pod"
            has_left_no_mount "$uid" "$pod"
        done
        agent_becomes "$ours"
        until_true 20 "the next upgrade removes the directory" test ! -e "$CLUSTER_DIR/data/node-1/kubelet/pods/$uid"
    done
}

step "pods of the released agent"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
if on_containerd; then # which has always chosen the groups itself
    rollbacks
    exit
fi
kubectl create configmap conf --from-literal=key=old >/dev/null || fail "the ConfigMap"
mkdir -m 0777 "$work/shared" "$work/own"
pod writer 1001 shared
pod reader 999 shared
pod single 999 own
expect "the group that it gives" "^0$" "$(inside reader 'id -G')"
inside writer 'umask 007 && echo first >/host/file' && inside single 'umask 077 && echo mine >/host/file' || fail "writing"
before=$(containers)

step "the upgrade"
agent_becomes "$ours"
until_true 30 "exec works" kubectl exec reader -- true
expect "a command has its container's group" "^0$" "$(inside reader 'id -G')"
kubectl patch pod reader --subresource resize -p '{"spec": {"containers": [{"name": "main", "resources": {"limits": {"cpu": "300m", "memory": "64Mi"}, "requests": {"cpu": "300m", "memory": "64Mi"}}}]}}' >/dev/null ||
    fail "resize"
cgroup=$(tag | sed 's/^kn/keelson-/')/node-1/kubepods/pod$(kubectl get pod reader -o 'jsonpath={.metadata.uid}')/main
until_true 20 "the kernel has the new limit" grep -qsx 67108864 "/sys/fs/cgroup/memory/$cgroup/memory.limit_in_bytes" "/sys/fs/cgroup/$cgroup/memory.max"
kubectl patch configmap conf -p '{"data": {"key": "new"}}' >/dev/null && kubectl annotate pod reader refresh=now >/dev/null || fail "the ConfigMap"
until_true 20 "its files follow the ConfigMap" kubectl exec reader -- grep new /conf/key
[ "$(containers)" = "$before" ] || fail "containers were restarted: $(containers)"

step "a restarted container gets its group from the image, and keeps 0 for the files that need it"
has_group() { [ "$(inside "$1" 'id -g')" = 998 ]; }
inside reader 'touch /scratch/stop'
until_true 30 "reader has restarted" has_group reader
expect "its groups" "^998 0 50$" "$(inside reader 'id -G')"
expect "the other user's file" "^first second$" "$(inside reader 'echo second >>/host/file && xargs </host/file')"
warned() { kubectl get events --field-selector involvedObject.name=reader,type=Warning | grep -F "keeps the group that it had before the node's upgrade"; }
until_true 10 "an event says so" warned

step "new pods"
pod later 999 shared
expect "a new pod on the old volume" "^first second$" "$(inside later 'xargs </host/file')"
pod owner 999 own
expect "a volume with only its own files" "^998 50 mine$" "$(inside owner 'echo $(id -G) $(cat /host/file)')"
mkdir -m 0777 "$work/new" && install -m 0660 /dev/null "$work/new/file"
pod fresh 999 new
expect "a volume from after the upgrade" "^998 50$" "$(inside fresh 'id -G')"

step "a pod of the released agent is removed"
kubectl delete pod writer >/dev/null || fail "delete"
in_node() { nsenter -t "$(cat "$CLUSTER_DIR/data/node-1/mounts.pid")" -m -n "$@"; }
has() { [ "$(in_node ls /run/netns | wc -l) $(in_node ip -o link show master cni0 | wc -l)" = "$1 $2" ]; } # names, interfaces
until_true 20 "only the new pods have names" has 3 5

step "the rollback"
replace_agent() {
    agent_becomes "$1"
    until_true 30 "exec works" kubectl exec later -- true
}
state() { echo "$CLUSTER_DIR/data/node-1/run/$(kubectl get pod "$1" -o 'jsonpath={.metadata.uid}')"; }
before=$(containers)
expect "IDs of both releases" "^crun://[0-9a-f]{64} .*\.main\.0 " "$(xargs <<<"$before")"
replace_agent "$old"
[ "$(containers)" = "$before" ] || fail "containers have changed: $(containers)"
container=$(cat "$(state owner)/containers/main/0/pid")
kill -9 "$(cat "$(state owner)/containers/main/0/shim.pid")"
until_true 20 "a container without its shim is deleted" test ! -e "/proc/$container/ns/net"
kubectl delete pod fresh >/dev/null || fail "delete"
until_true 20 "a deleted pod's namespace does not keep its address" has 2 4

step "the next upgrade collects a name that was left"
kill -9 "$(cat "$(state owner)/sandbox/shim.pid")"
kubectl delete pod owner >/dev/null || fail "delete"
until_true 20 "it is left" has 2 4
replace_agent "$ours"
until_true 20 "it is gone" has 1 3
kubectl delete pods --all >/dev/null || fail "delete"
rollbacks
echo "node_upgrade: passed"
