#!/usr/bin/env bash
# What a pod's settings do on a node, seen from inside and outside of it: ports of the node, shared and the node's own
# namespaces, groups, sysctls, the system call filter, sidecars, readiness gates; other resources while it runs; how pods end with the
# machine; and that the rest is refused by name. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
. tests/e2e/lib/logind.bash
export KEELSON_SHUTDOWN_GRACE_PERIOD=33s KEELSON_SHUTDOWN_GRACE_PERIOD_CRITICAL_PODS=3s
out=$(keelson up --masters 1 2>&1) || fail "keelson up: $out"
network=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1)
node_1=$(tag)-node-1 node_2=$(tag)-node-2
phase_is() { [ "$(kubectl get pod "$1" -o 'jsonpath={.status.phase}')" = "$2" ]; }
ready_is() { [ "$(kubectl get pod "$1" -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}')" = "$2" ]; }
told_event() { kubectl get events | grep -E "$1"; }

step "hostPort: from the other node, from a pod, on the node itself; gone with the pod"
kubectl create -f - >/dev/null <<JSON || fail "create"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "ported"}, "spec": {"nodeName": "node-1", "containers": [{"name": "main",
 "image": "keelson/demo:1", "env": [{"name": "DEMO_LINGER_S", "value": "0"}],
 "ports": [{"containerPort": 8080, "hostPort": 8088}, {"containerPort": 8080, "hostPort": 8089, "hostIP": "$network.101"}]}]}}
JSON
until_true 20 "it runs" phase_is ported Running
asks() { ip netns exec "$1" curl -sf -m 2 "$2" | grep "keelson demo 1 on ported"; }
for port in 8088 8089; do
    until_true 5 "from the other node" asks "$node_2" "$network.101:$port"
    until_true 5 "on the node" asks "$node_1" "$network.101:$port"
done
ip netns exec "$node_1" nft flush ruleset || fail "flush"
until_true 2 "it is back after nft flush ruleset" ip netns exec "$node_2" curl -sf -m 0.2 "$network.101:8089"
kubectl run asker --image=keelson/demo:1 --restart=Never --command -- curl -sf -m 3 "$network.101:8088" >/dev/null || fail "run"
until_true 20 "it has asked" phase_is asker Succeeded
expect "from a pod" "on ported" "$(kubectl logs asker)"
in_node() { ip netns exec "$node_1" "$@"; }
in_node nft list ruleset >"$work/saved.nft" || fail "save"
load() { in_node nft "flush ruleset; include \"$work/saved.nft\"; ${1:-}" || fail "load"; }
load
until_true 5 "it responds after a saved ruleset was loaded" asks "$node_2" "$network.101:8089"
kubectl delete pod ported --now >/dev/null 2>&1 || fail "delete"
refuse "rules left behind" "8088" "$(ip netns exec "$node_1" nft list ruleset 2>/dev/null)"
[ -z "$(find "$CLUSTER_DIR/data/node-1/cni" -name 'ports-*')" ] || fail "the ports of a pod that is gone are still noted"

step "the saved ports of that pod do not return, nor those that portmap had under 1.2.0"
load "table ip nat {
    chain CNI-DN-1 { tcp dport 8088 dnat to 10.244.1.2:8080; }
    chain CNI-HOSTPORT-DNAT { tcp dport 8088 jump CNI-DN-1; }
    chain PREROUTING { type nat hook prerouting priority dstnat; fib daddr type local jump CNI-HOSTPORT-DNAT; }
    chain POSTROUTING { type nat hook postrouting priority srcnat; ip saddr 192.0.2.7 masquerade; }
}"
is_clean() { local rules && rules=$(in_node nft list ruleset) && [[ $rules != *8088* && $rules != *CNI-* ]]; }
until_true 30 "no saved rule can reach a later pod" is_clean
expect "another program's rule" 192.0.2.7 "$(in_node nft list table ip nat)"

step "one process namespace for the pod; the node's own"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "List", "items": [
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "shared"}, "spec": {"shareProcessNamespace": true, "containers": [
 {"name": "server", "image": "keelson/demo:1"},
 {"name": "looker", "image": "keelson/demo:1", "command": ["sh", "-c", "until pidof demo; do sleep 0.1; done; ps; exec sleep 1000"]}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "wide"}, "spec": {"hostPID": true, "hostIPC": true, "restartPolicy": "Never", "containers": [
 {"name": "main", "image": "keelson/demo:1", "command": ["sh", "-c", "readlink /proc/self/ns/pid; readlink /proc/self/ns/ipc"]}]}}]}
