#!/usr/bin/env bash
# A node that lacks inodes removes all unused images, and evicts no pod. The images of finished init containers stay,
# whichever agent has started them. Needs root.
own_mounts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/registry.bash
. tests/e2e/lib/small_disk.bash

push() { # name, number of its own files
    mkdir -p "$work/files/$1" && (cd "$work/files/$1" && seq "$2" | xargs touch) &&
        tar -C "$work/files" -cf "$work/layer.tar" "$1" &&
        skopeo copy --quiet oci:build/images:keelson/demo:1 "oci:$work/layout:$1" &&
        umoci raw add-layer --image "$work/layout:$1" "$work/layer.tar" &&
        registry_push "oci:$work/layout:$1" "$1:1" >/dev/null || fail "push $1"
}
start() { # a pod whose init container has the image of that name
    kubectl create -f - >/dev/null <<<"---
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {terminationGracePeriodSeconds: 0,
  initContainers: [{name: init, image: '$registry/$1:1', command: ['true']}],
  containers: [{name: main, image: 'keelson/demo:1', command: [sleep, '1000']}]}}" &&
        kubectl wait "pod/$1" --for=condition=Ready --timeout=120s >/dev/null || fail "$1 does not run"
}
pulled() {
    kubectl get node node-1 -o json | jq -r '.status.images[].names[]' | sed -n "s,^$registry/\(.*\):1\$,\1,p" |
        sort | xargs
}
free_inodes() { stat -f -c %d "$node"; }

step "up: the node wants 3000 free inodes"
configure_agent 'evictionHard: {"nodefs.inodesFree": "3000"}, nodeStatusUpdateFrequency: "1s"'
export CONTAINERD_GC_PERCENT=99
small_disk_up
registry_start "$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1).254:5000" public
mkdir -p "$HOME/.config/containers"
printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' "$registry" >"$HOME/.config/containers/registries.conf"
if on_containerd; then containerd_trusts "$registry"; fi

step "two pods run, and three have left their images"
for name in a b c; do push "$name" 800 && start "$name"; done
kubectl delete pod a b c >/dev/null || fail "delete"
push earlier 1 && start earlier
kill_agent
push later 1 && start later
until_output 90 "the images" '^a b c earlier later$' pulled
sleep 125 # a new image stays for two minutes in any case

step "the shortage is larger than two of them"
mkdir "$node/ballast" && (cd "$node/ballast" && seq $(($(free_inodes) - 1000)) | xargs touch) || fail "ballast"
until_output 90 "the images" '^earlier later$' pulled
sleep 25 # two checks
[ "$(free_inodes)" -gt 3000 ] || fail "only $(free_inodes) inodes are free"
expect "the pods" '^Running Running$' "$(kubectl get pods -o 'jsonpath={.items[*].status.phase}')"
expect "the images" '^earlier later$' "$(pulled)"
