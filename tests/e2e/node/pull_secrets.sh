#!/usr/bin/env bash
# Images of a registry that wants a password: by a pod's own Secret, by that of its ServiceAccount, by the node's file. Images with the
# layers and references that real ones have. Then one for several architectures, whose layers are compressed with zstd. Needs root.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/registry.bash
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
mkdir -p "$HOME/.config/containers" # read by every pull
out=$(keelson up --masters 1 --nodes 2 2>&1) || fail "keelson up: $out"
network=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1)
trust_registry() {
    printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' "$registry" >>"$HOME/.config/containers/registries.conf"
    if on_containerd; then containerd_trusts "$registry"; fi
}
registry_start "$network.254:5000"
trust_registry
for version in 2 1; do digest=$(registry_push "oci:build/images:keelson/demo:$version" "keelson/demo:$version" --format v2s2) || fail "push"; done
until_true 20 "the default account" kubectl get serviceaccount default
pod() { # name, more of its spec, image
    echo "{\"apiVersion\": \"v1\", \"kind\": \"Pod\", \"metadata\": {\"name\": \"$1\"}, \"spec\": {$2 \"containers\": [
      {\"name\": \"main\", \"image\": \"$registry/${3:-keelson/demo:1}\", \"imagePullPolicy\": \"Always\", \"command\": [\"sleep\", \"1000\"]}]}}"
}
runs() { [ "$(kubectl get pod "$1" -o 'jsonpath={.status.phase}')" = Running ]; }

step "without a password, and with the wrong one"
kubectl create secret docker-registry wrong --docker-server="$registry" --docker-username=ann --docker-password=x >/dev/null || fail "secret"
{ pod stranger "" && pod guesser '"imagePullSecrets": [{"name": "wrong"}, {"name": "lost"}],'; } | kubectl create -f - >/dev/null || fail "create"
refused() { kubectl get events | grep -E "Failed +pod/$1 +Failed to pull image .*(401|unauthorized|authentication required|no basic auth)"; }
until_true 20 "no password" refused stranger
until_true 20 "a wrong one" refused guesser
names_lost() { kubectl get events | grep -E "FailedToRetrieveImagePullSecret +pod/guesser +.*\(lost\)"; }
until_true 5 "a Secret that is not there" names_lost

step "with a Secret"
kubectl create secret docker-registry right --docker-server="$registry" --docker-username=ann --docker-password=sesame >/dev/null || fail "secret"
unmounted='"volumes": [{"name": "v", "image": {"reference": "missing:1", "pullPolicy": "Never"}}],'
pod guest '"nodeName": "node-1", "imagePullSecrets": [{"name": "right"}, {"name": "lost"}],'"$unmounted" |
    kubectl create -f - >/dev/null || fail "create"
until_true 20 "the pod's own" runs guest
refuse_output "a missing Secret that the pull did not need" "FailedToRetrieveImagePullSecret +pod/guest" kubectl get events
image_id() { kubectl get pod "$1" -o 'jsonpath={.status.containerStatuses[0].imageID}'; }
expect "imageID is the registry's digest" "^$registry/keelson/demo@$digest$" "$(image_id guest)"

step "images as volumes"
shelf() { # name, more of its spec, pull policy
    kubectl create -f - >/dev/null <<<"---
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {nodeName: node-1, $2 volumes: [{name: a, image: {reference: '$registry/keelson/demo:1', pullPolicy: $3}},
  {name: unused, image: {reference: '$registry/missing:1'}},
  {name: b, image: {reference: '$registry/keelson/demo:1', pullPolicy: $3}}], containers: [{name: main, image: 'keelson/demo:1',
  imagePullPolicy: Never, volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /b}]}]}}" || fail "create"
}
shelf reader "imagePullSecrets: [{name: right}]," Always && shelf peeker "" Never
until_true 20 "with the Secret" runs reader
kubectl exec reader -- cmp /a/bin/demo /b/bin/demo || fail "the volumes' files"
until_output 20 "without it" 'FailedMount +pod/peeker .*is not present' kubectl get events
kubectl delete pod reader peeker --grace-period 1 >/dev/null || fail "delete"

step "the pulled image is only for pods with these credentials"
local_pod() { pod "$1" "\"nodeName\": \"node-1\", $3" | sed "s/Always/$2/"; } # name, pull policy, more of its spec
kubectl create secret docker-registry copy --docker-server="$registry" --docker-username=ann --docker-password=sesame >/dev/null || fail "secret"
{ local_pod borrower IfNotPresent "" && local_pod sneak Never "" && local_pod friend Never '"imagePullSecrets": [{"name": "copy"}],'; } |
    kubectl create -f - >/dev/null || fail "create"
until_true 20 "the registry decides" refused borrower
until_output 20 "it counts as absent" ErrImageNeverPull kubectl get pod sneak
until_output 20 "the Events" 'ErrImageNeverPull +pod/sneak' kubectl get events
until_output 20 "also with IfNotPresent" 'Pulling +pod/borrower' kubectl get events
until_output 60 "the cause stays in the status" '^Back-off pulling.*: ErrImagePull: .' \
    kubectl get pod stranger -o 'jsonpath={..waiting.message}'
until_true 20 "the same password in another Secret" runs friend
if on_containerd; then
    id=$(skopeo inspect --raw --tls-verify=false --creds ann:sesame "docker://$registry/keelson/demo:1" |
        jq -r .config.digest)
    for name in "$id" "${id:0:19}" "${id:7:12}"; do
        local_pod "id-${#name}" Never "" | sed "s,$registry/keelson/demo:1,$name," | kubectl create -f - >/dev/null ||
            fail "create"
        until_output 20 "also as $name" ErrImageNeverPull kubectl get pod "id-${#name}"
    done
