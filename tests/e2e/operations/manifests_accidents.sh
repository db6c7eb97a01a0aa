#!/usr/bin/env bash
# check-all: operations
# With manifests.prune, an empty, truncated or unmounted input deletes nothing until the user confirms it. No report or
# log has the value of a refused Secret. Needs root.
own_mounts=1
. tests/e2e/lib/lib.sh
hosts=1
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash
files=$work/1/manifests
unmount() {
    local status=$?
    umount --recursive "$files" 2>/dev/null
    return "$status"
}
trap 'unmount; leave; cleanup' EXIT
namespace() { printf -- '---\napiVersion: v1\nkind: Namespace\nmetadata: {name: %s, labels: {test: a}}\n' "$@"; }
map() { printf -- '---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\ndata:\n  a: b\n' "$@"; }
data() { printf -- '---\n{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "%s"}}\n' "$@"; }
secret() { printf -- 'apiVersion: v1\nkind: Secret\nmetadata: {name: %s}\n%s\n' "$1" "$2" >"$files/secret-$1.yaml"; }
widgets_in() { # the served version
    jq -n --arg served "$1" '{apiVersion: "apiextensions.k8s.io/v1", kind: "CustomResourceDefinition",
        metadata: {name: "widgets.example.com"},
        spec: {group: "example.com", scope: "Cluster", names: {plural: "widgets", kind: "Widget"},
            versions: ["v1", "v2" | {name: ., served: (. == $served), storage: (. == $served),
                schema: {openAPIV3Schema: {type: "object"}}}]}}' | kubectl apply -f - >/dev/null || fail "the CRD"
}
reports() { until_output 30 "the problem" "$1" host 1 status; }
is_clean() { ! host 1 status | grep 'a manifest of'; }
active_are() { [ "$(kubectl get namespaces -l test | grep -c Active)" = "$1" ]; }
retried_at() { jq .retry "$work/1/data/master/manifests.json"; }
has_retried_since() { [ "$(retried_at)" -ge "$1" ]; }
outlasts_delay() { until_true 40 "a pass after the delay of pruning" has_retried_since $(($(retried_at) + 10)); }

step "a master whose manifests are mounted"
mkdir -p "$files" "$work/disk" "$work/checkout"/{mounted,emptied,cleared,vanished,retired,tree/{a,b}} &&
    mount --bind "$work/checkout" "$files" || fail "mount"
map beneath >"$files/mounted/beneath.yaml"
mount --bind "$work/disk" "$files/mounted" || fail "mount"
for file in empty comment list renamed mounted/a emptied/b; do namespace "${file%/*}" >"$files/$file.yaml"; done
{ map first && namespace cut; } >"$files/cut.yaml"
map halved lost >"$files/halved.yaml"
printf 'apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: named\n  namespace: kube-public\n' >"$files/named.yaml"
map short middle kept >"$files/repeated.yaml"
{ sed s/named/twin/ "$files/named.yaml" && map twin; } >"$files/twin.yaml"
map front between back >"$files/reordered.yaml"
map kept removed >"$files/edited.yaml"
{ map bumped && namespace dropped; } >"$files/release.yaml"
policy='{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelector: {}}}'
{ map start && data longer && printf -- '---\n%s\n' "$policy"; } >"$files/longer.yaml"
{ map again && data repeating && map again; } >"$files/repeating.yaml"
{ map versioned && data moved; } >"$files/version-1.yaml"
data one streamed >"$files/streamed.yaml"
data top centre bottom >"$files/centre.yaml"
printf %s "$(map unended tail)" >"$files/unended.yaml"
for directory in vanished retired; do namespace "$directory" >"$files/$directory/c.yaml"; done
for directory in cleared tree/a tree/b; do map "${directory#*/}" >"$files/$directory/c.yaml"; done
echo '# nothing yet' >"$files/placeholder.yaml"
echo 'manifests: {prune: true, confirmData: false}' >"$work/config" # as in an upgraded cluster
succeeds 1 init --host h1 --config "$work/config"
use 1
until_true 30 "the namespaces" active_are 10
expect "doctor" "note: manifests.prune can delete .* without a confirmation" "$(host 1 doctor 2>&1)"

step "a refused Secret's value is not reported"
secret number 'stringData: {pin: 73914628}'
secret plain 'data: {pin: "73914628!"}'
secret key 'stringData: {"pin 73914628": a}'
secret alias 'stringData: {pin: *73914628}'
secret tag 'stringData: {pin: !!bool 73914628}'
reports secret-number.yaml
refuse "the value" 73914628 "$(entries && cat "$work"/1/logs/* "$work/1/data/master/manifests.json")"
reports 'stringData.pin must be a string'
rm "$files"/secret-*

step "a deliberate edit prunes, beside a file that was always empty, and in a version that is no longer served"
widgets_in v1
echo '{apiVersion: example.com/v1, kind: Widget, metadata: {name: old}}' >"$files/widget.yaml"
until_true 30 "the custom resource" kubectl get --raw /apis/example.com/v1/widgets/old
widgets_in v2
rm -r "$files/widget.yaml" "$files/retired"
data top bottom >"$files/centre.yaml"
until_true 40 "a removed subdirectory is pruned" active_are 9
until_true 20 "data from the middle of a file is pruned" is_gone secret centre
until_true 20 "the custom resource is pruned" is_gone widgets.v2.example.com old

