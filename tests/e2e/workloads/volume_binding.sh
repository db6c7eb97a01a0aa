#!/usr/bin/env bash
# Claims and volumes against one master without nodes: what binds, what grows, and what becomes of a volume when its claim or its
# node is gone. The scheduler's choice of a node is written by hand. Needs no root.
. tests/e2e/lib/lib.sh
step "up"
out=$(keelson up --masters 1 --nodes 0 2>&1) || fail "keelson up: $out"
until_true 20 "the default class" kubectl get storageclass local-path
volume() { # name, size
    printf '%s\n' "---" "apiVersion: v1" "kind: PersistentVolume" "metadata: {name: $1}" "spec: {capacity: {storage: $2}, accessModes: [ReadWriteOnce], hostPath: {path: /x}, storageClassName: manual}"
}
claim() { # name, size, class
    printf '%s\n' "---" "apiVersion: v1" "kind: PersistentVolumeClaim" "metadata: {name: $1}" "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: $2}}, storageClassName: $3}"
}
phase_is() { [ "$(kubectl get "$1" -o 'jsonpath={.status.phase}')" = "$2" ]; }
volume_of() { kubectl get pvc "$1" -o 'jsonpath={.spec.volumeName}'; }
told() { kubectl get events -o 'jsonpath={range .items[*]}{.reason}{"\n"}{end}' | grep -x "$1"; }

step "volumes that are there"
{
    volume large 5Gi
    volume small 1Gi
    volume middle 2Gi
} | kubectl apply -f - >/dev/null || fail "apply"
until_true 10 "the controller has seen them" phase_is pv/middle Available
claim data 1500Mi manual | kubectl apply -f - >/dev/null || fail "apply"
until_true 10 "the claim is bound" phase_is pvc/data Bound
expect "the smallest that is large enough" '^middle$' "$(volume_of data)"
until_true 5 "so is the volume" phase_is pv/middle Bound
expect "growing" 'only dynamically provisioned pvc can be resized' "$(kubectl patch pvc data -p '{"spec":{"resources":{"requests":{"storage":"3Gi"}}}}' 2>&1)"
kubectl delete pv middle --wait=false >/dev/null
# The controller handles volumes in order, so it has seen that deletion once it has released a later one.
kubectl delete pv small --timeout=20s >/dev/null || fail "delete a free volume"
phase_is pv/middle Bound || fail "a bound volume went"
kubectl delete pvc data >/dev/null || fail "delete the claim"
until_true 10 "the volume goes after its claim" is_gone pv/middle

step "a volume that is kept"
claim data 3Gi manual | kubectl apply -f - >/dev/null || fail "apply"
until_true 10 "bound again" phase_is pvc/data Bound
kubectl delete pvc data >/dev/null || fail "delete the claim"
until_true 10 "its volume is released" phase_is pv/large Released
claim data 3Gi manual | kubectl apply -f - >/dev/null || fail "apply"
until_true 5 "nobody else gets it" told ProvisioningFailed
phase_is pvc/data Pending || fail "a released volume was bound"
kubectl patch pv large --type=merge -p '{"spec":{"claimRef":null}}' >/dev/null || fail "patch"
until_true 10 "until it is given free" phase_is pvc/data Bound

step "a folder of a node"
kubectl create -f - >/dev/null <<<'{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n", "annotations": {"keelson.io/volumes-folder": "/data"}}}' || fail "node"
claim folder 1Gi local-path | kubectl apply -f - >/dev/null || fail "apply"
until_true 5 "it waits for its first pod" told WaitForFirstConsumer
kubectl annotate pvc folder volume.kubernetes.io/selected-node=n >/dev/null
until_true 10 "bound" phase_is pvc/folder Bound
volume=$(volume_of folder)
expect "where it is" "^/data/$volume\$" "$(kubectl get pv "$volume" -o 'jsonpath={.spec.local.path}')"
kubectl patch pvc folder -p '{"spec":{"resources":{"requests":{"storage":"3Gi"}}}}' >/dev/null || fail "grow"
until_true 5 "it grows" told VolumeResizeSuccessful
expect "the claim's row" "^folder +Bound +$volume +3Gi +RWO +local-path " "$(kubectl get pvc folder --no-headers)"
kubectl delete pvc folder >/dev/null || fail "delete the claim"
until_output 10 "only the agent's finalizer is left" '^\["keelson.io/local-path"\]$' kubectl get pv "$volume" -o 'jsonpath={.metadata.finalizers}'
kubectl delete node n >/dev/null || fail "delete the node"
until_true 10 "no agent will" is_gone "pv/$volume"
until_true 5 "and somebody is told" told VolumeFolderLeft
