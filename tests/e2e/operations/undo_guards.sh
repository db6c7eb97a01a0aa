#!/usr/bin/env bash
# keelson undo loses no data when it runs too soon, twice, beside another user or without a permission. keelson down
# keeps the volumes that a restore needs. Needs root.
#   SCENARIOS="too_soon twice …" selects the scenarios
. tests/e2e/lib/lib.sh
hosts=1
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash
. tests/e2e/lib/undo.bash

too_soon() {
    database soon
    must -n soon delete statefulset db --wait=false
    undoes statefulset/db -n soon
    has found '.metadata.annotations.keelson\.io/kept-data' pv "$(field .spec.volumeName -n soon pvc data-db-0)"
    has_rows soon
}
scaled_down() {
    database scaled
    must -n scaled scale statefulset db --replicas 0
    until_true 30 "the claim is deleted" is_gone -n scaled pvc data-db-0

    must -n scaled create quota none --hard persistentvolumeclaims=0
    until_output 20 "the quota counts" . field .status.used -n scaled quota none
    fails_with 1 'CONFLICT: statefulsets.apps/db .* not restored: persistentvolumeclaims' --yes sts/db -n scaled
    has 0 .spec.replicas -n scaled statefulset db

    must -n scaled delete quota none
    undoes statefulset/db -n scaled
    has_rows scaled
}
twice() {
    local later back
    must create namespace twice
    must -n twice create service clusterip web --tcp 80
    must delete namespace twice
    later=$(now)
    undoes namespace/twice
    read -ra back <<<"$(sed -n 's/^to undo this: keelson undo //p' <<<"$out")"

    undoes -n twice --since "$later"
    stays namespace twice
    stays -n twice service web
    expect "the reason" "the writes of an earlier undo stay" "$out"

    undoes "${back[@]}"
    until_true 30 "the printed command reverts the undo" is_gone namespace twice
}
twice_replaced() {
    local before between
    must create configmap again --from-literal value=old
    before=$(now)
    must delete configmap again
    between=$(now)
    must create configmap again --from-literal value=new
    must label configmap again edited=yes
    undoes configmap/again --since "$before"
    undoes configmap/again --since "$before"
    fails_with 3 'REFUSED: an earlier undo wrote it' configmap/again --since "$between" --yes --force
    has old .data.value configmap again
}
twice_identical() {
    local refusal asked_ms deleted_ms
    # Two changes of this size fill a page of the archive, so the deletion ends one.
    printf '%600000s' '' >"$work/large"
    must create configmap same --from-file "$work/large"
    asked_ms=$(date +%s%3N)
    must delete configmap same
    # The span must begin between the deletion and the creation, and be longer than the time between them.
    deleted_ms=$(date +%s%3N)
    sleep $((3 * patience))
    must create configmap same --from-file "$work/large"
    sleep "$((deleted_ms - asked_ms))e-3"
    fails_with 1 'deleted before this span and created again' configmap/same --yes --force \
        --since "$(($(date +%s%3N) - deleted_ms))ms"
    refusal=$out
    undoes configmap/same --since "$(sed -n 's/.*both changes, use --since \([^Z]*Z\).*/\1/p' <<<"$refusal")"
    stays configmap same
    undoes configmap/same --since "${refusal##* }"
    is_gone configmap same || fail "a fixed time has no effect: $out"

    must create configmap same
    undoes configmap/same --since 10m
    is_gone configmap same || fail "a deletion by an undo counts as a replacement: $out"
}
restored_contents() {
    as gus create namespace contents
    must -n contents create secret generic restored
    must -n contents delete secret restored
    undoes secret/restored -n contents
    fails_with 3 'an earlier undo wrote: secrets/restored' --user gus --since 10m --yes --force
    stays namespace contents
}
claim_user() { # pod
    echo "---
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {terminationGracePeriodSeconds: 0,
  containers: [{name: c, image: 'keelson/demo:1'}], volumes: [{name: v, persistentVolumeClaim: {claimName: new}}]}}"
}
new_claim() {
    as fay create -f - <<END
$(claim_user fays)
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: new},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
END
    until_output 30 "the claim is bound" Bound field .status.phase pvc new
    as bob create -f <(claim_user bobs)
    fails_with 3 'it is used by pods/bobs' --user fay --since 10m --dry-run

    must delete pod bobs
    undoes --user fay --since 10m
    until_true 30 "the claim is deleted" is_gone pvc new
}
without_unit() {
    must create namespace unit
    must create configmap unit
    fails_with 1 'since 2 may lack its unit' -n unit --since 2 --yes
    fails_with 1 'since 30 may lack its unit' configmap/unit --since 30 --yes --force
    stays namespace unit
    stays configmap unit
    undoes configmap/unit --since 30 --until "${out##* }" --yes
    is_gone configmap unit || fail "the remedy has no effect: $out"
}
shared() {
    as ann create namespace shared
    as ann create configmap owner
    as ann create -f - <<'END'
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: widgets, kind: Widget}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
END
    must wait --for=condition=Established crd/widgets.example.com
    as bob create -f - <<<'{"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "bobs"}}'
    as bob -n shared create secret generic bobs
    as bob create -f <(owned default Secret dependent ConfigMap owner)

    fails_with 3 'would also delete secrets/bobs' --user ann --since 10m --yes
    expect "the CRD" 'would also delete widgets.example.com/bobs' "$out"
    expect "the owner" 'would also delete secrets/dependent' "$out"
    stays namespace shared && stays crd widgets.example.com && stays configmap owner

    undoes --user ann --since 10m --force
    is_gone configmap owner || fail "--force has no effect: $out"
}
while_asking() {
    as carol create namespace asked
    # shellcheck disable=SC2094 # the response waits for the question
    {
        until_true 20 "the question" grep -F '[y/N]' "$work/question" >&2
        as bob -n asked create secret generic late
        echo y
    } | on 1 "$bin/keelson" undo --user carol --since 10m >"$work/question"
    stays namespace asked
    expect "the reason" 'would also delete secrets/late' "$(<"$work/question")"
}
next_tenant() {
    must create namespace app
    must -n app create secret generic private
    must delete namespace app
    as bob create namespace app
    fails_with 3 'belongs to an earlier namespace' namespace/app --yes
    fails_with 3 'belongs to an earlier namespace' secret/private -n app --yes
    is_gone -n app secret private || fail "the next tenant has the Secret"
    undoes namespace/app --force
    stays -n app secret private
}
unreadable_owner() {
    on 1 "$bin/keelson" kubeconfig --user dan --dir "$work/1" >"$work/dan" 2>/dev/null || fail "kubeconfig"
    must create role accounts --verb='*' --resource=serviceaccounts
    must create rolebinding accounts --role=accounts --user=dan
    must create secret generic parent
    must create -f <(owned default ServiceAccount child Secret parent)
    must delete serviceaccount child
    fails_with 1 'FAILED: .*one cannot be read: .*403' --kubeconfig "$work/dan" sa/child --yes
    undoes sa/child
    has parent '.metadata.ownerReferences[0].name' serviceaccount child
}
replaced() {
    local deletion
    must create secret generic replaced --from-literal password=old
    must delete secret replaced
    must create secret generic replaced --from-literal password=new
    fails_with 1 'was deleted and created again' secret/replaced --yes
    read -ra deletion <<<"$(grep -oE -- '--revision [0-9]+ --force' <<<"$out")"
    undoes secret/replaced "${deletion[@]}"
    has b2xk .data.password secret replaced
}
new_owner() {
    local began
    must create configmap operator
    must create -f <(owned default Secret password ConfigMap operator 'stringData: {password: old}')
    as eve delete configmap operator
    until_true 30 "the garbage collector" is_gone secret password
    must create configmap operator
    must create -f <(owned default Secret password ConfigMap operator 'stringData: {password: new}')

    began=$(field .metadata.resourceVersion secret password)
    undoes --user eve --since 10m --force
    has b2xk .data.password secret password
    must get --raw "/api/v1/namespaces/default/secrets?watch=true&timeoutSeconds=1&resourceVersion=$began"
    expect "the owners that it has had" "^$(field .metadata.uid configmap operator)$" \
        "$(jq -rs '[.[].object.metadata.ownerReferences[]?.uid] | unique | join(" ")' <<<"$out")"
}
host_cleared() {
    database last
    succeeds 1 snapshot save "$work/saved"
    must delete namespace last soon scaled --ignore-not-found
    until_true 30 "only deleted volumes are left" has_no_live_volume
    until_true 60 "the archive has a base" compgen -G "$work/1/backups/archive/*.base"
    echo "[{\"time\": $(date +%s), \"text\": \"old files\"}]" >"$work/1/data/removed-early.archive"
    succeeds 1 down
    expect "the archive's spans" "^  restorable" "$out"
    expect "the early removals" "removed early on this host .*: old files" "$out"
    expect "down" "deleted volumes kept in" "$out"
    succeeds 1 snapshot restore "$work/saved" --key "$work/1/backup.key" --host h1 --pods --take-over
    until_output 60 "the rows are served again" '^rows$' kubectl -n last exec db-0 -- cat /data/table
}
has_no_live_volume() { [ -z "$(ls "$work/1/data/node/volumes")" ]; }

succeeds 1 init --host h1 --pods
use 1
all="too_soon scaled_down twice without_unit shared while_asking next_tenant unreadable_owner replaced new_owner"
for scenario in ${SCENARIOS:-$all twice_replaced twice_identical restored_contents new_claim host_cleared}; do
    step "$scenario"
    "$scenario"
done
