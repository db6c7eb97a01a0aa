#!/usr/bin/env bash
# Rules of the kubelet's volume manager and volume plugins, with real mounts. STEPS names the parts to run.
# E2E_AGENT=kubelet confirms the expected values of those in `common`. Needs root.
# shellcheck disable=SC2016 # scripts for containers
common="separate_volumes block_paths shared_growth deleted_claim groups sub_paths changed_label damaged_disk read_only"
common+=" options host_path_options foreign_mount memory_outlives_sandbox propagation"
common+=" sub_path_options read_only_disk read_only_mount foreign_mount_of_pool"
own="host_mounts_stay covered_sub_path one_share_twice slow_repair slow_staging false_unpublish in_use shutdown"
own+=" remount driver_down"
. tests/e2e/lib/devices.bash
. tests/e2e/lib/storage.bash
. tests/e2e/lib/kubelet_pods.bash
install -D /dev/stdin "$work/path/fsck" <<END
#!/bin/sh
while [ -e "\$2.slow" ]; do touch "\$2.begun" && sleep 0.2; done
exec $(command -v fsck) "\$@"
END
PATH=$work/path:$PATH
# The node inherits these mounts.
mkdir -p /run/disks/backup && mount --bind -o ro /run/disks/backup /run/disks/backup || fail "mount"
for name in inert:noexec,nosuid,nodev both:ro,noexec,nosuid,nodev late:rw closed:noexec closed/open:rw guarded:rw; do
    mount --mkdir -t tmpfs -o "${name#*:}" disk "/run/disks/${name%:*}" || fail "mount $name"
done
mount -o remount,bind,ro,noexec /run/disks/closed && ln -s backup /run/disks/link || fail "remount"
mount -o remount,bind,ro,nosuid /run/disks/guarded || fail "remount"
. tests/e2e/lib/csi.bash
! on_kubelet || own=

idle='trap exit TERM; sleep 1000 & wait'
fails() { echo "$2" >"$work/data/$1"; } # METHOD.HANDLE, gRPC code
works() { rm "$work/data/$1"; }
count() { grep -c "^$1 $2 " "$work/data/calls"; }
is_retried() { [ "$(count "$@")" -ge 3 ]; }
story() { sed -nE "s/^Node([A-Za-z]+)Volume $1 .*/\1/p" "$work/data/calls" | uniq | xargs; }
runs() { until_true 40 "$1 runs" phase_is "pod/$1" Running; }
local_claim() { mkdir "$work/$1" && claim "$1" "local: {path: $work/$1}${2:+, $2}"; }

separate_volumes() {
    step "each volume of a pod is mounted once, and unmounted on its own"
    fails NodePublishVolume.b 14
    must create -f <(access=ReadWriteOncePod csi_claim a && csi_claim b && user both "$idle" a b)
    until_true 60 "the second is retried" is_retried NodePublishVolume b
    works NodePublishVolume.b
    runs both
    expect "publications of the first" '^1$' "$(count NodePublishVolume a)"

    fails NodeUnpublishVolume.a 14
    must delete pod both --wait=false
    until_output 40 "the second is released" 'Unstage$' story b

    step "a ReadWriteOncePod volume is taken until it is unpublished"
    must create -f <(user heir "$idle" a)
    until_true 40 "the next pod waits" told "FailedMount +pod/heir .*ReadWriteOncePod"
    works NodeUnpublishVolume.a
    runs heir
    remove heir
}

block_paths() {
    local uid devices=/var/lib/kubelet/plugins/kubernetes.io/csi/volumeDevices
    step "a block volume has its own paths, also for a later agent"
    disk_make "$work/data/block"
    must create -f <(mode=Block csi_claim block && user raw "$idle" block)
    runs raw
    uid=$(kubectl get pod raw -o 'jsonpath={.metadata.uid}')
    must exec raw -- test -b /block
    on_kubelet || kill_agent
    remove raw

    until_output 40 "it is released" 'Unstage$' story block
    expect "the paths" "^$devices/publish/block/$uid $devices/staging/block$" \
        "$(sed -nE 's/^Node[A-Za-z]+Volume block //p' "$work/data/calls" | jq -r .path | sort -u | xargs)"
    until_output 20 "nothing is left" '^$' find "$CLUSTER_DIR" -path '*/csi/volumeDevices/*/block'
}

