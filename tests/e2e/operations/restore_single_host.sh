#!/usr/bin/env bash
# A single host is restored from a directory of backups: with its newest data, and running its pods. Needs root.
#   OLD=DIRECTORY: the keelson of an earlier release takes the backups
. tests/e2e/lib/lib.sh
hosts=2
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash
copies=$work/copies key=$work/key
save() { bin=${OLD:-$bin} succeeds 1 snapshot save "$copies/$1.backup"; }

step "a named backup, and two later ones"
succeeds 1 init --pods --host h1
use 1
mkdir "$copies" && cp "$work/1/backup.key" "$key" || fail "copy the key"
save cluster
kubectl create deployment web --image=keelson/demo:1 >/dev/null || fail "create"
until_true 60 "its pod runs" running app=web 1
save 20200101T000000Z
kubectl create configmap last >/dev/null || fail "create"
save 20200101T060000Z
touch "$copies/cluster.backup"
succeeds 1 snapshot verify "$copies"
expect "verify" "newest backup is .*T060000Z" "$out"
until_output 60 "also with --at" "can restore" \
    host 1 snapshot verify "$copies" --at latest --archive "$work/1/backups/archive"
succeeds 1 snapshot verify "$copies" --at latest --archive "$work/1/backups/archive"
expect "the source of the CAs" "newest backup is .*T060000Z" "$out"

step "damaged files"
echo text >"$copies/other.backup"
succeeds 1 snapshot verify "$copies"
expect "verify" "warning: .*other.backup" "$out"
head -c -100 "$copies/20200101T060000Z.backup" >"$copies/same-second.backup"
is_refused "a restore uses .*T060000Z" 1 snapshot verify "$copies"
rm "$copies/same-second.backup"
truncate -s -100 "$copies/20200101T060000Z.backup"
is_refused "a restore uses .*T000000Z" 1 snapshot verify "$copies"

step "a trial runs no pods"
succeeds 2 snapshot restore "$copies" --key "$key" --host h2
expect "the restore" "this restore is a trial" "$out"
expect "the flag" "runs no pods.*--pods" "$out"
succeeds 2 down --break-quorum
running app=web 1 || fail "the original's pod"

step "the host is replaced"
succeeds 1 down --break-quorum
succeeds 2 snapshot restore "$copies" --key "$key" --host h2
expect "the damaged file" "warning: .*T060000Z" "$out"
use 2
kubectl scale deployment web --replicas=2 >/dev/null && kubectl delete node h1 >/dev/null &&
    kubectl delete pods --field-selector spec.nodeName=h1 --force >/dev/null 2>&1 || fail "remove the lost host"
until_true 60 "the pods run" running app=web 2
until_output 30 "and resolve names" 10.96.0.1$ kubectl exec deploy/web -- nslookup kubernetes.default.svc.cluster.local

step "a backup of the restored cluster is newer than all of the original"
rm "$copies/20200101T060000Z.backup"
bin=${OLD:-$bin} succeeds 2 snapshot save "$copies/0.backup"
succeeds 2 down --break-quorum
succeeds 2 snapshot restore "$copies" --key "$key" --host h2 --pods=false
expect "the restore" "newest backup is .*/0.backup" "$out"
expect "--pods=false" '^0$' "$(jq .nodes "$work/2/cluster.json")"
