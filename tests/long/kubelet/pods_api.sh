#!/usr/bin/env bash
# The node's gRPC pods API, also while the API server is down. It also runs with E2E_AGENT=kubelet. Needs root.
[ "${E2E_AGENT:-}" != kubelet ] || KUBELET=$(tests/support/kube_apiserver.sh 1.37.3)/kubelet
. tests/e2e/lib/devices.bash
node=$CLUSTER_DIR/data/node-1
sockets=$node/kubelet/pods-api
if on_kubelet; then
    sockets=$node/kubelet/root/pods-api
    export KEELSON_KUBELET_CONFIG=$work/kubelet.json
    jq -n --arg path "$node/manifests" '{staticPodPath: $path}' >"$KEELSON_KUBELET_CONFIG"
fi
call() { python3 tests/support/pods_api.py "$sockets" "$@" | xargs; }
watched() { grep -E "^[A-Z]+ $1\b" "$work/watch" | uniq | xargs; }
image=keelson/demo:1

mkdir -p "$node/manifests" "$work/flags" && touch "$work/flags/ready"
echo "---
{apiVersion: v1, kind: Pod, metadata: {name: static}, spec: {terminationGracePeriodSeconds: 1,
  containers: [$(container main 'resources: {requests: {cpu: 0.01}}')]}}" >"$node/manifests/static.yaml"
up
expect "the Node" '^false$' "$(get node/node-1 .status.nodeInfo.runningInUserNamespace)"

step "lists have static pods once, and pods without a worker"
pod web "$(container main 'volumeMounts: [{name: v, mountPath: /v}],
    readinessProbe: {exec: {command: [test, -e, /v/ready]}, periodSeconds: 1, failureThreshold: 1}')" \
    "volumes: [{name: v, hostPath: {path: $work/flags}}]"
pod rejected "$(container main)" "nodeName: node-1, nodeSelector: {disk: none}"
runs web
until_output 30 "the mirror" '^Running$' get pod/static-node-1 .status.phase
until_output 30 "ListPods" \
    "^rejected Failed $image static-node-1 Running True $image web Running True $image grpc-status: 0$" call ListPods
expect "GetPod" "^web Running True $image grpc-status: 0$" "$(call GetPod "$(get pod/web .metadata.uid)")"
expect "an unknown pod" '^grpc-message: pod with UID none not found grpc-status: 5$' "$(call GetPod none)"

step "a watch follows a pod's life"
python3 tests/support/pods_api.py "$sockets" WatchPods >"$work/watch" &
helpers+=("$!")
until_output 10 "its list" '^(ADDED [a-zA-Z0-9/: -]+){3} INITIAL_SYNC_COMPLETE$' xargs -a "$work/watch"
pod brief "$(container main '' 'sleep 3')" "restartPolicy: Never"
until_output 60 "its events" \
    "^ADDED brief Pending .* MODIFIED brief Running True .* MODIFIED brief Succeeded False $image DELETED brief$" \
    watched brief
expect "a finished pod" "^brief Succeeded False " "$(call ListPods)"
remove brief
until_output 30 "a deleted pod" "^rejected " call ListPods

step "the readiness changes while the API server is down"
keelson stop master-1 >/dev/null || fail "stop the master"
rm "$work/flags/ready"
until_output 30 "the watch" "MODIFIED web Running False $image$" watched web
expect "the list" "web Running False $image grpc-status: 0$" "$(call ListPods)"
expect "its neighbor" "^ADDED static-node-1 Running True $image$" "$(watched static-node-1)"

step "a static pod goes"
rm "$node/manifests/static.yaml"
until_output 60 "the watch" "DELETED static-node-1$" watched static-node-1

step "a restarted agent gives no incomplete list"
kill_agent
until_output 60 "ListPods" '^grpc-message: Kubelet is initializing grpc-status: 9$' call ListPods