shared_growth() {
    step "every node expands a ReadWriteMany volume"
    must create -f <(csi_claim shared && user sharer "$idle" shared)
    runs sharer
    must patch pvc shared --subresource status \
        -p '{"status": {"capacity": {"storage": "2Gi"}, "allocatedResources": {"storage": "2Gi"}}}'
    must patch pv shared -p '{"spec": {"capacity": {"storage": "2Gi"}}}'
    must label pod sharer refresh=now
    until_output 50 "the call" 'Expand$' story shared
    remove sharer
}

deleted_claim() {
    step "a pod starts while a finalizer keeps its deleted claim"
    must create -f <(local_claim going && user keeper "$idle" going)
    runs keeper
    must delete pvc going --wait=false
    must create -f <(user later "$idle" going)
    runs later
    remove keeper later
}

groups() {
    local mounts='{name: e, mountPath: /e},'
    step "a PersistentVolume adds its group, and fsGroup changes an emptyDir only once"
    must create -f <(
        annotations='pv.beta.kubernetes.io/gid: "4321"' local_claim grouped
        volumes='{name: e, emptyDir: {}},' spec="securityContext: {fsGroup: 44}, initContainers: [{name: init,
          image: 'keelson/demo:1', command: [sh, -c, 'chgrp 7 /e; chmod 00700 /e'], volumeMounts: [$mounts]}]," \
            user member "$idle" grouped
    )
    runs member
    expect "the groups, and the directory" ' 4321\b.* 7:700$' \
        "$(kubectl exec member -c main -- sh -c 'id -G; stat -c %g:%a /e' | xargs)"
    remove member
}

read_only() {
    step "the node enforces readOnly of an inline CSI volume, whose remount by the driver does not propagate"
    must create -f <(
        volumes="{name: own, csi: {driver: $driver, readOnly: true}}," mounts='{name: own, mountPath: /own},' \
            user reader "$idle"
    )
    runs reader
    expect "a write" 'Read-only file system' "$(kubectl exec reader -- touch /own/file 2>&1)"
    remove reader
}

