#!/usr/bin/env bash
# Volumes of a storage driver (CSI), which runs in a pod as its makers' do: it registers, what pods write is there for the next one, also
# when the node's agent was killed meanwhile; a volume is staged once and taken back when its last pod is gone; what the driver refuses
# is told by its name. Needs root.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/csi.bash

step "two pods write to one volume"
kubectl create secret generic key --from-literal=word=sesame >/dev/null || fail "secret"
volume shelf "nodeStageSecretRef: {name: key, namespace: default}"
pod first "persistentVolumeClaim: {claimName: shelf}" "echo first >/data/first; sleep 1000"
pod second "persistentVolumeClaim: {claimName: shelf}" "echo second >/data/second; sleep 1000"
wrote() { [ -s "$work/data/handle-shelf/first" ] && [ -s "$work/data/handle-shelf/second" ]; }
until_true 30 "written" wrote
[ "$(grep -c NodeStageVolume "$work/data/calls")" = 1 ] || fail "not staged once: $(calls)"
expect "the secret of the volume" 'NodeStageVolume handle-shelf .*"word":"sesame"' "$(cat "$work/data/calls")"
expect "who it is for" "NodePublishVolume handle-shelf .*\"csi.storage.k8s.io/pod.name\":\"first\"" "$(cat "$work/data/calls")"
expect "the token that the driver wants" 'NodePublishVolume handle-shelf .*serviceAccount.tokens":"\{\\"shelves\\":\{\\"token\\":\\"ey' "$(cat "$work/data/calls")"

claim_stats() { # one series for both pods
    [ "$(kubectl get --raw /api/v1/nodes/node-1/proxy/metrics | sed -n 's/^kubelet_volume_stats_\(.*\){namespace="default",persistentvolumeclaim="shelf"}/\1/p' | xargs)" = \
        "capacity_bytes 17179869184 available_bytes 8589934592 used_bytes 3 inodes 9 inodes_free 4 inodes_used 5" ]
}
until_true 10 "the driver's statistics" claim_stats

step "the agent is killed, and a pod ends while nobody looks"
kill -9 "$(cut -d' ' -f1 "$CLUSTER_DIR/pids/node-1.nodeagent")" || fail "kill the agent"
kubectl delete pod first --wait=false >/dev/null || fail "delete"
left=$(dirname "$(find "$CLUSTER_DIR" -path '*/kubernetes.io~csi/shelf/vol_data.json' | head -n 1)")
left=${left/%pods*/pods/00000000-left/volumes/kubernetes.io~csi/lost} # as of a pod that was deleted before it had begun
mkdir -p "$left" && echo "{\"driverName\":\"$driver\",\"volumeHandle\":\"lost\"}" >"$left/vol_data.json" || fail "write"
: >"$work/data/calls"
keelson start node-1 >/dev/null || fail "start node-1"
until_output 30 "the running pod's volume is published again" 'NodePublishVolume handle-shelf .*pod.name":"second"' \
    cat "$work/data/calls"
[ "$(grep -c NodeStageVolume "$work/data/calls")" = 1 ] || fail "not staged again once: $(calls)"
until_true 30 "its volume is taken back" called "NodeUnpublishVolume handle-shelf"
until_true 10 "and one that nobody else knows of" called "NodeUnpublishVolume lost"
[ -n "$(find "$CLUSTER_DIR" -name globalmount)" ] || fail "the node's folder for the volume is gone"
[ "$(kubectl exec second -- cat /data/second)" = second ] || fail "the other pod lost its volume"
refuse_output "what was called while a pod had the volume" NodeUnstageVolume calls
kubectl delete pod second >/dev/null || fail "delete"
until_true 10 "and from the node after the last pod" called "NodeUnpublishVolume handle-shelf NodeUnstageVolume handle-shelf"
[ -s "$work/data/handle-shelf/second" ] || fail "what was written is gone"

step "a volume that a pod brings along"
pod own "csi: {driver: $driver, volumeAttributes: {size: small}, nodePublishSecretRef: {name: key}}" "echo x >/data/f"
until_true 30 "it runs, and ends" phase_is pod/own Succeeded
until_true 10 "its volume is taken back while the pod is still listed" called 'NodePublishVolume csi-([0-9a-f]{64}) NodeUnpublishVolume csi-\1'

