#!/usr/bin/env bash
# In a new cluster, manifests.prune deletes an object that may hold or protect data only after a confirmation.
# Needs root.
own_mounts=1 hosts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/hosts.bash
files=$work/1/manifests
object() { printf -- '---\n{apiVersion: v1, kind: %s, metadata: {name: %s}%s}\n' "$1" "$2" "${3:-}"; }
claim() {
    object PersistentVolumeClaim "$1" ', spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}'
}
reports() { until_output 90 "the problem" "$1" host 1 status; }
reports_none() { ! host 1 status | grep "$1"; }
live() { kubectl get "$@" -o 'jsonpath={range .items[*]}{.metadata.name}{.metadata.deletionTimestamp} {end}'; }

step "a master with manifests"
mkdir -p "$files"
{ object Namespace shop && claim "orders, namespace: shop"; } >"$files/shop.yaml"
cat >>"$files/shop.yaml" <<END
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: guard}}
---
{apiVersion: v1, kind: Pod, metadata: {name: scratch}, spec: {containers: [{name: c, image: i}]}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: reader}}
END
{ object ConfigMap first && claim middle && object Secret token && object ConfigMap plain; } >"$files/app.yaml"
object ConfigMap last >>"$files/app.yaml"
object ConfigMap single >"$files/single.yaml"
echo 'manifests: {prune: true}' >"$work/config"
out=$(host 1 init --host h1 --config "$work/config" 2>&1) || fail "init: $out"
export KUBECONFIG=$work/1/admin.kubeconfig
until_true 90 "the objects" kubectl -n shop get pvc orders
until_true 90 "the others" kubectl get pod/scratch clusterrole/reader validatingwebhookconfiguration/guard

step "an object without data is pruned without a question"
until_true 90 "the ConfigMap" kubectl get configmap single
rm "$files/single.yaml"
until_true 90 "it is pruned" is_gone configmap single

step "a renamed file, and objects that leave the middle of another"
mv "$files"/shop.yaml{,.bak}
{ object ConfigMap first && object ConfigMap last; } >"$files/.app.yaml" && mv "$files"/{.,}app.yaml
for held in "PersistentVolumeClaim "{orders,middle} "Secret token" "Pod scratch" "Configuration guard"; do
    reports "$held: it may hold or protect data, so nothing is pruned\. "
done
reports "Namespace shop: "
expect "the claims" '^middle orders $' "$(live pvc -A)"
expect "the Namespace" Active "$(kubectl get namespace shop)"

step "an object that is deleted by hand needs no confirmation"
kubectl delete secret token >/dev/null || fail "delete the Secret"
until_true 90 "its problem has ended" reports_none "Secret token"
reports "PersistentVolumeClaim middle"
kubectl get configmap/plain clusterrole/reader >/dev/null || fail "an object that a waiting one may need was pruned"

step "one confirmation prunes the rest"
touch "$work/1/manifests.confirm"
until_true 90 "the claims are pruned" is_gone pvc -A
until_true 90 "the Namespace is pruned" is_gone namespace shop
until_true 90 "the others are pruned" is_gone configmap plain
until_true 90 "also the role" is_gone clusterrole reader
until_true 90 "no problem is left" reports_none 'a manifest of'
kubectl get configmap first last >/dev/null || fail "a declared object is gone"
