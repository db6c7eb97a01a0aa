# Manifests and small disks for tests of volumes. Sourced after lib.sh.
# shellcheck shell=bash disable=SC2154 # lib.sh sets the variables
needs loop-devices

must() { out=$(kubectl "$@" 2>&1) || fail "kubectl $*: $out"; }
remove() { must delete pod "$@" --timeout "$((120 * patience))s"; }

# A loop device that is detached while it is open goes with its last descriptor, also if the test is killed.
disk_make() { # path of a link to the device; PATH.img has its ext4
    local device fd
    # shellcheck disable=SC2034 # it only stays open
    truncate -s 16M "$1.img" && mkfs.ext4 -q "$1.img" && device=$(losetup --find --show "$1.img") &&
        exec {fd}<"$device" && losetup --detach "$device" && ln -s "$device" "$1" || fail "a loop device"
}

claim() { # name, members of its PersistentVolume's spec; variables: access, mode, annotations, label
    local common="accessModes: [${access:-ReadWriteMany}], storageClassName: manual, volumeMode: ${mode:-Filesystem}"
    echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: $1, annotations: {${annotations:-}}},
  spec: {capacity: {storage: 1Gi}, $common, $2, nodeAffinity: {required: {nodeSelectorTerms:
    [{matchExpressions: [{key: ${label:-kubernetes.io/hostname}, operator: Exists}]}]}}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: $1},
  spec: {$common, volumeName: $1, resources: {requests: {storage: 1Gi}}}}"
}
csi_claim() { claim "$1" "csi: {driver: ${2:-$driver}, volumeHandle: $1}"; } # name, driver

# The pod bypasses the scheduler. It has each claim at /NAME, as a device if that name ends in "block".
user() { # name, script, claims…; variables with further members: spec, volumes, mounts
    local name volumes=${volumes:-} mounts=${mounts:-} devices=''
    for name in "${@:3}"; do
        volumes+="{name: $name, persistentVolumeClaim: {claimName: $name}},"
        case $name in
        *block) devices+="{name: $name, devicePath: /$name}," ;;
        *) mounts+="{name: $name, mountPath: /$name}," ;;
        esac
    done
    echo "---
{apiVersion: v1, kind: Pod, metadata: {name: $1, labels: {uses: '${3:-}'}}, spec: {nodeName: node-1, ${spec:-}
  volumes: [$volumes], containers: [{name: main, image: 'keelson/demo:1', command: [sh, -c, '${2//\'/\'\'}'],
    volumeMounts: [$mounts], volumeDevices: [$devices]}]}}"
}

agent_signal() { read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent" && kill "-$1" "$agent" || fail "no agent"; }
agent_await_exit() { until_true 180 "the agent exits" test ! -e "/proc/$agent/exe"; }