JSON
logged() { kubectl logs "$1" -c "$2" 2>/dev/null | grep -E "$3"; }
until_true 20 "the other container is seen" logged shared looker ' 1 .*pause'
until_true 20 "it has looked" phase_is wide Succeeded
[ "$(kubectl logs wide)" = "$(readlink /proc/self/ns/pid; readlink /proc/self/ns/ipc)" ] || fail "not the node's own: $(kubectl logs wide)"
kubectl delete pod shared wide --now >/dev/null 2>&1 || fail "delete"

step "subPathExpr, fsGroup, sysctls, the system call filter"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "List", "items": [
{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "conf"}, "data": {"k": "v"}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "owned"}, "spec": {"restartPolicy": "Never", "securityContext": {"fsGroup": 4321,
  "runAsUser": 1000, "runAsGroup": 1000, "seccompProfile": {"type": "RuntimeDefault"},
  "sysctls": [{"name": "net.ipv4.ip_unprivileged_port_start", "value": "80"}]},
 "volumes": [{"name": "e", "emptyDir": {}}, {"name": "c", "configMap": {"name": "conf", "defaultMode": 256}}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "env": [{"name": "ME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
  "command": ["sh", "-c", "id -G; touch /e/f && stat -c %g /e/f; ls /e; cat /c/k; echo; cat /proc/sys/net/ipv4/ip_unprivileged_port_start; grep -E '^Seccomp:' /proc/self/status"],
  "volumeMounts": [{"name": "e", "mountPath": "/e"}, {"name": "c", "mountPath": "/c"},
   {"name": "e", "mountPath": "/sub", "subPathExpr": "of-$(ME)"}]}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "lost"}, "spec": {"volumes": [{"name": "e", "emptyDir": {}}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "volumeMounts": [{"name": "e", "mountPath": "/e", "subPathExpr": "$(NOBODY)"}]}]}}]}
JSON
until_true 20 "it has succeeded" phase_is owned Succeeded
out=$(kubectl logs owned)
for line in '^1000 4321$' '^4321$' '^of-owned$' '^v$' '^80$' '^Seccomp:.2$'; do expect "what it saw" "$line" "$out"; done
lost_told() { kubectl get pod lost -o 'jsonpath={.status.containerStatuses[0].state.waiting.reason} {.status.containerStatuses[0].state.waiting.message}' | grep -F 'CreateContainerConfigError subPathExpr $(NOBODY)'; }
until_true 20 "an unknown variable is told" lost_told

if on_containerd; then
    step "what only the agent's own runtime does is refused"
    kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "List", "items": [
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "foreign"}, "spec": {"hostUsers": false, "containers": [{"name": "main", "image": "keelson/demo:1"}]}}]}
JSON
    until_true 10 "users" told_event 'FailedCreatePodSandBox +pod/foreign .*hostUsers false'
    kubectl delete pod foreign --now >/dev/null 2>&1 || fail "delete"
else
step "users of its own"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "foreign"}, "spec": {"hostUsers": false, "volumes": [{"name": "e", "emptyDir": {}},
 {"name": "files", "image": {"reference": "keelson/demo:2"}}], "containers": [{"name": "main", "image": "keelson/demo:1",
  "command": ["sh", "-c", "id -u; touch /x /e/f /e/part/g && stat -c %u:%g /x /e/f /files/bin/busybox; exec sleep 998"],
  "volumeMounts": [{"name": "e", "mountPath": "/e"}, {"name": "e", "mountPath": "/sub", "subPath": "part"}, {"name": "files", "mountPath": "/files"}]}]}}
JSON
until_true 20 "it runs" ready_is foreign True
seen() { [ "$(kubectl logs foreign | xargs)" = "0 0:0 0:0 0:0" ]; }
until_true 5 "it is root to itself" seen
[ "$(stat -c %u "$CLUSTER_DIR"/data/node-*/run/"$(kubectl get pod foreign -o 'jsonpath={.metadata.uid}')"/volumes/e/f)" = 0 ] || fail "the owner on disk"
nobody() { [ "$(stat -c %u "/proc/$(pgrep -fx 'sleep 998')")" -ge 65536 ]; }
until_true 5 "it is nobody to the machine" nobody
expect "the owner of the node's /dev/null" "^0$" "$(stat -c %u /dev/null)"
expect "a command" "^0$" "$(kubectl exec foreign -- id -u)"
kubectl delete pod foreign --now >/dev/null 2>&1 || fail "delete"
fi