rm "$files/version-1.yaml" && map versioned >"$files/version-2.yaml"
map kept >"$files/edited.yaml"
printf %s "$(map back front)" >"$files/reordered.yaml"
map bumped | sed 's/a: b/a: c/' >"$files/release.yaml"
map start inserted further longer than before >"$files/longer.yaml"
map again >"$files/repeating.yaml"
data one | sed 1d >"$files/streamed.yaml"
printf %s "$(map unended)" >"$files/unended.yaml"
rm "$files/cleared/c.yaml"
until_true 40 "the object is pruned" is_gone configmap removed
until_true 20 "an object of a reordered file is pruned" is_gone configmap between
until_true 20 "the end of a file without a final newline is pruned" is_gone configmap tail
until_true 20 "the last file of a subdirectory is pruned" is_gone configmap cleared

step "a file that ends between two objects is applied, but prunes data only with a confirmation"
for object in "Namespace dropped" "NetworkPolicy deny" "Secret "{longer,repeating,streamed,moved}; do
    reports "$object: it may hold"
done
expect "the edited object" '^c$' "$(kubectl get configmap bumped -o 'jsonpath={.data.a}')"
active_are 9 || fail "the namespace is pruned"
touch "$work/1/manifests.confirm"
until_true 20 "the confirmed namespace is pruned" active_are 8

step "a Namespace or CRD stays while objects that would go with it are declared"
namespace used >"$files/parent-namespace.yaml"
kubectl get crd widgets.example.com -o json >"$files/parent-crd.json"
map "inside, namespace: used" >"$files/child-map.yaml"
echo '{apiVersion: example.com/v2, kind: Widget, metadata: {name: new}}' >"$files/child-widget.yaml"
until_true 30 "the custom resource" kubectl get --raw /apis/example.com/v2/widgets/new
rm "$files"/parent-*
for parent in "Namespace used" "CustomResourceDefinition widgets.example.com"; do reports "$parent: .* go with it"; done
kubectl -n used get configmap/inside widgets.v2.example.com/new >/dev/null || fail "a declared object is deleted"
rm "$files/child-map.yaml"
until_true 40 "the unused Namespace is pruned" active_are 8
map unrelated >"$files/child-widget.yaml"
reports "Widget new: it may hold"
kubectl get widgets.v2.example.com/new >/dev/null || fail "an object that awaits a confirmation has gone with its CRD"
rm "$files"/child-*
reports "widgets.example.com: it may hold"
touch "$work/1/manifests.confirm"
until_true 20 "the unused CRD is pruned" is_gone crd widgets.example.com

step "accidents prune nothing"
declared() { jq .report.objects "$work/1/data/master/manifests.json"; }
until_true 40 "the earlier objects are pruned" is_clean
before=$(declared)
echo '{' >"$files/invalid.yaml"
map halved | head -n 4 >"$files/halved.yaml"
reports invalid.yaml
rm "$files/invalid.yaml"
: >"$files/empty.yaml"
printf ' \n# Error\n---\n' >"$files/comment.yaml"
echo '{"apiVersion": "v1", "kind": "List", "items": []}' >"$files/list.yaml"
: >"$files/successor.yaml"
map first | head -c -1 >"$files/cut.yaml"
sed -i 4q "$files/twin.yaml"
map short | head -n 4 >"$files/repeated.yaml"
sed -i '$d' "$files/named.yaml"
rm -r "$files/renamed.yaml" "$files/emptied" && mkdir "$files/emptied"
rm "$files"/{vanished,tree/a,tree/b}/c.yaml
umount "$files/mounted"
reports "mounted: it is no longer mounted"
outlasts_delay
for text in {empty,comment,list,successor}".yaml: the file has no objects" "mounted: it is no longer mounted" \
    {cut,halved,named,repeated,twin}".yaml: the file has lost its end" \
    {emptied,vanished,tree/a}": the directory has no manifests"; do
    reports "$text"
done
active_are 8 || fail "a namespace is pruned"
declared | jq -e --argjson before "$before" 'contains($before)' >/dev/null ||
    fail "a cut file counts as a newer version for the other masters"
expect "the fields of a truncated object" '^b$' "$(kubectl get configmap halved -o 'jsonpath={.data.a}')"

step "a confirmation prunes what is missing then, and nothing later"
namespace empty >"$files/empty.yaml"
touch "$work/1/manifests.confirm"
until_true 40 "the other namespaces are pruned" active_are 1
until_true 20 "no problem is left" is_clean
umount "$files"
reports "manifests: it is no longer mounted"
outlasts_delay
active_are 1 || fail "an unmounted directory has pruned"

step "a directory without any manifest prunes a namespace only with a confirmation"
find "$work/checkout" -type f -delete && mount --bind "$work/checkout" "$files" || fail "mount"
reports "manifests: the directory has no manifests"
touch "$work/1/manifests.confirm"
until_true 40 "the last namespace is pruned" active_are 0
