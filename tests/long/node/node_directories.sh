#!/usr/bin/env bash
# /var/log and /var/lib/kubelet as log shippers, CSI drivers and administrators know them from a kubelet: on nodes that share a machine,
# and on a host that has it to itself. The machine is a PID and mount namespace with empty /var/log and /var/lib. Needs root.
[ $$ = 1 ] || exec unshare --pid --kill-child --mount-proc --net bash "$0"
. tests/e2e/lib/lib.sh
. tests/e2e/lib/kubelet_pods.bash
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
export KEELSON_IMAGES=$PWD/build/images
{ ip link set lo up && mount -t tmpfs none /var/log && mount -t tmpfs none /var/lib && mount -t tmpfs none /run && mkdir -p /var/lib/kubelet/seccomp; } || fail "a machine"
cover /etc
echo "of the machine" >/var/log/syslog
echo '{"credsStore": "pass"}' >/var/lib/kubelet/config.json
echo '{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO"}]}' >/var/lib/kubelet/seccomp/no-mkdir.json
machine() { find /var/log /var/lib/kubelet | sort && grep -E ' /var/(log|lib/kubelet)' /proc/self/mountinfo; }
untouched=$(machine)

pod() { # name, more of its spec, more of its container, command
    kubectl create -f - >/dev/null <<<"---
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {terminationGracePeriodSeconds: 0, ${2:+$2,}
        containers: [{name: main, image: 'keelson/demo:1', ${3:+$3,} command: [sh, -c, '$4; exec sleep 1000']}]}}" || fail "create $1"
    kubectl wait --for condition=Ready "pod/$1" --timeout "$((30 * patience))s" >/dev/null || fail "$1 does not run: $(kubectl describe pod "$1")"
}
shipper() { pod "$1" "nodeName: $2, volumes: [{name: v, hostPath: {path: /var/log}}]" "volumeMounts: [{name: v, mountPath: /var/log, readOnly: true}]" true; }
links() { kubectl exec "$1" -- ls /var/log/containers | sed -E 's/-[0-9a-f]{64}\.log$//' | xargs; }
has_links() { [ "$(links "$1")" = "$2" ]; }
logs_are_shipped() { # shipper, its node
    pod web "nodeName: $2" "" "echo hello"
    expect "the links" "^$1_default_main web_default_main$" "$(links "$1")"
    expect "where one points" "^/var/log/pods/default_web_$(kubectl get pod web -o 'jsonpath={.metadata.uid}')/main/0.log$" \
        "$(kubectl exec "$1" -- sh -c 'readlink /var/log/containers/web_*')"
    until_true 10 "the log through it" kubectl exec "$1" -- sh -c 'grep "stdout F hello" /var/log/containers/web_*'
}
files_are_seen() { # node
    pod confined "nodeName: $1, securityContext: {seccompProfile: {type: Localhost, localhostProfile: no-mkdir.json}}" "" true
    expect "the machine's seccomp profile" "not permitted" "$(kubectl exec confined -- mkdir /x 2>&1)"
    kubectl run private --image 127.0.0.1:1/private --overrides "{\"spec\": {\"nodeName\": \"$1\"}}" >/dev/null || fail "run"
    is_warned() { kubectl get events | grep "credsStore in the node's config.json are ignored"; }
    until_true 20 "the machine's config.json" is_warned
    kubectl delete pod confined private --now >/dev/null || fail "delete"
}
volumes_are_seen() { # node
    backup_agent "$1"
    pod_with_volumes user-of-all "$1"
    has_kubelet_directory user-of-all
    pod bidirectional "nodeName: $1, volumes: [{name: v, hostPath: {path: /var/lib/kubelet}}]" \
        "securityContext: {privileged: true}, volumeMounts: [{name: v, mountPath: /var/lib/kubelet, mountPropagation: Bidirectional}]" true
    kubectl delete pod bidirectional >/dev/null || fail "delete"
    has_kubelet_directory user-of-all
    local uid
    uid=$(uid_of user-of-all)
    kubectl delete pod user-of-all >/dev/null || fail "delete"
    has_left_no_mount "$uid" user-of-all
    refuse_output "a deleted pod's directory" "$uid" kubectl exec backup -- ls /pods
    pod_with_volumes survivor "$1" # until `keelson down`
}

