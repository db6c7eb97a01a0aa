#!/usr/bin/env bash
# Both followers have no byte free. Lease renewals continue at first, and are refused before the logs are used up. So
# the members stay up, and deletions work. Needs root.
own_mounts=1
. tests/e2e/lib/lib.sh

disks=()
unmount() {
    local status=$?
    [ "${#disks[@]}" = 0 ] || umount -l "${disks[@]}"
    return "$status"
}
trap 'unmount; cleanup' EXIT

keelson up --masters 3 --nodes 0 --store-arguments "--space-floor 64m --segment-bytes 2m" >/dev/null ||
    fail "keelson up"
. "$CLUSTER_DIR/rsctl.env"
for part in certificate-authority:ca client-certificate:crt client-key:key; do
    sed -n "s/^ *${part%:*}-data: //p" "$KUBECONFIG" | base64 -d >"$work/admin.${part#*:}"
done
leases=https://${RSCTL_ENDPOINTS#https://} leases=${leases%%,*}
leases=${leases%:*}:6443/apis/coordination.k8s.io/v1/namespaces/default/leases
renew() {
    curl -sS --fail-with-body -m 20 --cacert "$work/admin.ca" --cert "$work/admin.crt" --key "$work/admin.key" \
        -X PATCH -H 'Content-Type: application/apply-patch+yaml' "$leases/test?fieldManager=test" -d "{kind: Lease,
        apiVersion: coordination.k8s.io/v1, metadata: {name: test}, spec: {holderIdentity: '$EPOCHREALTIME'}}"
}
use_log_and_renew() { rsctl del "$(printf %050000d 0)" && renew; }
has_spare() { (($(stat -c %s "$1"/log-* | tail -1) == 2 << 20)); }
create() { kubectl create configmap "c$RANDOM"; }

for master in master-2 master-3; do
    disk=$CLUSTER_DIR/data/$master/store
    keelson stop "$master" >/dev/null && cp -a "$disk" "$work/$master" &&
        mount -t tmpfs -o size=512m tmpfs "$disk" && disks+=("$disk") && cp -a "$work/$master/." "$disk" &&
        keelson start "$master" >/dev/null || fail "a disk for $master"
    until_true 60 "a write" renew
    until_true 60 "$master has its next segment" has_spare "$disk"
done
first_leads() { rsctl move-leader "$(rsctl endpoint status | awk -F', ' 'NR == 1 { print $2 }')"; }
until_true 60 "master-1 leads" first_leads

# A member may allocate a segment at any moment, and tmpfs refuses a size below its use.
for disk in "${disks[@]}"; do
    mount -o "remount,size=$(($(df --output=used -k "$disk" | tail -1) + 16384))k" "$disk" || fail "shrink $disk"
    expect "fill $disk" "No space left" "$(cat /dev/zero 2>&1 >"$disk/ballast")"
done
until_output 60 "creates are refused" "database space exceeded" create
until_true 30 "renewals continue" renew
until_output 60 "renewals are refused" "database space exceeded" use_log_and_renew
kubectl delete lease test --timeout 60s || fail "delete"

for disk in "${disks[@]}"; do mount -o remount,size=512m "$disk" || fail "grow $disk"; done
until_true 60 "writes are accepted" create
until_true 60 "all members are up" rsctl endpoint health
