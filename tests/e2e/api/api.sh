#!/usr/bin/env bash
# What clients rely on between reads and writes, by curl and kubectl against one master without nodes: pages, expired tokens,
# bookmarks, dry runs, finalizers, propagation, entity tags, YAML, and what admission adds to a pod. Needs no root.
. tests/e2e/lib/lib.sh
step "up"
one_master
server=$(kubectl config view -o 'jsonpath={.clusters[0].cluster.server}')
pki=$CLUSTER_DIR/pki
api() { # path, further arguments of curl
    local path=$1
    shift
    curl -A tests --http1.1 -gsS -m 20 --cacert "$pki/ca.crt" --cert "$pki/admin.crt" --key "$pki/admin.key" "$@" "$server$path"
}
code() { api "$@" -o /dev/null -w '%{http_code}'; }

step "a pod in the same breath as its namespace"
kubectl create namespace api-fresh >/dev/null || fail "create namespace"
out=$(kubectl run p -n api-fresh --image=x:1 2>&1) || fail "run: $out"
pod=$(kubectl get pod p -n api-fresh -o json)
expect "token volume" '"name": "kube-api-access-' "$pod"
expect "stays on a node that is not ready" '^300$' "$(jq '.spec.tolerations[] | select(.key == "node.kubernetes.io/not-ready" and .effect == "NoExecute") | .tolerationSeconds' <<<"$pod")"
expect "stays on a node that is not reachable" '^300$' "$(jq '.spec.tolerations[] | select(.key == "node.kubernetes.io/unreachable") | .tolerationSeconds' <<<"$pod")"
out=$(api /api/v1/namespaces/api-fresh/pods -H 'Content-Type: application/yaml' --data-binary '
apiVersion: v1
kind: Pod
metadata: {name: own}
spec:
  tolerations: [{operator: Exists}]
  containers: [{name: a, image: "b:1"}]')
expect "own tolerations suffice" '^1$' "$(jq '.spec.tolerations | length' <<<"$out")"

step "pages"
exec {remembered}<"$CLUSTER_DIR/cluster.json" && flock "$remembered" || fail "lock" # nobody else compacts while tokens must live
for i in 1 2 3 4 5; do kubectl create configmap "c$i" -n api-fresh >/dev/null || fail "create configmap"; done
until_true 10 "kube-root-ca.crt" kubectl get configmap kube-root-ca.crt -n api-fresh
page=$(api "/api/v1/namespaces/api-fresh/configmaps?limit=2")
expect "first page" '^2 4 c1 c2$' "$(jq -r '[(.items | length), .metadata.remainingItemCount, .items[].metadata.name] | join(" ")' <<<"$page")"
revision=$(jq -r .metadata.resourceVersion <<<"$page")
token=$(jq -r .metadata.continue <<<"$page")
kubectl delete configmap c4 -n api-fresh >/dev/null
page=$(api "/api/v1/namespaces/api-fresh/configmaps?limit=2&continue=$token")
expect "second page, as of the first" "^$revision c3 c4\$" "$(jq -r '[.metadata.resourceVersion, .items[].metadata.name] | join(" ")' <<<"$page")"
last=$(jq -r .metadata.continue <<<"$page")
page=$(api "/api/v1/namespaces/api-fresh/configmaps?continue=$last")
expect "last page" "^$revision null c5 kube-root-ca.crt\$" "$(jq -r '[.metadata.resourceVersion, (.metadata.continue | tostring), .items[].metadata.name] | join(" ")' <<<"$page")"
rsctl compact "$(rsctl get --prefix --count-only -w json /registry/ | jq .header.revision)" >/dev/null || fail "compact"
page=$(api "/api/v1/namespaces/api-fresh/configmaps?limit=2&continue=$token")
expect "an expired token" '^410 Expired$' "$(jq -r '[.code, .reason] | join(" ")' <<<"$page")"
again=$(jq -r .metadata.continue <<<"$page")
page=$(api "/api/v1/namespaces/api-fresh/configmaps?limit=2&continue=$again")
exec {remembered}<&-
expect "goes on with what is there" '^c3 c5$' "$(jq -r '[.items[].metadata.name] | join(" ")' <<<"$page")"

step "watches"
events=$(api "/api/v1/namespaces/api-fresh/configmaps?watch=true&resourceVersion=$revision&allowWatchBookmarks=true&timeoutSeconds=1")
expect "what the cache still has, though the store forgot it" '^\{"type":"DELETED".*"name":"c4"' "$events"
now=$(api /api/v1/namespaces/api-fresh/configmaps | jq -r .metadata.resourceVersion)
events=$(api "/api/v1/namespaces/api-fresh/configmaps?watch=true&resourceVersion=$now&allowWatchBookmarks=true&timeoutSeconds=1")
expect "a bookmark before the end" '^\{"type":"BOOKMARK","object":\{"kind":"ConfigMap","apiVersion":"v1","metadata":\{"resourceVersion":"[0-9]+"' "$events"

step "dry runs change nothing"
before=$(api /api/v1/namespaces/api-fresh/configmaps | jq -c '[.items[] | [.metadata.name, .metadata.resourceVersion]]')
expect "create" 'configmap/dry created' "$(kubectl create configmap dry -n api-fresh --dry-run=server 2>&1)"
expect "delete" 'deleted' "$(kubectl delete configmap c1 -n api-fresh --dry-run=server 2>&1)"
expect "patch" 'patched' "$(kubectl patch configmap c1 -n api-fresh -p '{"data":{"a":"1"}}' --dry-run=server 2>&1)"
expect "label" 'labeled' "$(kubectl label configmap c1 -n api-fresh a=b --dry-run=server 2>&1)"
expect "a delete's query" '^200$' "$(code "/api/v1/namespaces/api-fresh/configmaps/c1?dryRun=All" -X DELETE)"
[ "$before" = "$(api /api/v1/namespaces/api-fresh/configmaps | jq -c '[.items[] | [.metadata.name, .metadata.resourceVersion]]')" ] || fail "a dry run changed something"

step "finalizers and propagation"
kubectl patch configmap c1 -n api-fresh --type=merge -p '{"metadata":{"finalizers":["example.com/hold"]}}' >/dev/null || fail "finalizer"
out=$(api /api/v1/namespaces/api-fresh/configmaps/c1 -X DELETE)
expect "held" '^0 true$' "$(jq -r '[.metadata.deletionGracePeriodSeconds, (.metadata.deletionTimestamp != null)] | join(" ")' <<<"$out")"
expect "still there" '^200$' "$(code /api/v1/namespaces/api-fresh/configmaps/c1)"
kubectl patch configmap c1 -n api-fresh --type=merge -p '{"metadata":{"finalizers":null}}' >/dev/null || fail "without finalizer"
expect "gone with its last finalizer" '^404$' "$(code /api/v1/namespaces/api-fresh/configmaps/c1)"
owner=$(kubectl get configmap c2 -n api-fresh -o 'jsonpath={.metadata.uid}')
owned() { # name
    api /api/v1/namespaces/api-fresh/configmaps -o /dev/null -H 'Content-Type: application/json' --data-binary \
        "{\"metadata\":{\"name\":\"$1\",\"ownerReferences\":[{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"name\":\"c2\",\"uid\":\"$owner\",\"blockOwnerDeletion\":true}]}}"
}
gone() { [ "$(code "/api/v1/namespaces/api-fresh/configmaps/$1")" = 404 ]; }
orphaned() { [ "$(kubectl get configmap child -n api-fresh -o 'jsonpath={.metadata.ownerReferences}')" = "" ]; }
owned child
expect "orphan" '^200$' "$(code "/api/v1/namespaces/api-fresh/configmaps/c2?propagationPolicy=Orphan" -X DELETE)"
until_true 10 "the owner goes" gone c2
until_true 10 "the child stays, without owner" orphaned
kubectl create configmap c2 -n api-fresh >/dev/null || fail "create again"
owner=$(kubectl get configmap c2 -n api-fresh -o 'jsonpath={.metadata.uid}')
owned second
out=$(api "/api/v1/namespaces/api-fresh/configmaps/c2?propagationPolicy=Foreground" -X DELETE)
expect "foreground" '^foregroundDeletion$' "$(jq -r '.metadata.finalizers | join(" ")' <<<"$out")"
until_true 10 "the dependent goes" gone second
until_true 10 "the owner goes after it" gone c2

step "entity tags"
accept='Accept: application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList'
tag=$(api /api -H "$accept" -D - -o /dev/null | tr -d '\r' | sed -n 's/^ETag: //p')
expect "a tag" '^"[0-9A-F]{16}"$' "$tag"
expect "the same is not sent again" '^304$' "$(code /api -H "$accept" -H "If-None-Match: $tag")"
expect "another tag" '^200$' "$(code /api -H "$accept" -H 'If-None-Match: "0"')"
url=$(api /openapi/v3 | jq -r '.paths["apis/apps/v1"].serverRelativeURL')
heads=$(api "$url" -D - -o /dev/null)
expect "immutable under its hash" 'Cache-Control: public.*immutable' "$heads"
expect "tag of a document" "ETag: \"${url#*hash=}\"" "$heads"
heads=$(api "${url%hash=*}hash=0123" -D - -o /dev/null)
expect "a stale hash" ' 301 ' "$heads"
expect "is sent on" "Location: ${url%%\?*}\?hash=${url#*hash=}" "$heads"
echo "api: all of it holds"
