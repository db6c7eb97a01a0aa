#!/usr/bin/env bash
# A single host on a small ext4 file system. Deletions complete while its store is short of space, and other writes are
# refused. The host recovers by itself after a pod has filled the disk, and a bystander keeps running. Needs root.
own_mounts=1 hosts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/hosts.bash
unmount() {
    local status=$?
    umount -l "$work/1"
    return "$status"
}
trap 'leave; unmount; cleanup' EXIT

mkdir "$work/1" && truncate -s 800M "$work/disk" && mkfs.ext4 -q -m 0 "$work/disk" &&
    mount -o loop "$work/disk" "$work/1" && rmdir "$work/1/lost+found" || fail "the disk"
out=$(host 1 init --pods --host single 2>&1) || fail "init: $out"
export KUBECONFIG=$work/1/admin.kubeconfig
free_mb() { df --output=avail -m "$work/1" | tail -1; }
has_space() { (($(free_mb) > 300)); }
writes() { write "$EPOCHREALTIME"; }
is_refused() { output_matches "database space exceeded" kubectl "$@"; }
refuses_writes() { is_refused create configmap "c$RANDOM"; }
spec() { # command, further fields
    echo "{terminationGracePeriodSeconds: 1, ${2:-}
        containers: [{name: c, image: 'keelson/demo:1', command: [sh, -c, '$1']}]}"
}
pod() { # name, further metadata, command, further fields
    printf -- '---\n{apiVersion: v1, kind: Pod, metadata: {name: %s, %s}, spec: %s}\n' "$1" "$2" "$(spec "${@:3}")"
}
all_run() { [ "$(kubectl get pods -A -l test --no-headers | grep -c '1/1 *Running')" = 6 ]; }

until_true 60 "the default ServiceAccount" kubectl get serviceaccount default
kubectl create -f - >/dev/null <<END || fail "create"
---
{apiVersion: v1, kind: Namespace, metadata: {name: doomed}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: moving}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {test: web}, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {test: web}},
  template: {metadata: {labels: {test: web}}, spec: $(spec 'sleep 9999')}}}
---
{apiVersion: batch/v1, kind: Job, metadata: {name: job},
  spec: {template: {metadata: {labels: {test: job}}, spec: $(spec 'sleep 9999' 'restartPolicy: Never,')}}}
$(pod graceful 'labels: {test: pod}' 'sleep 9999' 'volumes: [{name: v, persistentVolumeClaim: {claimName: data}}],')
$(pod forced 'labels: {test: pod}' 'sleep 9999')
$(pod inside 'labels: {test: pod}, namespace: doomed' 'sleep 9999')
$(pod bystander 'labels: {test: bystander}' 'sleep 9999')
END
until_true 90 "the pods run" all_run