options() {
    local agent
    step "a local directory gets its mount options"
    must create -f <(
        local_claim inert 'mountOptions: [noexec, nosuid]'
        annotations='volume.beta.kubernetes.io/mount-options: ro' local_claim fixed
        user limited "$idle" inert fixed
    )
    runs limited
    out=$(kubectl exec limited -- cat /proc/mounts)
    # The tests' kubelet has its own mount namespace, from which the flags of a remount do not propagate.
    ! on_kubelet || { read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent" && out=$(<"/proc/$agent/mounts"); }
    expect "mountOptions" '/inert [^ ]+ rw,nosuid.*,noexec' "$out"
    expect "the older annotation" '/fixed [^ ]+ ro,' "$out"
    remove limited
}

host_path_options() {
    step "a hostPath PersistentVolume gets its mount options, which a kubelet refuses"
    mkdir "$work/plain" || fail "mkdir"
    must create -f <(claim plain "hostPath: {path: $work/plain}, mountOptions: [ro]" && user bound "$idle" plain)
    if on_kubelet; then
        until_true 40 "the Event" told "FailedMount +pod/bound .*mount options are not supported"
    else
        runs bound
        expect "its mount" '/plain [^ ]+ ro,' "$(kubectl exec bound -- cat /proc/mounts)"
    fi
    remove bound
}

sub_paths() {
    step "a subPath may pass an absolute link within its volume, and may be mounted inside a ConfigMap"
    mkdir -p "$work/tree/real" && ln -s "$work/tree/real" "$work/tree/link" || fail "mkdir"
    must create configmap outer --from-literal key=value
    must create -f <(
        volumes="{name: h, hostPath: {path: $work/tree}}, {name: c, configMap: {name: outer, items: []}}," \
            mounts='{name: c, mountPath: /c}, {name: h, mountPath: /c/inner, subPath: link/new},' \
            user linked "cp /c/key /c/inner; $idle"
    )
    until_output 30 "the pod writes there" '^value$' cat "$work/tree/real/new/key"
    remove linked
}

sub_path_options() {
    local disks=/run/disks name parts=''
    step "a subPath has the options of the mount that holds it"
    mount -o remount,bind,ro,noexec "$disks/late" || fail "remount"
    for name in backup link inert both late; do parts+="{name: d, mountPath: /$name, subPath: $name},"; done
    must create -f <(
        volumes="{name: d, hostPath: {path: $disks}}, {name: c, hostPath: {path: $disks/closed}}," \
            mounts="$parts {name: c, mountPath: /open, subPath: open},
                {name: c, mountPath: /sealed, subPath: open, readOnly: true}," user parted "$idle"
    )
    runs parted
    out=$(kubectl exec parted -- cat /proc/mounts)
    for name in backup:ro link:ro inert:rw,nosuid,nodev,noexec both:ro,nosuid,nodev,noexec open:rw sealed:ro; do
        expect "${name%:*}" " /${name%:*} tmpfs ${name#*:},relatime" "$out"
    done
    # The tests' containerd has its own mount namespace, which the remount does not reach.
    on_kubelet || on_containerd || expect "a remount since the node's start" ' /late tmpfs ro,noexec,' "$out"
    remove parted
}

read_only_disk() {
    step "a volume on a read-only file system keeps the restrictions of the host's mount"
    must create -f <(
        claim archive "local: {path: /run/disks/both}, mountOptions: [ro]"
        volumes='{name: h, hostPath: {path: /run/disks/both}},' mounts='{name: h, mountPath: /h},' \
            user visitor "$idle" archive
    )
    runs visitor
    out=$(kubectl exec visitor -- cat /proc/mounts)
    expect "a hostPath" ' /h tmpfs ro,nosuid,nodev,noexec,' "$out"
    expect "a PersistentVolume with ro" ' /archive tmpfs ro,nosuid,nodev,noexec,' "$out"
    remove visitor
}

# A kubelet passes this with runc 1.1, but not with runc 1.4.
read_only_mount() {
    local id path
    step "a read-only mount of a writable file system stays read-only, also with restrictions"
    must create -f <(
        volumes='{name: d, hostPath: {path: /run/disks}}, {name: g, hostPath: {path: /run/disks/guarded}},' \
            mounts='{name: d, mountPath: /g/part, subPath: guarded}, {name: g, mountPath: /g/whole},' \
            user guest "$idle"
    )
    runs guest
    for path in /g/part /g/whole; do
        expect "a write to $path" 'Read-only file system' "$(kubectl exec guest -- touch "$path/file" 2>&1)"
    done

    if on_containerd; then
        id=$(get pod/guest '.status.containerStatuses[0].containerID')
        expect "what any version of runc gets" '^ro ro$' "$(containerd_ask node-1 containers info "${id#*//}" |
            jq -r '.Spec.mounts[] | select(.destination | startswith("/g/")).options[]' | grep -x 'r[ow]' | xargs)"
    fi
    remove guest
}

propagation() {
    local name shared='' followed='' privileged='securityContext: {privileged: true}' image="image: 'keelson/demo:1'"
    step "Bidirectional works for every kind of volume, and what it mounts ends with the pod"
    for name in empty memory bare remote; do
        shared+="{name: $name, mountPath: /$name, mountPropagation: Bidirectional},"
        followed+="{name: $name, mountPath: /$name, mountPropagation: HostToContainer},"
    done
    local script='for v in /empty /memory /bare /remote; do echo $0 >$v/$0.file; mkdir $v/$0;
      mount -t tmpfs none $v/$0 && echo $0 >$v/$0/file || exit; done; '
    disk_make "$work/bare"
    must create -f <(
        claim bare "local: {path: $work/bare}" && csi_claim remote
        echo "---
{apiVersion: v1, kind: Pod, metadata: {name: sharing}, spec: {nodeName: node-1, volumes: [{name: empty, emptyDir: {}},
    {name: memory, emptyDir: {medium: Memory}}, {name: bare, persistentVolumeClaim: {claimName: bare}},
    {name: remote, persistentVolumeClaim: {claimName: remote}}],
  initContainers: [{name: init, $image, $privileged, command: [sh, -c, '$script', early], volumeMounts: [$shared]}],
  containers: [{name: follower, $image, command: [sh, -c, '$idle'],
      volumeMounts: [$followed {name: empty, mountPath: /private, readOnly: true}]},
    {name: mounter, $image, $privileged, command: [sh, -c, '$script $idle', late], volumeMounts: [$shared]}]}}"
    )
    runs sharing
    until_output 20 "the mounts of both containers" '^(early late ?){4}$' kubectl exec sharing -c follower -- \
        sh -c 'for v in /empty /memory /bare /remote; do cat $v/early/file $v/late/file; done | xargs'
    expect "a mount without propagation has only the earlier one, which is writable" '^/private/early/file$' \
        "$(kubectl exec sharing -c follower -- sh -c 'touch /private/early/file && ls /private/*/file')"

    # A kubelet waits until the containers' mounts are gone.
    ! on_kubelet || must exec sharing -c mounter -- sh -c 'for v in /empty /memory /bare /remote; do umount $v/*/; done'
    remove sharing
    until_output 40 "the driver's volume is released" 'Unstage$' story remote
    until_output 20 "the disk has the file" '^late$' debugfs -R 'cat late.file' "$work/bare.img"
}

host_mounts_stay() {
    step "a pod's end leaves the mounts of the host and of other pods"
    local agent in_node=(env) host=$work/host both='mountPropagation: Bidirectional' name
    read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
    ! on_containerd || in_node=(nsenter -t "$agent" -m)
    on_host() { "${in_node[@]}" sh -ec "$1" || fail "on the host: $1"; }
    disk() { on_host "mkdir -p $host/$1; mount -t tmpfs disk $host/$1; echo data >$host/$1/file"; }
    path() { echo "{name: $1, hostPath: {path: $2}}"; }
    privileged() { # name, volumes, mounts, a first command
        echo "---
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {nodeName: node-1, volumes: [$2],
  containers: [{name: main, image: 'keelson/demo:1', command: [sh, -c, '${4:-true} && echo ready && $idle'],
    securityContext: {privileged: true}, volumeMounts: [$3]}]}}"
    }
    on_host "mkdir $host; mount -t tmpfs host $host; mount --make-private $host; mount --make-shared $host
        mkdir -p $host/own $host/late/x; touch $host/late/file"
    for name in inside/disk covered/disk nested/sub/disk; do disk "$name"; done

    local inside="{name: e, mountPath: /a, $both}, {name: h, mountPath: /a/host}"
    must create -f <(
        privileged inside "{name: e, emptyDir: {}}, $(path h "$host/inside")" "$inside"
        privileged covered "{name: e, emptyDir: {}}, $(path h "$host/covered")" "$inside" 'mount -t tmpfs t /a'
        privileged nested "$(path a "$host/nested"), $(path b "$host/nested/sub")" \
            "{name: a, mountPath: /a, $both}, {name: b, mountPath: /a/sub, $both}"
        privileged own "$(path a "$host/own")" "{name: a, mountPath: /a, $both}" \
            'mount -t tmpfs t /a && echo data >/a/file'
        privileged late "$(path a "$host/late")" \
            '{name: a, mountPath: /a, subPath: x}, {name: a, mountPath: /f, subPath: file}'
        privileged kubelet "$(path a /var/lib/kubelet), $(path b /var/lib/kubelet/pods), $(path c "$CLUSTER_DIR")" \
            "{name: a, mountPath: /k, $both}, {name: b, mountPath: /k/pods, $both},
            {name: c, mountPath: /c, subPath: data}"
        privileged other '{name: m, emptyDir: {medium: Memory}}' '{name: m, mountPath: /m}' 'echo data >/m/file'
    )
    for name in inside covered nested own late kubelet other; do
        until_output 60 "$name" '^ready$' kubectl logs "$name"
    done
    disk late/x

    remove inside covered nested own late
    remove kubelet
    for name in inside/disk covered/disk nested/sub/disk own late/x; do
        expect "$name" '^data$' "$("${in_node[@]}" cat "$host/$name/file" 2>&1)"
    done
    name=/var/lib/kubelet/pods/$(get pod/other .metadata.uid)/volumes/kubernetes.io~empty-dir/m/file
    expect "another pod's volume" '^data$' "$(nsenter -t "$agent" -m cat "$name" 2>&1)"

    must create -f <(privileged daemon "$(path a /var/lib/kubelet/pods), $(path b "$host/inside")" \
        "{name: a, mountPath: /var/lib/kubelet/pods, $both}, {name: b, mountPath: /b, $both}" \
        "mkdir ${name%file}d && mount --rbind /b ${name%file}d")
    until_output 60 "a daemon mounts into that volume" '^ready$' kubectl logs daemon
    remove daemon other
    expect "the daemon's disk" '^data$' "$("${in_node[@]}" cat "$host/inside/disk/file" 2>&1)"

    if ! on_containerd; then
        must create -f <(privileged users "$(path a "$host/inside")" "{name: a, mountPath: /a, $both}" |
            sed 's/nodeName:/hostUsers: false, &/')
        until_output 60 "a pod with a user namespace" '^ready$' kubectl logs users
        remove users
        expect "its disk" '^data$' "$(cat "$host/inside/disk/file" 2>&1)"
    fi
    refuse_output "the pods' mounts" '/main/0/subpaths/|/memory/shared/' cat "/proc/$agent/mountinfo"
    on_host "umount -l $host"
}

