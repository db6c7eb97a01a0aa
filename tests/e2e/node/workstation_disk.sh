#!/usr/bin/env bash
# A local cluster runs pods on a disk that an installed node would find too full, and keelson up warns of a fuller one.
own_mounts=1
. tests/e2e/lib/lib.sh
needs containers loop-devices

mkdir "$CLUSTER_DIR" && truncate -s 40G "$work/disk" && mkfs.ext4 -q -m 0 "$work/disk" &&
    mount -o loop,noinit_itable "$work/disk" "$CLUSTER_DIR" && rmdir "$CLUSTER_DIR/lost+found" || fail "the disk"
leave() {
    local status=$?
    "$bin/keelson" down --dir "$directory" >/dev/null 2>&1
    umount -l "$CLUSTER_DIR"
    return "$status"
}
trap 'leave; cleanup' EXIT
directory=$CLUSTER_DIR/cluster KUBECONFIG=$CLUSTER_DIR/cluster/admin.kubeconfig

fill_up_to() { # percent that stays free
    local free size
    read -r free size < <(stat -f -c '%a %b' "$CLUSTER_DIR")
    fallocate -l $(((free - size * $1 / 100) * 4096)) "$CLUSTER_DIR/filler-$1" || fail "fill the disk"
}
up() { out=$("$bin/keelson" up --masters 1 --nodes 1 --keep=false --dir "$directory" 2>&1) || fail "keelson up: $out"; }
pressure() { kubectl get node node-1 -o 'jsonpath={.status.conditions[?(@.type=="DiskPressure")].status}'; }

step "6 % are free"
fill_up_to 6
up
refuse "keelson up" "start no pods" "$out"
kubectl create deployment web --image keelson/demo:1 >/dev/null || fail "create"
until_true 60 "the pod runs" running app=web 1
expect "DiskPressure" '^False$' "$(pressure)"

step "2 % are free"
fill_up_to 2
for member in node-1 master-1 balance; do
    "$bin/keelson" kill "$member" --dir "$directory" >/dev/null || fail "kill $member"
done
up
expect "keelson up" "warning: .* less than 3 % free, so the nodes start no pods" "$out"
until_output 60 "DiskPressure" '^True$' pressure