step "the disk is below the store's floor of 25 %, and above the node's threshold"
fallocate -l "$(($(free_mb) - 160))M" "$work/1/ballast" || fail "fallocate"
until_true 30 "creates are refused" refuses_writes
is_refused label configmap moving a=b >/dev/null || fail "an update was accepted"
read -r controllers _ <"$work"/1/pids/*.controllers && kill "$controllers" || fail "restart the controllers"
kubectl delete pod forced --force --timeout 60s 2>&1 || fail "delete with --force"
kubectl delete deployment web --cascade=foreground --timeout 90s || fail "delete the Deployment"
kubectl delete pod/graceful job/job service/web pvc/data namespace/doomed --timeout 90s || fail "delete"
until_true 60 "their pods are gone" is_gone pods -A -l 'test,test!=bystander'
until_true 60 "the claim's volume is gone" is_gone persistentvolumes
refuses_writes >/dev/null || fail "the store was not short of space throughout"
rm "$work/1/ballast"
until_true 30 "writes are accepted" writes

step "a pod fills the disk"
# For the later steps: a node under pressure admits no pod.
for writer in restart reboot used-up; do
    pod "$writer" '' 'until [ -e /tmp/go ]; do sleep 1; done; while :; do cat /dev/zero >>/tmp/fill; sleep 0.1; done'
done | kubectl create -f - >/dev/null || fail "create the later writers"
kubectl wait --for condition=Ready pod/{restart,reboot,used-up} --timeout 90s >/dev/null || fail "the later writers"
pod writer '' 'cat /dev/zero >/tmp/fill; sleep 9999' | kubectl create -f - >/dev/null || fail "create the writer"
until_output 120 "it is evicted" Evicted kubectl get pod writer -o 'jsonpath={.status.reason}'
until_true 60 "its space returns" has_space
until_true 60 "writes are accepted" writes
expect "the bystander" '1/1 +Running +0 ' "$(kubectl get pod bystander)"
until_true 30 "its container runs" kubectl exec bystander -- true
kubectl delete pod writer --timeout 60s || fail "delete the writer"

step "the API server and the store restart with no byte free"
read -r agent _ <"$work"/1/pids/*.nodeagent && kill -STOP "$agent" || fail "pause the agent" # it would evict the pods
for process in apiserver raftstore; do
    fallocate -l "$(($(free_mb) - 2))M" "$work/1/ballast-$process" 2>/dev/null # the second time, little is left
    cat /dev/zero >>"$work/1/ballast-$process" 2>/dev/null
    read -r pid _ <"$work/1/pids/master.$process" && kill -9 "$pid" || fail "kill the $process"
    until_true 60 "the $process starts" grep -v "^$pid " "$work/1/pids/master.$process"
done
rm "$work/1"/ballast-*
kill -CONT "$agent"
until_true 90 "writes are accepted" writes

has_spare() { (($(stat -c %s "$work"/1/data/master/store/log-* | tail -1) == 64 << 20)); }
is_full() { (($(free_mb) <= 1)); }
pids_of() { for process; do cut -d ' ' -f 1 "$work"/1/pids/*."$process"; done; }
fill_unnoticed() { # pod
    until_true 60 "the store has its next segment" has_spare
    until_true 120 "the writer starts" kubectl exec "$1" -- sh -c ': >/tmp/go'
    kill -STOP "$(pids_of nodeagent)"
    until_true 90 "the disk is full" is_full
}
recovers() { # pod
    until_output 120 "it is evicted" Evicted kubectl get pod "$1" -o 'jsonpath={.status.reason}'
    until_true 60 "its space returns" has_space
    until_true 60 "writes are accepted" writes
    until_true 120 "the bystander runs" kubectl exec bystander -- true
}

step "the store, the API server and the agent restart while a pod takes every free byte"
fill_unnoticed restart
for _ in 1 2 3; do
    pid=$(pids_of raftstore) && kill -9 "$pid" || fail "kill the store"
    until_true 60 "the store starts" grep -v "^$pid " "$work/1/pids/master.raftstore"
    until_true 60 "it commits a write" kubectl -n kube-node-lease annotate --overwrite lease single "killed=$pid"
done
pids_of raftstore apiserver nodeagent | xargs kill -9
recovers restart

step "all processes end and start with no byte free"
fill_unnoticed reboot
for member in balance master node; do host 1 kill "$member" >/dev/null || fail "kill $member"; done
# keelson kill sets the pid files aside, and a reboot leaves them stale. The store and the agent get the second case.
for file in "$work"/1/pids/.*.{raftstore,nodeagent}; do mv "$file" "${file/pids\/./pids/}" || fail "no $file"; done
cat /dev/zero >"$work/1/crumbs" 2>/dev/null # the blocks that this has freed
for member in master balance node; do host 1 start "$member" || fail "start $member"; done
recovers reboot

# Removes the zeros behind the log's last batch, as if hours of writes on a full disk had used them.
use_up_log() {
    local file last at bytes
    for file in "$work"/1/data/master/store/log-*; do
        if grep -qa KSEGG123 "$file"; then last=$file; else rm "$file"; fi
    done
    at=$(grep -abo KBAT "$last" | awk -F: '$1 % 4096 == 0 { at = $1 } END { print at + 0 }')
    bytes=$(od -An -tu4 --endian=big -j $((at + 28)) -N4 "$last")
    truncate -s $((at == 0 ? 4096 : (at + 48 + bytes + 4095) / 4096 * 4096)) "$last"
}

step "the same, with the store's log used up"
fill_unnoticed used-up
for member in balance master node; do host 1 kill "$member" >/dev/null || fail "kill $member"; done
use_up_log
cat /dev/zero >"$work/1/log-space" 2>/dev/null
for member in master balance; do host 1 start "$member" || fail "start $member"; done
until_true 60 "the API serves reads" kubectl get pod bystander
until_true 30 "deletions are refused" is_refused delete configmap moving
host 1 start node || fail "start the node"
recovers used-up