# On a read-only disk or an initramfs root, a mount point cannot be removed. A file in it has the same effect.
covered_sub_path() {
    local host=$work/covered staged
    step "a pod's end leaves a disk that the host has mounted over its subPath"
    on_node sh -ec "mount --mkdir -t tmpfs host $host; mount --make-private $host; mount --make-shared $host"
    must create -f <(
        volumes="{name: h, hostPath: {path: $host}}," mounts='{name: h, mountPath: /h, subPath: x},' user below "$idle"
    )
    runs below
    staged=$CLUSTER_DIR/data/node-1/run/$(get pod/below .metadata.uid)/containers/main/0/subpaths
    on_node sh -ec "mount -t tmpfs disk $host/x; touch $host/x/file"
    on_node unshare --mount sh -ec "mount --bind $staged /mnt; touch /mnt/0/file"

    remove below
    on_node test -e "$host/x/file"
    refuse_output "the pod's mounts" "$staged" cat "/proc/$agent/mountinfo"
    on_node umount -l "$host"
}

changed_label() {
    step "a container restarts after its volumes have lost their node affinity or their claim"
    must label node node-1 rack=a
    must create -f <(
        label=rack local_claim racked && local_claim lost
        user steady 'trap exit TERM; echo >>/lost/starts; until rm /racked/exit; do sleep 1; done' racked lost
    )
    runs steady
    must label node node-1 rack-
    must delete pvc lost --wait=false
    must patch pvc lost -p '{"metadata": {"finalizers": null}}'
    touch "$work/racked/exit"
    until_output 40 "it starts again" '^2 ' wc -l "$work/lost/starts"
    remove steady
}

