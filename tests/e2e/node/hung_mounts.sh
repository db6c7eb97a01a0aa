#!/usr/bin/env bash
# Each type of volume on a file server that hangs, and then dies: only its pods wait, and no component itself touches
# it. tests/support/file_server.py is the server, and a stand-in for mount.nfs binds it. Needs root.
# STEPS=unmount, neighbour, replaced, hung or dead runs one part.
own_mounts=1
. tests/e2e/lib/lib.sh
[ -c /dev/fuse ] || { echo "skipped: this kernel has no FUSE" && exit 77; }
nas=$work/nas disk='' components=''
release() {
    local status=$?
    end_helpers
    umount -lc "$nas"
    [ -z "$disk" ] || losetup --detach "$disk"
    return $status
}
trap 'release; cleanup' EXIT

mkdir "$nas" "$work/signs" "$work/healthy" || fail "mkdir"
python3 tests/support/file_server.py "$nas" &
server=$!
helpers+=("$server")
until_true 20 "the file server" test -b "$nas/block"
mkdir "$nas"/{host,sub,local,volumes,nfs,csi} || fail "mkdir"
install -D /dev/stdin "$work/path/mount.nfs" <<END
#!/bin/sh
[ "\$1" != silent:/ ] || { touch "$work/mounting" && exec sleep 600; }
exec mount --bind "$nas/nfs" "\$2"
END
PATH=$work/path:$PATH
. tests/e2e/lib/csi.bash

root=$CLUSTER_DIR/data/node-1
read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
on_node() { nsenter -t "$agent" -m "$@"; }
rmdir "$root/volumes" && ln -s "$nas/volumes" "$root/volumes" || fail "move the local-path volumes"
on_node mount --mkdir --bind "$nas/csi" /var/lib/kubelet/plugins/nas || fail "give the driver the server"
for name in csi csi2 csi3; do ln -s /var/lib/kubelet/plugins/nas "$work/data/handle-$name"; done
echo 14 >"$work/data/NodeGetVolumeStats" # the driver has only one thread

claim() { # name, further members of its spec
    echo "---"
    echo "apiVersion: v1"
    echo "kind: PersistentVolumeClaim"
    echo "metadata: {name: $1}"
    echo "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, ${2:-}}"
}

local_volume() { # name, path, mode
    claim "$1" "storageClassName: by-hand, volumeName: $1, volumeMode: $3"
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $1}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: by-hand
  volumeMode: $3
  local: {path: $2}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}
END
}

manifest() { # group, type; the container exits if $work/signs has the pod's name
    local source="persistentVolumeClaim: {claimName: $2}" mount="{name: data, mountPath: /data}" device='' init=''
    case $2 in
    host) source="hostPath: {path: $nas/host, type: Directory}" ;;
    sub) source="hostPath: {path: $nas/sub}" mount="{name: data, mountPath: /data, subPath: part}" ;;
    nested) source="hostPath: {path: $nas/host}" mount+=", {name: signs, mountPath: /data/stuck}" ;;
    nfs | silent) source="nfs: {server: $2, path: /}" ;;
    block) mount='' device="{name: data, devicePath: /dev/data}" ;;
    empty) source="emptyDir: {sizeLimit: 1Mi}" ;;
    link)
        init="cd /data && ln -s $nas/none hosts && touch hostname resolv.conf" # containerd always mounts these
        init="{name: link, image: 'keelson/demo:1', command: [sh, -c, '$init'], volumeMounts: [$mount]}"
        source="emptyDir: {}" mount="{name: data, mountPath: /etc, readOnly: true}"
        ;;
    esac
    cat <<END
---
apiVersion: v1
kind: Pod
metadata: {name: $1-$2, labels: {group: $1}}
spec:
  terminationGracePeriodSeconds: 1
  hostNetwork: true
  volumes:
  - {name: data, $source}
  - {name: signs, hostPath: {path: $work/signs}}
  - {name: spare, emptyDir: {sizeLimit: 1Mi}}
  initContainers: [$init]
  containers:
  - name: main
    image: keelson/demo:1
    command: [sh, -c, "until test -e /signs/$1-$2; do sleep 2; done"]
    volumeMounts: [{name: signs, mountPath: /signs}, $mount]
    volumeDevices: [$device]
