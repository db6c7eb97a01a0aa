#!/usr/bin/env bash
# A static pod keeps running while its manifest cannot be read, also across a restart of the agent. Needs root.
#   tests/e2e/node/static_sources.sh [CASE...]
own_mounts=1
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
# keelson up has no flag for the agent's arguments.
mkdir "$work/bin" && ln -s "$bin"/* "$work/bin" && rm "$work/bin/"{keelson,nodeagent} && cp "$bin/keelson" "$work/bin"
printf '#!/bin/sh\nexec "%s" "$@" --file-check-frequency=200ms\n' "$bin/nodeagent" >"$work/bin/nodeagent"
chmod +x "$work/bin/nodeagent" || fail "wrap the agent"
bin=$work/bin
export KEELSON_IMAGES=$PWD/build/images
manifests=$CLUSTER_DIR/data/node-1/manifests log=$CLUSTER_DIR/logs/node-1.nodeagent.log
identity() {
    kubectl get pod kept-node-1 -o 'jsonpath={.metadata.uid} {.status.containerStatuses[0].containerID}'
}
in_node() { nsenter -m -t "$(cat "$CLUSTER_DIR/data/node-1/mounts.pid")" "$@" || fail "$*"; }
new_lines() { tail -n "+$((lines + 1))" "$log"; }
survives() { # what the agent logs
    lines=$(wc -l <"$log")
    until_output 10 "the agent reports it" "$1" new_lines
    kill_agent
    until_output 20 "the next agent keeps the pod" "keeping a static pod" new_lines
}

case_empty() {
    : >"$work/pod.yaml"
    survives "invalid static pod manifest"
    cp "$work/original" "$work/pod.yaml"
}
case_dangling() {
    rm "$work/pod.yaml"
    survives "invalid static pod manifest"
    cp "$work/original" "$work/pod.yaml"
}
case_fifo() {
    mkfifo "$work/fifo" && mv "$work/fifo" "$work/pod.yaml"
    survives "invalid static pod manifest"
    cp --remove-destination "$work/original" "$work/pod.yaml"
}
case_unmounted() {
    in_node umount -l "$manifests"
    survives "is not mounted"
    in_node mount --bind "$work/disk" "$manifests"
}

step "a manifest behind a link, in a mounted directory"
cat >"$work/original" <<END
---
{apiVersion: v1, kind: Pod, metadata: {name: kept, labels: {app: kept}},
 spec: {terminationGracePeriodSeconds: 0, containers: [{name: main, image: "keelson/demo:1"}]}}
END
mkdir -p "$manifests" "$work/disk" && cp "$work/original" "$work/pod.yaml" && ln -s "$work/pod.yaml" "$work/disk"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
in_node mount --bind "$work/disk" "$manifests"
until_true 30 "it runs" running app=kept 1
first=$(identity)

[ $# -gt 0 ] || set -- empty dangling fifo unmounted
for case in "$@"; do
    step "$case"
    "case_$case"
    until_output 10 "the manifest is read again" "running a static pod" new_lines
    until_true 10 "its container responds" kubectl exec kept-node-1 -- true
    [ "$(identity)" = "$first" ] || fail "the pod or its mirror was replaced"
done

step "a kept pod stops once its manifest is known to be gone"
: >"$work/pod.yaml"
survives "invalid static pod manifest"
rm "$work/disk/pod.yaml"
until_true 20 "its mirror is gone" is_gone pod kept-node-1
until_true 20 "its directory is gone" bash -c '! compgen -G "$0/run/*"' "$CLUSTER_DIR/data/node-1"

step "the path is one file"
in_node umount -l "$manifests"
rmdir "$manifests" && cp "$work/original" "$manifests" || fail "replace the directory"
until_true 30 "it runs" running app=kept 1