damaged_disk() {
    step "a local disk is repaired before it is mounted"
    disk_make "$work/damaged"
    debugfs -w -R 'ssv state 2' "$work/damaged" 2>/dev/null || fail "mark it as damaged"
    must create -f <(claim damaged "local: {path: $work/damaged}" && user repaired "$idle" damaged)
    runs repaired
    remove repaired
    expect "its state" 'state: +clean$' "$(dumpe2fs -h "$work/damaged" 2>&1 | grep state:)"
}

slow_repair() {
    step "a pod's deletion does not interrupt fsck"
    disk_make "$work/large"
    debugfs -w -R 'ssv state 2' "$work/large" 2>/dev/null && touch "$work/large.slow" || fail "mark it as damaged"
    must create -f <(claim large "local: {path: $work/large}" && user hasty "$idle" large)
    until_true 40 "it has begun" test -e "$work/large.begun"
    remove hasty
    ! flock --nonblock "$work/large" true || fail "the next pod would not wait for fsck"

    rm "$work/large.slow"
    until_output 30 "it finishes" 'state: +clean$' dumpe2fs -h "$work/large"
}

slow_staging() {
    step "a pod's deletion does not interrupt NodeStageVolume"
    touch "$work/data/hold"
    fails NodeStageVolume.slow 3
    must create -f <(csi_claim slow && user impatient "$idle" slow)
    until_true 40 "the driver works" count NodeStageVolume slow
    must delete pod impatient --wait=false
    must create -f <(user bystander "$idle")
    runs bystander
    works hold
    remove impatient bystander --ignore-not-found
    expect "its final error left nothing to undo" '^Stage$' "$(story slow)"
}

