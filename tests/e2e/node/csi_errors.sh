#!/usr/bin/env bash
# What follows a CSI driver's final and transient errors of staging, publishing, unstaging and expanding. Needs root.
# check-all: kubelet
. tests/e2e/lib/lib.sh
. tests/e2e/lib/csi.bash
final=3 transient=4 # InvalidArgument, DeadlineExceeded
fails() { echo "$2" >"$work/data/$1"; }
works() { rm "$work/data/$1"; }
story() { awk -v id="handle-$1" '$2 == id { print $1 }' "$work/data/calls" | sed -E 's/^Node|Volume$//g' | grep -v Stats | uniq | xargs; }
user() { pod "$1" "persistentVolumeClaim: {claimName: $2}" "sleep 1000"; }
remove() { kubectl delete pod "$1" --timeout "$((30 * patience))s" >/dev/null || fail "$1 stays Terminating"; }
is_forgotten() { [ -z "$(find "$CLUSTER_DIR" -name globalmount -o -name vol_data.json)" ]; }

for code in $final $transient; do
    step "NodeStageVolume fails with the code $code"
    fails NodeStageVolume "$code"
    volume "stage-$code"
    user "stage-$code" "stage-$code"
    until_true 20 "the Event" told "FailedMount +pod/stage-$code "
    [ "$code" = "$transient" ] || until_true 10 "a final error leaves nothing to unstage" is_forgotten
    remove "stage-$code"
    until_true 20 "nothing is left" is_forgotten
    [ "$code" = "$final" ] || expect "the volume may have been staged" "Unstage$" "$(story "stage-$code")"
    works NodeStageVolume

    step "NodeUnstageVolume fails with the code $code"
    fails NodeUnstageVolume "$code"
    volume "unstage-$code"
    user first "unstage-$code"
    until_true 20 "the pod runs" phase_is pod/first Running
    remove first
    is_retried() { [ "$(grep -c "^NodeUnstageVolume handle-unstage-$code " "$work/data/calls")" -ge 2 ]; }
    until_true 20 "it is retried without the pod" is_retried
    user second "unstage-$code"
    until_true 20 "the next pod runs" phase_is pod/second Running
    expect "it is staged again" "^Stage Publish Unpublish Unstage Stage Publish$" "$(story "unstage-$code")"
    [ "$code" = "$transient" ] || works NodeUnstageVolume
    remove second
    [ "$code" = "$final" ] || { kill_agent && works NodeUnstageVolume; }
    until_true 30 "it is unstaged in the end" is_forgotten
done

step "a volume that was never published is not unpublished"
fails NodePublishVolume "$final"
fails NodeUnpublishVolume "$final"
volume refused
user refused refused
pod inline "csi: {driver: $driver}" "sleep 1000" # it is not staged
for name in refused inline; do
    until_true 20 "the Event" told "FailedMount +pod/$name .*the shelf is empty"
    remove "$name"
done
until_true 20 "nothing is left" is_forgotten
expect "the calls" "^Stage Publish Unstage$" "$(story refused)"

step "nor by the next agent"
volume inherited
user inherited inherited
until_true 20 "the Event" told "FailedMount +pod/inherited .*the shelf is empty"
stopped_at_refusal() { # during a retry, the result is uncertain
    kill -STOP "$agent" && grep -rqs --include vol_data.json Refused "$CLUSTER_DIR/data/node-1/kubelet/pods" && return
    kill -CONT "$agent" && false
}
read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
until_true 20 "the agent is between two attempts" stopped_at_refusal
kubectl delete pod inherited --wait=false >/dev/null || fail "delete"
kill_agent
until_true 30 "the pod is gone" is_gone pod inherited
until_true 20 "nothing is left" is_forgotten
expect "the calls" "^Stage Publish Unstage$" "$(story inherited)"
works NodeUnpublishVolume

step "after a transient error it is"
fails NodePublishVolume "$transient"
volume uncertain
user uncertain uncertain
until_true 20 "the Event" told "FailedMount +pod/uncertain .*DeadlineExceeded"
remove uncertain
until_output 20 "the calls" "^Stage Publish Unpublish Unstage$" story uncertain
works NodePublishVolume

step "NodeExpandVolume fails"
volume grown
until_true 10 "the claim is bound" phase_is pvc/grown Bound
kubectl patch pv grown -p '{"spec":{"capacity":{"storage":"2Gi"}}}' >/dev/null || fail "patch"
claim() { kubectl get pvc grown -o 'jsonpath={.status.capacity.storage} {.status.conditions[*].type}'; }
fails NodeExpandVolume "$transient"
pod reader "persistentVolumeClaim: {claimName: grown, readOnly: true}" true
until_true 20 "a read-only volume is not expanded" phase_is pod/reader Succeeded
fails NodeExpandVolume 9 # FailedPrecondition
pod busy "persistentVolumeClaim: {claimName: grown}" true
until_true 20 "nor is one that is in use" phase_is pod/busy Succeeded
until_true 20 "the Event" told "FileSystemResizeFailed +pod/busy "
expect "the size stays" '^1Gi $' "$(claim)"
fails NodeExpandVolume "$transient"
user grown grown
until_true 20 "the Event" told "FailedMount +pod/grown .*DeadlineExceeded"
expect "a transient error leaves the claim alone" '^1Gi $' "$(claim)"
fails NodeExpandVolume "$final"
until_output 20 "a final one is its condition" '^1Gi NodeResizeError$' claim
works NodeExpandVolume
until_output 20 "a success removes it" '^2Gi $' claim
until_true 20 "the pod runs" phase_is pod/grown Running
echo "csi_errors: all of it holds"