fi
kubectl delete pod borrower sneak friend --now >/dev/null 2>&1 || fail "delete"

step "a stale Secret before one with a wildcard and without the field auth; the unchanged manifest is not downloaded"
kubectl create secret generic plain --type kubernetes.io/dockerconfigjson \
    --from-literal=.dockerconfigjson="{\"auths\": {\"$network.*:5000/\": {\"username\": \"ann\", \"password\": \"sesame\"}}}" >/dev/null || fail "secret"
requests() { grep -cE "\"$1 /v2/keelson/demo/manifests/[^ ]+ HTTP/1.1\" 200 " "$work/registry-access.log"; }
gets=$(requests GET) heads=$(requests HEAD)
pod second '"nodeName": "node-1", "imagePullSecrets": [{"name": "wrong"}, {"name": "plain"}],' | kubectl create -f - >/dev/null || fail "create"
until_true 20 "it runs" runs second
expect "manifest requests" "^0 GET, 1 HEAD$" "$(($(requests GET) - gets)) GET, $(($(requests HEAD) - heads)) HEAD"

step "repeated layers and layers without their directories, by tag and digest"
bash tests/support/layer_shapes.sh build/images "$work/shapes" || fail "layer_shapes.sh"
for name in other shapes; do
    digest=$(registry_push "oci:$work/shapes:$name" "$name:1") || fail "push"
    pod "$name" '"nodeName": "node-1", "imagePullSecrets": [{"name": "right"}],' "$name:no-such-tag@$digest" | kubectl create -f - >/dev/null || fail "create"
    until_true 20 "$name runs" runs "$name"
done
expect "its imageID" "^$registry/shapes@$digest$" "$(image_id shapes)"
owners() { kubectl exec "$1" -- stat -c '%n %a %u:%g' "${@:2}" | xargs; }
expect "directories as the lower layers have them" "^/tmp 1777 0:0 /home/app 750 1001:1002 /one 644 0:0 /run/pid 644 0:0$" "$(owners shapes /tmp /home/app /one /run/pid)"
expect "the same layer on another base" "^/home/app 750 7:8$" "$(owners other /home/app)"

step "for a volume, and with the Secret of a ServiceAccount"
if ! on_containerd; then # which mounts no images
    pod viewer "\"imagePullSecrets\": [{\"name\": \"right\"}], \"volumes\": [{\"name\": \"v\", \"image\": {\"reference\": \"$registry/keelson/demo:2\"}}]," |
        sed 's/"command"/"volumeMounts": [{"name": "v", "mountPath": "\/v"}], "command"/' | kubectl create -f - >/dev/null || fail "create"
    until_true 20 "for an image that is a volume, too" runs viewer
fi
kubectl patch serviceaccount default -p '{"imagePullSecrets": [{"name": "right"}]}' >/dev/null || fail "patch"
pod member "" | kubectl create -f - >/dev/null || fail "create"
until_true 20 "its account's" runs member
refuse "a password on disk" . "$(grep -rls sesame "$CLUSTER_DIR"/data/node-*)"

step "with the node's own file"
kubectl patch serviceaccount default --type=json -p '[{"op": "remove", "path": "/imagePullSecrets"}]' >/dev/null || fail "patch"
echo "{\"auths\": {\"$registry\": {\"auth\": \"$(printf ann:sesame | base64)\"}}}" >"$CLUSTER_DIR/data/node-2/kubelet/config.json"
pod local '"nodeName": "node-2",' | kubectl create -f - >/dev/null || fail "create"
until_true 20 "it runs" runs local

step "layers in zstd, of an image for several architectures"
layout=$work/layout
skopeo copy --quiet --dest-compress --dest-compress-format zstd oci:build/images:keelson/demo:1 "oci:$layout:keelson/demo:zstd" || fail "compress"
jq -c --arg here "$(dpkg --print-architecture)" '.manifests[0] | del(.annotations) | {schemaVersion: 2, mediaType: "application/vnd.oci.image.index.v1+json",
    manifests: [. + {digest: ("sha256:" + "0" * 64), platform: {os: "linux", architecture: "s390x"}}, . + {platform: {os: "linux", architecture: $here}}]}' \
    "$layout/index.json" >"$work/all" || fail "an index"
digest=$(sha256sum <"$work/all" | cut -d" " -f1)
cp "$work/all" "$layout/blobs/sha256/$digest"
jq -c --arg digest "sha256:$digest" --argjson size "$(stat -c %s "$work/all")" '.manifests += [{mediaType: "application/vnd.oci.image.index.v1+json", digest: $digest,
    size: $size, annotations: {"org.opencontainers.image.ref.name": "keelson/demo:1"}}]' "$layout/index.json" >"$work/index" && mv "$work/index" "$layout/index.json"
python3 tests/support/registry.py "$layout" "$network.254" "$work/registry.port" >>"$work/registry.log" 2>&1 &
helpers+=("$!")
until_true 10 "a registry that serves an incomplete index" test -s "$work/registry.port"
registry=$network.254:$(cat "$work/registry.port")
trust_registry
pod packed "" | kubectl create -f - >/dev/null || fail "create"
until_true 20 "it runs" runs packed
expect "imageID is the digest of the index" "^$registry/keelson/demo@sha256:$digest$" "$(image_id packed)"