false_unpublish() {
    step "a volume that is still mounted for a pod is not unstaged"
    fails NodeUnpublishVolume.stuck 0
    must create -f <(csi_claim stuck && user deceived "$idle" stuck)
    runs deceived
    must delete pod deceived --wait=false
    until_true 30 "the Event" told "FailedUnMount +pod/deceived "
    expect "the calls" 'Publish Unpublish$' "$(story stuck)"
    works NodeUnpublishVolume.stuck
    until_output 30 "it is released" 'Unstage$' story stuck
}

lend() { # volume
    local agent staged
    must create -f <(csi_claim "$1" && user lender "$idle" "$1")
    runs lender
    read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
    staged=$(sed -n "s/^NodeStageVolume $1 //p" "$work/data/calls" | jq -r .path)
    nsenter -t "$agent" -m mount --mkdir --bind "$staged" "$work/borrowed-$1" || fail "mount"

    remove lender
    until_true 30 "the agent says why" \
        grep -qE "still mounted (at |by other references .*)$work/borrowed-$1" "$CLUSTER_DIR"/logs/node-1*
    expect "the calls" 'Unpublish$' "$(story "$1")"
    nsenter -t "$agent" -m umount "$work/borrowed-$1" || fail "umount"
    until_output 60 "it is released" 'Unstage$' story "$1"
}

foreign_mount() {
    step "a disk that another program has mounted is not unstaged"
    disk_make "$work/data/lent"
    lend lent
}

on_node() { read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent" && nsenter -t "$agent" -m "$@" || fail "$*"; }
pools=/var/lib/kubelet/plugins/pools # the driver sees mounts there

# Like a network file system, a tmpfs has major number 0.
foreign_mount_of_pool() {
    step "nor is a volume on a file system with major number 0"
    on_node mount --mkdir -t tmpfs pool "$pools/memory"
    on_node mkdir "$pools/memory/volume"
    ln -s "$pools/memory/volume" "$work/data/pooled"
    lend pooled
    on_node umount "$pools/memory"
}

one_share_twice() {
    step "neither a driver's source nor another volume on the same share holds up unstaging"
    on_node mount --mkdir -t tmpfs share "$pools/share"
    ln -s "$pools/share" "$work/data/first" && ln -s "$pools/share" "$work/data/second"
    must create -f <(csi_claim first && user first "$idle" first)
    runs first
    must create -f <(csi_claim second && user second "$idle" second)
    runs second

    remove first
    until_output 40 "the first is released" 'Unstage$' story first
    remove second
    until_output 40 "the second is released" 'Unstage$' story second
    on_node umount "$pools/share"
}

in_use() {
    local saved attachment
    step "a volume is mounted only after the Node lists it as in use"
    saved=$(kubectl get csidriver "$driver" -o json | jq 'del(.metadata.resourceVersion)')
    must delete csidriver "$driver"
    trap 'kubectl create -f - <<<"$saved" >/dev/null' EXIT
    must create -f - <<END
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: unused}, spec: {
  matchConstraints: {resourceRules:
    [{apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [nodes/status]}]},
  validations: [{expression: '!has(object.status.volumesInUse)'}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: unused},
  spec: {policyName: unused, validationActions: [Deny]}}
END
    until_output 20 "the status is refused" denied \
        kubectl patch node node-1 --subresource status --dry-run=server -p '{"status": {"volumesInUse": ["x"]}}'

    must create -f <(csi_claim far && user careful "$idle" far)
    attachment=csi-$(printf %s "far${driver}node-1" | sha256sum | cut -c -64)
    until_true 30 "it is attached" \
        kubectl patch volumeattachment "$attachment" --subresource status -p '{"status": {"attached": true}}'
    until_true 30 "the Event" told "FailedMount +pod/careful .*volumesInUse"
    expect "the calls" '^$' "$(story far)"
    must delete validatingadmissionpolicybinding unused
    runs careful
    remove careful
    exit # the trap needs the local variable
}

