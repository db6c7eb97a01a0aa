#!/usr/bin/env bash
# A disk stays attached while its pod exists, a single-node disk is attached to one node, and a dead node's disk moves.
# node-1 is real, and the other Nodes are only objects. The test acts as the driver's attacher. The expected results are
# those of Kubernetes' pkg/controller/volume/attachdetach. Needs root.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/csi.bash

must() { out=$(kubectl "$@" 2>&1) || fail "kubectl $*: $out"; }
disk() { # name of the volume and its claim, handle, access mode
    echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: $1}, spec: {capacity: {storage: 1Gi}, accessModes: [$3],
  storageClassName: manual, csi: {driver: $driver, volumeHandle: $2}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: $1},
  spec: {accessModes: [$3], storageClassName: manual, volumeName: $1, resources: {requests: {storage: 1Gi}}}}"
}
user() { # pod, claim, node
    echo "---
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {nodeName: $3, terminationGracePeriodSeconds: 0,
  tolerations: [{operator: Exists}], volumes: [{name: d, persistentVolumeClaim: {claimName: $2}}],
  containers: [{name: c, image: 'keelson/demo:1', command: [sleep, '1000'],
    volumeMounts: [{name: d, mountPath: /d}]}]}}"
}
attachment() { echo "volumeattachment/csi-$(printf %s "$1$driver$2" | sha256sum | cut -c -64)"; } # handle, node
attached() {
    kubectl get volumeattachments -o json |
        jq -r '[.items[].spec | "\(.source.persistentVolumeName)@\(.nodeName)"] | sort | join(" ")'
}
mounted=("$(attachment once node-1)" "$(attachment single node-1)" "$(attachment shared node-1)")
uids() { kubectl get "${mounted[@]}" -o 'jsonpath={.items[*].metadata.uid}' 2>&1; }
counts_down() { kubectl get "$1" -o 'jsonpath={.metadata.annotations}' | grep -q unused-since; } # attachment
# The control: the controller has acted on an attachment that no pod needs, so it has reconciled the node.
expect_kept() { # what then holds for that attachment
    local unused
    unused=$(attachment unused node-1)
    must create -f - <<<"---
{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: ${unused#*/}},
  spec: {attacher: $driver, nodeName: node-1, source: {persistentVolumeName: unused}}}"
    until_true 20 "an unused attachment: $1" "$1" "$unused"
    must delete "$unused" --ignore-not-found
    expect "the attachments of the running pods" "^$before$" "$(uids)"
    ! counts_down "${mounted[0]}" || fail "a disk with a running pod counts as unused"
}

step "pods with attached disks"
must delete csidriver "$driver"
must create -f - <<END
---
{apiVersion: v1, kind: Node, metadata: {name: other}}
---
{apiVersion: v1, kind: Node, metadata: {name: dead}}
$(disk once once ReadWriteOnce && disk twin once ReadWriteOnce && user once once node-1)
$(disk single single ReadWriteOncePod && user single single node-1)
$(disk shared shared ReadWriteMany && user shared shared node-1)
$(disk moving moving ReadWriteOnce && user lost moving dead)
END
until_output 30 "the attachments" '^moving@dead once@node-1 shared@node-1 single@node-1$' attached
must patch "${mounted[@]}" --subresource=status -p '{"status": {"attached": true}}'
must wait --for condition=Ready pod/{once,single,shared} --timeout "$((90 * patience))s"
before=$(uids) || fail "$before"

step "a second node gets only the shared disk"
must create -f - <<END
$(user twin twin other && user single-2 single other && user shared-2 shared other && user heir moving node-1)
END
for name in twin single-2 heir; do
    until_true 30 "$name waits" told "FailedAttachVolume +pod/$name +Waiting for detach"
done
until_output 30 "the attachments" '^moving@dead once@node-1 shared@node-1 shared@other single@node-1$' attached

step "the Node of a live host is deleted"
read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
kill -KILL "$agent" || fail "no agent" # it would register again at once; its pods keep running
must delete node node-1 dead
expect_kept counts_down
keelson start node-1 >/dev/null || fail "start node-1"
until_output 30 "it lists its disks again" '\^once' kubectl get node node-1 -o 'jsonpath={.status.volumesAttached}'

step "a mounted volume and a claim lose their finalizers"
must delete pv/once pvc/single --wait=false
must patch pv/once pvc/single -p '{"metadata": {"finalizers": null}}'
until_true 30 "the controllers have seen it" phase_is pvc/once Lost
expect_kept is_gone
must exec once -- touch /d/written
until_output 5 "no other node has them" '(^| )once@node-1 shared@node-1 shared@other single@node-1$' attached

step "the disk moves when its pod is gone"
must delete pod once
until_output 60 "the twin has it" '^moving@dead shared@node-1 shared@other single@node-1 twin@other$' attached
called "NodeUnstageVolume once" || fail "it was detached while it was mounted: $(calls)"

step "the disk of the deleted Node waits, because its host may still write"
until_true 90 "the six minutes have begun" counts_down "$(attachment moving dead)"
expect "the attachments" '^moving@dead shared' "$(attached)"
must delete "$(attachment moving dead)"
until_output 90 "the heir has it" '^moving@node-1 shared@node-1 ' attached
must patch "$(attachment moving node-1)" --subresource=status -p '{"status": {"attached": true}}'
must wait --for condition=Ready pod/{heir,shared} --timeout "$((150 * patience))s"
must exec shared -- touch /d/written