END
}

create() { # group, types…
    local type
    for type in "${@:2}"; do manifest "$1" "$type"; done | kubectl create -f - >/dev/null || fail "create $*"
}
remove() { kubectl delete pod "$@" --timeout "$((90 * patience))s" >/dev/null || fail "$* stays Terminating"; }
is_unstaged() { ! compgen -G "$root/kubelet/plugins/kubernetes.io/csi/*/*"; }
note_components() { components+=$(cut -d' ' -f1 "$CLUSTER_DIR"/pids/* | tr '\n' '|'); }
renewal() { kubectl get lease -n kube-node-lease node-1 -o 'jsonpath={.spec.renewTime}'; }
is_renewed() { [[ $(renewal) > $1 ]]; }
# A guard's child has its arguments, but does not lead the process group.
blocked() { ps -eww -o pid,pgid,args | awk -v path="$1" '$1 != $2 && $4 == "guard" && $6 == path { print $1 }'; }
is_checking() { pgrep -f " inspect 0 $1 " >/dev/null; } # path

all_told() { # message, pods…
    local events pod
    events=$(kubectl get events --no-headers)
    for pod in "${@:2}"; do
        grep -qE "Warning .* pod/$pod .*$1" <<<"$events" || { echo "no such Event for $pod" && return 1; }
    done
}

bystander() { # name
    create "$1" healthy
    until_true 60 "a bystander starts" running "group=$1" 1
    until_output 60 "it has statistics" '"name": ?"healthy"' kubectl get --raw /api/v1/nodes/node-1/proxy/stats/summary
    remove "$1-healthy"
}

unmount() {
    step "a driver's unmount ends its file system while mount.nfs and the runtime wait for other pods' volumes"
    truncate -s 16M "$work/disk" && mkfs.ext4 -q "$work/disk" && disk=$(losetup --find --show "$work/disk") ||
        fail "a disk"
    ln -s "$disk" "$work/data/handle-disk"
    volume disk
    pod writer "persistentVolumeClaim: {claimName: disk}" "sleep 1000"
    until_true 60 "the writer runs" phase_is pod/writer Running
    printf stuck >"$nas.hang"
    create waiting silent nested
    until_true 60 "the other pods wait" test -e "$work/mounting" -a -e "$nas.held"

    kubectl exec writer -- sh -c 'echo unsynced >/data/file' || fail "write"
    remove writer
    until_true 30 "the driver finds the disk unused" is_unstaged
    expect "the disk" '^unsynced$' "$(debugfs -R 'cat file' "$work/disk" 2>&1)"
    expect "attempts to unstage" '^1$' "$(grep -c '^NodeUnstageVolume handle-disk' "$work/data/calls")"
    rm "$nas.hang"
    remove -l group=waiting
}

neighbour() {
    step "one local-path volume hangs, and another does not"
    create early path
    until_true 60 "the first is created" running group=early 1
    kubectl get pvc path -o 'jsonpath={.spec.volumeName}' >"$work/name" && mv "$work/name" "$nas.hang" || fail "hang"
    create stuck path
    until_true 60 "its check waits" is_checking "$root/volumes/$(cat "$nas.hang")"

    create free doomed
    until_true 60 "a pod with the other starts" running group=free 1
    rm "$nas.hang"
    remove -l group
}

replaced() {
    local uid target
    step "a pod is evicted while a container's restart waits for its CSI volume"
    volume csi3
    create evicted csi3
    until_true 60 "it runs" running group=evicted 1
    uid=$(kubectl get pod evicted-csi3 -o 'jsonpath={.metadata.uid}')
    target=/var/lib/kubelet/pods/$uid/volumes/kubernetes.io~csi/csi3/mount
    touch "$nas.hang" "$work/signs/evicted-csi3"
    until_true 60 "its check waits" is_checking "$target"
    head -c 2M /dev/zero | install -D /dev/stdin "$root/run/$uid/volumes/spare/file" || fail "fill its emptyDir"
    until_output 90 "it ends before the check's timeout" '^Evicted$' \
        kubectl get pod evicted-csi3 -o 'jsonpath={.status.reason}'

    step "that volume is detached by force, and mounted from a server that works"
    rm "$work/data/handle-csi3"
    on_node umount -lc "$target" || fail "detach"
    remove evicted-csi3
    until_true 60 "it is unstaged" is_unstaged
    create successor csi3
    until_true 60 "the next pod runs" running group=successor 1
    is_checking "$target" || fail "the old check is no longer blocked"
    rm "$nas.hang"
    remove successor-csi3
}

hung() {
    local uid before renewed doomed
    step "the server hangs"
    create old host sub local block path doomed nfs csi empty
    create busy csi2 # its blocked restart keeps the driver from unmounting
    until_true 90 "pods of each type run" running group 10
    uid=$(kubectl get pod old-empty -o 'jsonpath={.metadata.uid}')
    on_node mount --mkdir --bind "$nas" "$root/run/$uid/volumes/data/inner" || fail "mount in the emptyDir"
    doomed=$(kubectl get pvc doomed -o 'jsonpath={.spec.volumeName}')

    touch "$nas.hang" "$work"/signs/{busy-csi2,old-nfs}
    renewed=$(renewal)
    kubectl label pods -l group=old refresh=now >/dev/null || fail "label"
    kubectl delete pod/old-doomed pvc/doomed --wait=false &>/dev/null || fail "delete"
    create new host sub local block path nfs link
    bystander first
    until_true 90 "pods that start or restart have Events" \
        all_told "does not respond" new-{host,sub,local,block,path,nfs,link} busy-csi2 old-nfs
    until_true 30 "the node renews its Lease" is_renewed "$renewed"

    step "the agent stops and starts meanwhile, and blocked processes do not accumulate"
    before=$(blocked "$nas/host")
    expect "the blocked process" '^[0-9]+$' "$(xargs <<<"$before")"
    kill "$agent"
    until_true 60 "it exits" test ! -e "/proc/$agent/exe"
    keelson start node-1 >/dev/null || fail "start node-1"
    read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
    note_components
    create more host sub
    bystander second
    expect "the blocked process" "^$before$" "$(blocked "$nas/host" | xargs)"

    step "running and waiting pods can be deleted"
    remove -l 'group in (old, more)'
    until_true 60 "the CSI volume is unstaged" called "NodeUnstageVolume handle-csi "

    step "the server returns"
    rm "$nas.hang"
    until_true 90 "the pods that waited run" running group=new 7
    until_true 60 "the deleted volume is reclaimed" is_gone pv "$doomed"
}

dead() {
    step "the server dies"
    create last csi
    until_true 60 "a CSI volume is staged" running group=last 1
    kill "$server"
    wait "$server"
    create late host sub local block path nfs
    bystander third

    echo 14 >"$work/data/NodeUnstageVolume"
    remove last-csi
    : >"$work/data/calls"
    create next csi
    until_true 60 "the driver may repair the staged mount" called "NodeStageVolume handle-csi "
    rm "$work/data/NodeUnstageVolume"

    until_true 60 "new pods have Events" \
        all_told "(cannot be read|not connected|mount: )" late-{host,sub,local,block,path,nfs}
    remove -l group
    until_true 90 "the CSI volume is unstaged" is_unstaged
}

{
    local_volume local "$nas/local" Filesystem
    local_volume block "$nas/block" Block
    local_volume healthy "$work/healthy" Filesystem
    claim path
    claim doomed
} | kubectl create -f - >/dev/null || fail "create the volumes"
volume csi
volume csi2
note_components
for part in ${STEPS:-unmount neighbour replaced hung dead}; do "$part"; done

refuse_output "the Node's Events" NodeNotReady kubectl get events -A
expect "the Node" " Ready " "$(kubectl get node node-1)"
refuse "requests that a component sent itself" . "$(grep -E "^(${components%|}) " "$nas.callers" | uniq -c)"
echo "hung_mounts: all of it holds"