shutdown() {
    step "a shutdown unmounts a disk before it stops the driver, which has the same priority"
    disk_make "$work/data/disk"
    : >"$work/data/calls"
    must create -f <(
        csi_claim disk
        volumes="{name: own, csi: {driver: $driver}}," mounts='{name: own, mountPath: /own},' user writer \
            'trap "echo last >/disk/file; exit" TERM; echo ready $(cat /disk/file); sleep 1000 & wait' disk
    )
    until_output 40 "the pod runs" '^ready$' kubectl logs writer
    agent_signal PWR
    agent_await_exit
    expect "the disk" '^last$' "$(debugfs -R 'cat file' "$work/data/disk.img" 2>&1)"
    expect "the inline volume keeps its data" '^Publish$' "$(story 'csi-[0-9a-f]+')"

    keelson start node-1 >/dev/null || fail "start node-1"
    until_output 60 "the pod has its disk again" '^ready last$' kubectl logs writer
    remove writer
}

remount() {
    step "a restarted agent has the driver repair a running pod's mount, and leaves the files' modes alone"
    volume frail
    pod holder "persistentVolumeClaim: {claimName: frail}" "touch /data/key; chmod 600 /data/key; sleep 1000"
    until_output 40 "the pod has written" '^600$' stat -c %a "$work/data/handle-frail/key"
    local target
    target=/var/lib/kubelet/pods/$(kubectl get pod holder -o 'jsonpath={.metadata.uid}')
    target+=/volumes/kubernetes.io~csi/frail/mount
    must exec driver -- umount "$target"
    refuse_output "the mount is gone" key kubectl exec driver -- ls "$target"

    agent_signal TERM
    agent_await_exit
    keelson start node-1 >/dev/null || fail "start node-1"
    until_output 60 "the mount is back" '^key$' kubectl exec driver -- ls "$target"
    expect "the file's mode" '^600$' "$(stat -c %a "$work/data/handle-frail/key")"
    remove holder
}

driver_down() {
    step "a shutdown does not wait a minute for a driver that is down"
    volume orphan
    pod stranded "persistentVolumeClaim: {claimName: orphan}" "sleep 1000"
    must run plain --image keelson/demo:1 --command -- sh -c "$idle"
    must wait --for condition=Ready pod/stranded pod/plain --timeout 60s
    must delete pod driver

    local began=$SECONDS
    agent_signal PWR
    until_output 100 "the other pods' turn" 'pods=1 .*only_csi=0' tail -n 50 "$CLUSTER_DIR/logs/node-1.nodeagent.log"
    ((SECONDS - began < 30)) || fail "the pod without a volume was signaled after $((SECONDS - began)) s"
    agent_await_exit
    keelson start node-1 >/dev/null || fail "start node-1"
}

failed=''
for part in ${STEPS:-$common $own}; do ("$part") || failed+=" $part"; done
[ -z "$failed" ] || fail "these parts:$failed"