step "an image as a volume"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "List", "items": [
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "shown"}, "spec": {"restartPolicy": "Never", "nodeName": "node-1",
 "volumes": [{"name": "files", "image": {"reference": "keelson/demo:2"}}], "containers": [{"name": "main", "image": "keelson/demo:1",
  "command": ["sh", "-c", "cmp /files/bin/busybox /part/busybox && echo same; touch /files/x; /part/busybox true; false"],
  "volumeMounts": [{"name": "files", "mountPath": "/files"}, {"name": "files", "mountPath": "/part", "subPath": "bin"}]}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "unpulled"}, "spec": {
 "volumes": [{"name": "files", "image": {"reference": "keelson/nothing:1", "pullPolicy": "Never"}}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "volumeMounts": [{"name": "files", "mountPath": "/f"}]}]}}]}
JSON
until_true 20 "it has ended" phase_is shown Failed
out=$(kubectl logs shown)
for line in '^same$' 'touch: /files/x: Read-only file system'; do expect "what it saw" "$line" "$out"; done
if on_containerd; then
    no_snapshot() { out=$(containerd_ask node-1 snapshots list && containerd_ask node-1 leases list) && ! grep /volumes/files <<<"$out"; }
    until_true 20 "its snapshot is removed" no_snapshot
else
    expect "a program in it" 'busybox: Permission denied' "$out"
fi
until_true 10 "one that may not be pulled is told" told_event 'FailedMount +pod/unpulled .*"files" : .*keelson/nothing:1" is not present'
kubectl delete pod unpulled --now >/dev/null 2>&1 || fail "delete"

step "a sidecar starts first, is there throughout, and lets the pod succeed"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "side"}, "spec": {"restartPolicy": "Never", "volumes": [{"name": "e", "emptyDir": {}}],
 "initContainers": [{"name": "helper", "image": "keelson/demo:2", "restartPolicy": "Always", "env": [{"name": "DEMO_LINGER_S", "value": "0"}],
   "startupProbe": {"httpGet": {"port": 8080}, "periodSeconds": 1}},
  {"name": "then", "image": "keelson/demo:1", "command": ["sh", "-c", "curl -sf 127.0.0.1:8080 >/e/then"], "volumeMounts": [{"name": "e", "mountPath": "/e"}]}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "command": ["sh", "-c", "cat /e/then; curl -sf 127.0.0.1:8080"],
  "volumeMounts": [{"name": "e", "mountPath": "/e"}]}]}}
JSON
until_true 30 "it has succeeded" phase_is side Succeeded
[ "$(kubectl logs side -c main | grep -c 'keelson demo 2 on side')" = 2 ] || fail "the sidecar answered: $(kubectl logs side -c main)"
helper_ended() { [ "$(kubectl get pod side -o 'jsonpath={.status.initContainerStatuses[0].state.terminated.exitCode} {.status.initContainerStatuses[0].restartCount}')" = "0 0" ]; }
until_true 10 "the sidecar was ended gracefully" helper_ended

step "readiness gates"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "gated"}, "spec": {"readinessGates": [{"conditionType": "example.org/open"}],
 "containers": [{"name": "main", "image": "keelson/demo:1"}]}}
JSON
gate_told() { kubectl get pod gated -o 'jsonpath={.status.conditions[?(@.type=="ContainersReady")].status} {.status.conditions[?(@.type=="Ready")].reason}' | grep -x "True ReadinessGatesNotReady"; }
until_true 20 "its containers are ready, it is not" gate_told
kubectl patch pod gated --subresource=status -p '{"status":{"conditions":[{"type":"example.org/open","status":"True"}]}}' >/dev/null || fail "patch"
until_true 10 "the gate opens" ready_is gated True

step "a replaced status is written again"
kubectl patch pod gated --subresource=status >/dev/null \
    -p '{"status":{"conditions":[{"type":"Ready","status":"False"}]}}' || fail "patch"
