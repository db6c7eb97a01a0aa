# What a backup program such as Velero's node agent needs of /var/lib/kubelet/pods. Sourced after lib.sh.
uid_of() { kubectl get pod "$1" -o 'jsonpath={.metadata.uid}'; }
await_pod() { kubectl wait --for condition=Ready "pod/$1" --timeout "$((60 * patience))s" >/dev/null || fail "$1 does not run: $(kubectl describe pod "$1")"; }

backup_agent() { # node: the pod `backup`, which has that directory at /pods
    kubectl create -f - >/dev/null <<<"---
{apiVersion: v1, kind: Pod, metadata: {name: backup}, spec: {nodeName: $1, terminationGracePeriodSeconds: 0,
    volumes: [{name: pods, hostPath: {path: /var/lib/kubelet/pods}}],
    containers: [{name: main, image: 'keelson/demo:1', volumeMounts: [{name: pods, mountPath: /pods, mountPropagation: HostToContainer}]}]}}" || fail "create backup"
    await_pod backup
}

# Each volume has a file with the volume's name. The container restarts when it finds /stop.
pod_with_volumes() { # name, node
    local volume mounts=""
    mkdir -p "$work/volumes/$1"
    for volume in disk memory config secret projected downward local; do mounts+="{name: $volume, mountPath: /v/$volume}, "; done
    kubectl create -f - >/dev/null <<YAML || fail "create $1"
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: $1}, data: {file: config, other: projected}}
---
{apiVersion: v1, kind: Secret, metadata: {name: $1}, stringData: {file: secret}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: pv-$1}, spec: {capacity: {storage: 1Mi}, accessModes: [ReadWriteOnce], local: {path: $work/volumes/$1},
    nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: $1},
    spec: {accessModes: [ReadWriteOnce], storageClassName: "", volumeName: pv-$1, resources: {requests: {storage: 1Mi}}}}
YAML
    kubectl wait --for 'jsonpath={.status.phase}=Bound' "pvc/$1" >/dev/null && kubectl create -f - >/dev/null <<YAML || fail "create $1"
apiVersion: v1
kind: Pod
metadata: {name: $1, labels: {file: downward}}
spec:
  nodeName: $2
  terminationGracePeriodSeconds: 1
  volumes:
  - {name: disk, emptyDir: {}}
  - {name: memory, emptyDir: {medium: Memory}}
  - {name: config, configMap: {name: $1}}
  - {name: secret, secret: {secretName: $1}}
  - {name: projected, projected: {sources: [{configMap: {name: $1, items: [{key: other, path: file}]}}]}}
  - {name: downward, downwardAPI: {items: [{path: file, fieldRef: {fieldPath: "metadata.labels['file']"}}]}}
  - {name: local, persistentVolumeClaim: {claimName: $1}}
  containers:
  - {name: main, image: "keelson/demo:1", command: [sh, -c, "until [ -e /stop ]; do sleep 0.2; done"], volumeMounts: [$mounts]}
YAML
    await_pod "$1"
    kubectl exec "$1" -- sh -c 'for v in disk memory local; do echo $v >/v/$v/file; done; echo message >/dev/termination-log' || fail "writing in $1"
}
has_data() { [ "$(kubectl exec "$1" -- sh -c 'for v in /v/*; do echo $(cat $v/file); done' | xargs)" = "config disk downward local memory projected secret" ]; }

has_kubelet_directory() { # pod
    local directory
    directory=/pods/$(uid_of "$1")
    seen() { kubectl exec backup -- sh -c "cd $directory/volumes && for v in */*; do [ -L \$v ] || [ ! -e \$v/file ] || echo \${v#kubernetes.io}=\$(cat \$v/file); done" | xargs; }
    until_output 20 "the volumes of $1 are in its directory" "^~configmap/config=config ~downward-api/downward=downward ~empty-dir/disk=disk ~empty-dir/memory=memory \
~local-volume/pv-$1=local ~projected/projected=projected ~secret/secret=secret$" seen
    expect "its other files" "^# Kubernetes-managed hosts file. message$" "$(kubectl exec backup -- sh -c "head -qn 1 $directory/etc-hosts $directory/containers/main/*" | uniq | xargs)"
    kubectl exec backup -- sh -c "for v in $directory/volumes/*~empty-dir/* $directory/volumes/*~local-volume/*; do echo $$ >\$v/restored; done" || fail "restoring"
    expect "what a backup program restores" "^$$ $$ $$$" "$(kubectl exec "$1" -- cat /v/{disk,memory,local}/restored | xargs)"
}

has_left_no_mount() { # UID of a deleted pod, its name
    local mounts
    mounts=$(cat /proc/[0-9]*/mountinfo 2>/dev/null | grep -F "$1" | sort -u | head -n 5)
    [ -z "$mounts" ] || fail "mounts of $2 are left: $mounts"
    expect "its local volume" "^local$" "$(cat "$work/volumes/$2/file")"
}

# Kills the pause process of a pod with one container, and waits until that container is ready in the next sandbox.
replace_sandbox() { # pod
    local uid pid restarts status='jsonpath={.status.containerStatuses[0].restartCount}'
    uid=$(uid_of "$1") && restarts=$(kubectl get pod "$1" -o "$status") || fail "$1 is missing"
    for pid in $(pgrep -x pause); do
        ! grep -qsF "pod$uid" "/proc/$pid/cgroup" || kill -9 "$pid"
    done
    until_output 60 "$1 has a new sandbox" "^$((restarts + 1)) true$" \
        kubectl get pod "$1" -o "$status {.status.containerStatuses[0].ready}"
}

memory_outlives_sandbox() {
    local uid cgroup
    step "an emptyDir in memory outlives its sandbox, and still counts for its pod"
    kubectl create -f - >/dev/null <<YAML || fail "create"
---
{apiVersion: v1, kind: Pod, metadata: {name: mindful}, spec: {nodeName: node-1, terminationGracePeriodSeconds: 0,
  volumes: [{name: v, emptyDir: {medium: Memory, sizeLimit: 20Mi}}],
  containers: [{name: main, image: 'keelson/demo:1', command: [sh, -c, 'trap exit TERM; sleep 1000 & wait'],
    volumeMounts: [{name: v, mountPath: /v}, {name: v, mountPath: /part, subPath: part}]}]}}
YAML
    await_pod mindful
    uid=$(uid_of mindful)
    kubectl exec mindful -- sh -c 'echo kept >/part/f && head -c 16000000 /dev/zero >/v/large' || fail "writing"

    replace_sandbox mindful
    expect "its files and its size" '^kept kept .* 20480 ' \
        "$(kubectl exec mindful -- sh -c 'cat /part/f /v/part/f; df -k /v' | xargs)"
    cgroup=$(find /sys/fs/cgroup -name "pod$uid" -prune -exec find {} -maxdepth 1 -name memory.stat \; 2>/dev/null)
    expect "the pod's cgroup" '^(total_)?shmem [0-9]{8}$' "$(cat "$cgroup")"

    kubectl delete pod mindful --timeout "$((60 * patience))s" >/dev/null || fail "delete"
    is_released() { ! grep -qsF "$uid" /proc/[0-9]*/mountinfo && [ ! -e "$cgroup" ]; }
    until_true 30 "its mounts and its cgroup are gone" is_released
}