step "nodes that share the machine"
out=$(keelson up --masters 1 --nodes 2 2>&1) || fail "keelson up: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
shipper one node-1
shipper two node-2
logs_are_shipped one node-1
expect "each node has its own" "^two_default_main$" "$(links two)"
ln -s /var/log/pods/gone/main/0.log "$CLUSTER_DIR/data/node-1/logs/containers/gone.log"
kill_agent
until_true 20 "an agent removes stale links" has_links one "one_default_main web_default_main"
kubectl delete pod web --now >/dev/null || fail "delete"
until_true 10 "a link goes with its pod" has_links one one_default_main
long=$(printf 'p%.0s' {1..200})
pod "$long" "nodeName: node-2" "" true
expect "a long name is cut" "^255$" "$(kubectl exec two -- sh -c 'cd /var/log/containers && printf %s p* | wc -c')"
files_are_seen node-1
volumes_are_seen node-1
if ! on_containerd; then # whose own files in the node's directory cannot move
    step "the node restarts with its directory on another disk, behind a relative and an absolute link"
    keelson kill node-1 >/dev/null && mv "$CLUSTER_DIR/data/node-1" /var/lib/disk && ln -s /var/lib/disk /var/lib/link &&
        ln -s "$(realpath --relative-to="$CLUSTER_DIR/data" /var/lib)/link" "$CLUSTER_DIR/data/node-1" && keelson start node-1 >/dev/null || fail "moving the node"
    until_true 20 "the pod is back" kubectl exec survivor -- sh -c 'echo memory >/v/memory/file && echo message >/dev/termination-log'
    until_true 20 "the backup agent is back" kubectl exec backup -- true
    has_kubelet_directory survivor
    uid=$(uid_of survivor)
    kubectl delete pod survivor >/dev/null || fail "delete"
    has_left_no_mount "$uid" survivor
fi
keelson down >/dev/null || fail "down"
expect "a local volume outlives the cluster" "^local$" "$(cat "$work/volumes/survivor/file")"
[ "$(machine)" = "$untouched" ] || fail "left on the machine: $(machine)"
! on_containerd || exit 0 # whose nodes have mounts of their own in tests

for propagation in private shared; do # the latter is what systemd sets
    step "an installed host whose mounts are $propagation"
    mount "--make-r$propagation" / || fail "mount"
    rm -rf "$CLUSTER_DIR"
    disks=(/var/lib/mine/disk)
    [ "$propagation" = private ] || disks+=(/var/log/pods /var/lib/kubelet/pods)
    for disk in "${disks[@]}"; do mount --mkdir -t tmpfs disk "$disk" || fail "a disk"; done
    untouched=$(machine)
    ip link add lan type bridge && ip addr add 172.29.0.1/24 dev lan && ip link set lan up && ip route add default via 172.29.0.254 || fail "an address"
    out=$(keelson init --host solo --pods 2>&1) || fail "init: $out"
    until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
    shipper shipper solo
    logs_are_shipped shipper solo
    expect "the machine's own logs are there, too" "of the machine" "$(kubectl exec shipper -- cat /var/log/syslog)"
    expect "a shipper on the machine" "stdout F hello" "$(cat /var/log/containers/web_*)"
    files_are_seen solo
    volumes_are_seen solo
    expect "a backup program on the machine" "^disk$" "$(cat "/var/lib/kubelet/pods/$(uid_of survivor)/volumes/kubernetes.io~empty-dir/disk/file")"
    expect "an import" "^solo: imported docker.io/keelson/demo:1$" "$(keelson image import build/images 2>&1)"
    volume=/var/lib/kubelet/pods/some/volume
    pod driver "nodeName: solo, volumes: [{name: v, hostPath: {path: /var/lib/kubelet}}]" \
        "securityContext: {privileged: true}, volumeMounts: [{name: v, mountPath: /var/lib/kubelet, mountPropagation: Bidirectional}]" \
        "mkdir -p $volume && mount -t tmpfs none $volume && echo data >$volume/file"
    until_true 10 "the machine sees what a driver mounts" grep data "$volume/file"
    mkdir "$volume-2" && mount -t tmpfs none "$volume-2" && echo more >"$volume-2/file" || fail "mount"
    pod user "nodeName: solo, volumes: [{name: v, hostPath: {path: $volume-2}}]" "volumeMounts: [{name: v, mountPath: /v}]" true
    expect "a pod sees what is mounted on the machine" "^more$" "$(kubectl exec user -- cat /v/file)"
    mount --mkdir --rbind /var/lib/mine /var/lib/kubelet/plugins/driver/peer || fail "a peer, as a driver leaves it"
    keelson down --yes >/dev/null || fail "down"
    expect "a local volume outlives the cluster" "^local$" "$(cat "$work/volumes/survivor/file")"
    [ "$(machine)" = "$untouched" ] || fail "left on the machine: $(machine)"
    for disk in "${disks[@]}"; do umount "$disk" || fail "the administrator's disk at $disk is gone"; done
    ip link del lan
done