until_true 20 "it is ready again" ready_is gated True

step "another image for a container that runs"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "renewed"}, "spec": {"restartPolicy": "Never", "containers": [
 {"name": "main", "image": "keelson/demo:1", "env": [{"name": "DEMO_LINGER_S", "value": "0"}]}, {"name": "beside", "image": "keelson/demo:1", "command": ["sleep", "1000"]}]}}
JSON
until_true 20 "it runs" ready_is renewed True
told() { kubectl get pod renewed -o 'jsonpath={.status.podIP} {.status.containerStatuses[?(@.name=="main")].restartCount} {.status.containerStatuses[?(@.name=="beside")].restartCount}'; }
read -r address _ <<<"$(told)"
kubectl set image pod/renewed main=keelson/demo:2 >/dev/null || fail "set image"
renewed() { [ "$(told)" = "$address 1 0" ] && ready_is renewed True; }
until_true 20 "that container alone starts anew, the address stays" renewed
responds() { kubectl exec renewed -c main -- curl -sf 127.0.0.1:8080 | grep "keelson demo 2 on renewed"; }
until_true 10 "the new one answers" responds
kubectl delete pod renewed --now >/dev/null 2>&1 || fail "delete"

step "other resources for a container that runs"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "sized"}, "spec": {"terminationGracePeriodSeconds": 1, "containers": [
 {"name": "main", "image": "keelson/demo:1", "command": ["sleep", "1000"], "resizePolicy": [{"resourceName": "memory", "restartPolicy": "RestartContainer"}],
  "resources": {"requests": {"cpu": "100m", "memory": "32Mi"}, "limits": {"cpu": "200m", "memory": "64Mi"}}}]}}
JSON
until_true 20 "it runs" ready_is sized True
resize() { kubectl patch pod sized --subresource resize -p '{"spec":{"containers":[{"name":"main","resources":'"$1"'}]}}' 2>&1; }
limit_of() { # controller and file below it: what the kernel has
    local uid path=$2
    uid=$(kubectl get pod sized -o 'jsonpath={.metadata.uid}')
    path=${path/main/$(kubectl get pod sized -o 'jsonpath={.status.containerStatuses[0].containerID}' | sed 's,.*//,,')}
    cat /sys/fs/cgroup/"$1"/keelson-*/node-*/kubepods/burstable/pod"$uid"/"$path" 2>/dev/null
}
if [ -d /sys/fs/cgroup/cpu ]; then
    cpu_is() { [ "$(limit_of cpu main/cpu.cfs_quota_us) $(limit_of cpu cpu.cfs_quota_us)" = "$1 $1" ]; }
else
    cpu_is() { [ "$(limit_of . main/cpu.max) $(limit_of . cpu.max)" = "$1 100000 $1 100000" ]; }
fi
sized() { [ "$(kubectl get pod sized -o 'jsonpath={.status.conditions[?(@.type=="PodResizePending")].reason}|{.status.containerStatuses[0].resources.limits}|{.status.containerStatuses[0].restartCount}')" = "$1" ]; }
cpu_is 20000 || fail "its limit at first: $(limit_of cpu main/cpu.cfs_quota_us)"
resize '{"limits":{"cpu":"300m"}}' >/dev/null || fail "resize"
until_true 10 "more cpu, without a restart" sized '|{"cpu":"300m","memory":"64Mi"}|0'
until_true 5 "the kernel knows" cpu_is 30000
resize '{"limits":{"memory":"48Mi"}}' >/dev/null || fail "resize"
until_true 10 "less memory, started anew" sized '|{"cpu":"300m","memory":"48Mi"}|1'
expect "more than the node has" "Forbidden" "$(resize '{"requests":{"cpu":"900"},"limits":{"cpu":"900"}}')"
expect "a container that is not there" "may not be added or removed on resize" "$(kubectl patch pod sized --subresource resize -p '{"spec":{"containers":[{"name":"man"}]}}' 2>&1)"
kubectl delete pod sized --now >/dev/null 2>&1 || fail "delete"