own=$(grep '^NodePublishVolume csi-' "$work/data/calls")
expect "its own secret" '"secrets":\{"word":"sesame"\}' "$own"
expect "what the pod says of it" '"context":\{[^}]*"size":"small"' "$own"

step "a volume that is a disk"
volume disk "" Block
kubectl apply -f - >/dev/null <<YAML || fail "apply"
apiVersion: v1
kind: Pod
metadata: {name: raw}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 0
  volumes: [{name: data, persistentVolumeClaim: {claimName: disk}}]
  containers: [{name: main, image: "keelson/demo:1", command: [test, -b, /disk], volumeDevices: [{name: data, devicePath: /disk}]}]
YAML
until_true 20 "the pod has it" phase_is pod/raw Succeeded

step "what the driver refuses is told"
volume empty "volumeAttributes: {fail: NodeStageVolume}"
pod hungry "persistentVolumeClaim: {claimName: empty}" "true"
until_true 20 "the event" told "FailedMount +pod/hungry +MountVolume.SetUp failed for volume \"empty\" : driver $driver: rpc error: code = Internal desc = the shelf is empty"
phase_is pod/hungry Pending || fail "it did not wait"
kubectl delete pod hungry >/dev/null || fail "delete"

step "a volume that has to be attached first"
kubectl delete csidriver $driver >/dev/null || fail "delete"
kubectl apply -f - >/dev/null <<YAML || fail "apply"
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: $driver}
spec: {attachRequired: true, fsGroupPolicy: File}
YAML
kubectl create secret generic growth --from-literal=word=larger >/dev/null || fail "secret"
volume far "nodeExpandSecretRef: {name: growth, namespace: default}"
until_true 10 "the claim is bound" phase_is pvc/far Bound
kubectl patch pv far -p '{"spec":{"capacity":{"storage":"2Gi"}}}' >/dev/null || fail "patch" # as who makes volumes larger does
pod patient "persistentVolumeClaim: {claimName: far}" "sleep 1000"
attachment() { kubectl get volumeattachments -o 'jsonpath={range .items[*]}{.metadata.name} {.spec.attacher} {.spec.nodeName} {.spec.source.persistentVolumeName}{end}'; }
asked() { grep -qE "^csi-[0-9a-f]{64} $driver node-1 far$" <<<"$(attachment)"; }
until_true 10 "the driver's attacher is asked" asked
phase_is pod/patient Pending || fail "it did not wait"
name=$(attachment | cut -d' ' -f1)
kubectl patch volumeattachment "$name" --subresource=status -p '{"status":{"attached":true}}' >/dev/null || fail "attach, as an attacher does"
until_true 20 "the pod runs" phase_is pod/patient Running
called "NodeExpandVolume handle-far" || fail "the driver was not told that the volume has grown: $(calls)"
expect "the Secret for that" 'NodeExpandVolume handle-far .*"secrets":\{"word":"larger"\}' "$(cat "$work/data/calls")"
until_output 10 "the claim's new size" '^2Gi$' kubectl get pvc far -o 'jsonpath={.status.capacity.storage}'
lists() { [ "$(kubectl get node node-1 -o "jsonpath={.status.$1}" | grep -c "kubernetes.io/csi/$driver^handle-far")" = 1 ]; }
until_true 10 "the node tells that it is in use" lists volumesInUse
until_true 10 "and that it is attached" lists volumesAttached
kubectl delete pod patient >/dev/null || fail "delete"
detached() { [ -z "$(attachment)" ]; }
until_true 20 "it is detached after the pod" detached

step "nothing is left"
expect "a block volume had a kubelet's link" "/volumeDevices/kubernetes.io~csi/" "$(find "$CLUSTER_DIR" -type l -path '*/kubelet/pods/*')"
kubectl delete pod own raw >/dev/null || fail "delete"
driver_uid=$(kubectl get pod driver -o 'jsonpath={.metadata.uid}') || fail "the driver's pod"
left() { find "$CLUSTER_DIR" -path "*/kubelet/pods/$driver_uid" -prune -o -path '*/kubelet/pods/*' -print -o -name globalmount -print; }
is_clean() { ! left | grep .; }
until_true 10 "no folders of volumes" is_clean
kubectl delete pod driver >/dev/null || fail "delete"
echo "csi: all of it holds"