step "a system call filter of the node"
mkdir -p "$CLUSTER_DIR/data/node-1/kubelet/seccomp/own"
echo '{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO"}]}' >"$CLUSTER_DIR/data/node-1/kubelet/seccomp/own/no-folders.json"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "List", "items": [
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "filtered"}, "spec": {"nodeName": "node-1", "restartPolicy": "Never",
 "securityContext": {"seccompProfile": {"type": "Localhost", "localhostProfile": "own/no-folders.json"}},
 "containers": [{"name": "main", "image": "keelson/demo:1", "command": ["sh", "-c", "touch /tmp/f && mkdir /tmp/d"]}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "no-profile"}, "spec": {"nodeName": "node-1",
 "securityContext": {"seccompProfile": {"type": "Localhost", "localhostProfile": "x.json"}},
 "containers": [{"name": "main", "image": "keelson/demo:1"}]}}]}
JSON
until_true 20 "it has ended" phase_is filtered Failed
expect "what it saw" "can't create directory '/tmp/d': Operation not permitted" "$(kubectl logs filtered)"
no_profile() { kubectl get pod no-profile -o 'jsonpath={.status.containerStatuses[0].state.waiting.message}' | grep 'cannot load seccomp profile "/var/lib/kubelet/seccomp/x.json"'; }
until_true 20 "a missing one is told" no_profile
expect "the reason, as under a kubelet" ' CreateContainerError ' "$(kubectl get pod no-profile)"
kubectl delete pod filtered no-profile --now >/dev/null 2>&1 || fail "delete"

step "secrets are never swapped, also on a kernel without noswap"
secret_mount() { # name of a pod
    kubectl run "$1" --image=keelson/demo:1 --restart=Never --overrides='{"spec": {"nodeName": "node-1"}}' --command -- \
        sh -c 'test -s /var/run/secrets/kubernetes.io/serviceaccount/token && grep serviceaccount /proc/mounts' >/dev/null || fail "run"
    until_true 20 "$1 has looked" phase_is "$1" Succeeded
}
secret_mount plain-kernel
expect "this kernel" ' ramfs ro,| tmpfs ro,.*noswap' "$(kubectl logs plain-kernel)"
read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
kill -9 "$agent" && while grep -qsE '^State:.[RSD]' "/proc/$agent/status"; do :; done
setarch --uname-2.6 "$bin/keelson" start node-1 --dir "$CLUSTER_DIR" >/dev/null || fail "start node-1"
secret_mount old-kernel
expect "a kernel that calls itself 2.6" ' ramfs ro,' "$(kubectl logs old-kernel)"
kill_agent

if ! on_containerd; then # its profile depends on its version
    step "the socket families of RuntimeDefault, and variables of the image"
    kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "families"}, "spec": {"restartPolicy": "Never",
 "securityContext": {"seccompProfile": {"type": "RuntimeDefault"}}, "volumes": [{"name": "machine", "hostPath": {"path": "/"}}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "volumeMounts": [{"name": "machine", "mountPath": "/machine", "readOnly": true}],
  "command": ["chroot", "/machine", "perl", "-e", "for (2, 38, 40) { socket(S, $_, -1, 0); print 0 + $!, ' ' } print @ARGV", "$(PATH)"]}]}}
JSON
    until_true 20 "it has tried" phase_is families Succeeded
    # The type is invalid, so a family that passes gets EINVAL. containerd 2.4 gives AF_ALG and AF_VSOCK EPERM.
    expect "AF_INET, AF_ALG, AF_VSOCK and the argument" '^22 1 1 \$\(PATH\)$' "$(kubectl logs families)"
fi

step "a probe of gRPC's health protocol"
# The store speaks it. It runs with the machine's files, and keeps its own in the story's folder.
grpc_pod() { # name, service
    cat <<JSON
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "$1"}, "spec": {"volumes": [{"name": "machine", "hostPath": {"path": "/"}}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "volumeMounts": [{"name": "machine", "mountPath": "/machine"}],
  "command": ["chroot", "/machine", "$(realpath "$bin")/raftstore", "--member-id", "00000000000000a1", "--cluster-id", "0123456789abcdef0123456789abcdef",
   "--members", "00000000000000a1=127.0.0.1:2380", "--clients", "00000000000000a1=127.0.0.1:2379", "--data", "$work/$1",
   "--listen-peer", "127.0.0.1:2380", "--listen-client", "0.0.0.0:2379"],
  "readinessProbe": {"grpc": {"port": 2379, "service": "$2"}, "periodSeconds": 1}}]}}
JSON
}
{ grpc_pod healthy "" && grpc_pod unheard-of no-such-service; } | kubectl create -f - >/dev/null || fail "create"
until_true 20 "it is ready" ready_is healthy True
until_true 20 "an unknown service is not" told_event 'Unhealthy +pod/unheard-of +Readiness probe failed: .*NotFound'
ready_is unheard-of False || fail "a pod without that service is ready"
kubectl delete pod healthy unheard-of --now >/dev/null 2>&1 || fail "delete"

step "what cannot be honoured is refused by name"
refused() { # name, message
    kubectl get pod "$1" -o 'jsonpath={.status.containerStatuses[0].state.waiting.reason}: {.status.containerStatuses[0].state.waiting.message}' | grep -F "Unsupported: $2"
}
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "List", "items": [
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "no-name"}, "spec": {"volumes": [{"name": "v", "emptyDir": {"medium": "Tape"}}], "containers": [{"name": "main", "image": "keelson/demo:1"}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "no-armor"}, "spec": {"containers": [{"name": "main", "image": "keelson/demo:1",
 "securityContext": {"appArmorProfile": {"type": "RuntimeDefault"}}}]}}]}
JSON
until_true 10 "in its status" refused no-name "emptyDir.medium Tape of volume v is not supported"
until_true 10 "in an event" told_event 'Warning +Unsupported +pod/no-name +emptyDir.medium'
unarmed() { kubectl get pod no-armor -o 'jsonpath={.status.phase} {.status.message}' | grep -F "Failed Pod was rejected: Cannot enforce AppArmor: AppArmor is not enabled on the host"; }
[ -e /sys/kernel/security/apparmor/profiles ] || until_true 20 "no AppArmor where the kernel has none" unarmed

step "the machine ends: first the ordinary pods, then the critical ones"
ending() { # name, more of its spec, command
    echo "{\"apiVersion\": \"v1\", \"kind\": \"Pod\", \"metadata\": {\"name\": \"$1\"}, \"spec\": {$2 \"nodeName\": \"node-1\",
      \"volumes\": [{\"name\": \"h\", \"hostPath\": {\"path\": \"$work/ending\"}}], \"containers\": [
      {\"name\": \"main\", \"image\": \"keelson/demo:1\", \"volumeMounts\": [{\"name\": \"h\", \"mountPath\": \"/h\"}],
       \"command\": [\"sh\", \"-c\", \"trap '$3; cat /proc/uptime; exit 0' TERM; while :; do sleep 0.1; done\"]}]}}"
}
mkdir "$work/ending" # the shutdown lasts until the test has looked at it
{ ending ordinary "" "until [ -e /h/go ]; do sleep 0.1; done" && ending critical '"priorityClassName": "system-node-critical",' :; } |
    kubectl create -f - >/dev/null || fail "create"
until_true 20 "one runs" ready_is ordinary True
until_true 20 "the other runs" ready_is critical True
expect "the lock" "graceful shutdown of pods" "$(logind ListInhibitors)"
logind PowerOff boolean:false >/dev/null || fail "PowerOff"
node_told() { kubectl get node node-1 -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status} {.status.conditions[?(@.type=="Ready")].message}' | grep -x "$1"; }
until_true 5 "the node tells" node_told "False node is shutting down"
[ ! -s "$work/poweroff" ] || fail "the machine did not wait"
ending late "" : | kubectl create -f - >/dev/null || fail "create"
why_is() { kubectl get pod "$1" -o 'jsonpath={.status.phase} {.status.reason}' | grep -x "Failed $2"; }
until_true 5 "no more pods begin" why_is late NodeShutdown
phase_is critical Running || fail "the critical pod did not wait for the ordinary one"
touch "$work/ending/go"
until_true 10 "the machine would end now" grep -x poweroff "$work/poweroff"
for pod in ordinary critical; do until_true 5 "the status of $pod" why_is "$pod" Terminated; done
first=$(kubectl logs ordinary) second=$(kubectl logs critical)
[ "$(awk "BEGIN{print (${first%% *} <= ${second%% *})}")" = 1 ] || fail "the order: $first, $second" # in steps of 10 ms
until_true 5 "it goes on after all" node_told "True kubelet is posting ready status"
echo "pod_settings: all of it holds"
