#!/usr/bin/env bash
# The node's programs of 1.2.0 are replaced by ours while its containers run, and then rolled back. The containers keep
# running, and each agent serves, restarts and deletes the pods of the other. Each agent also pulls images and starts
# pods between the installation and its restart. What 1.2.0 has taken over from releases before 1.0 is simulated, by
# editing its records. Needs root, and the history for tests/released/build.sh.
old=$(tests/released/build.sh) || exit # before the home becomes another
own_mounts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/kubelet_pods.bash
tools/images.sh build/images >/dev/null && tests/support/configured.sh build/images "$work/images" || fail "the images"
ours=${KEELSON_BIN:-$PWD/build/release/bin} programs=$work/programs bin=$work/programs node=$CLUSTER_DIR/data/node-1
mkdir "$programs" && cp "$old"/* "$programs" || fail "copy 1.2.0"
if on_containerd; then
    containerd_bin "$work/wrapped/bin" "" "$work/images"
    bin=$work/wrapped/bin
fi
export KEELSON_IMAGES=$work/images

install_from() { # directory of programs
    rm -f "$programs"/{nodeagent*,netproxy} && cp "$1"/{nodeagent*,netproxy} "$programs" || fail "install $1"
}

containers() {
    kubectl get pod "$@" -o json |
        jq -c '.items[]? // . | [.metadata.name, (.status.containerStatuses[0] | .containerID, .restartCount, .state)]'
}

restart_node() {
    local proxy
    read -r proxy _ <"$CLUSTER_DIR/pids/node-1.netproxy" && kill "$proxy" || fail "no netproxy"
    until_true 20 "netproxy has exited" test ! -e "/proc/$proxy/exe"
    kill_agent
    until_true 30 "the agent serves" kubectl exec backup -- true
}

keeps_containers_at_restart() {
    local before
    before=$(containers)
    restart_node
    pod_with_volumes "after-$((++restarts))" node-1 # the agent has had time to restart the others
    kubectl delete pod "after-$restarts" >/dev/null || fail "delete"
    [ "$(containers)" = "$before" ] || fail "the containers have changed from $before to $(containers)"
}

pod() { # name, directory of its hostPath volume
    kubectl apply -f - >/dev/null <<YAML || fail "pod $1"
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  securityContext: {runAsUser: 999}
  volumes:
  - {name: host, hostPath: {path: $work/$2}}
  - {name: memory, emptyDir: {medium: Memory}}
  - {name: conf, configMap: {name: conf}}
  containers:
  - name: main
    image: test/named:1
    command: [sh, -c, "trap 'echo stop >>/memory/log; exit' INT; echo start >>/memory/log; while sleep 0.2; do :; done"]
    resources: {limits: {cpu: 200m, memory: 32Mi}}
    volumeMounts: [{name: host, mountPath: /host}, {name: memory, mountPath: /memory}, {name: conf, mountPath: /conf}]
YAML
    await_pod "$1"
}

serve_images() { # repositories
    local address
    address=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1).254
    mkdir -p "$work/registry" "$HOME/.config/containers" && ln -s "$PWD/build/images/blobs" "$work/registry/" &&
        jq --arg key org.opencontainers.image.ref.name '.manifests |= map(select(.annotations[$key] == "keelson/demo:1")
            | $ARGS.positional[] as $name | .annotations[$key] = $name + ":1")' --args "$@" \
            <build/images/index.json >"$work/registry/index.json" || fail "the registry's images"

    python3 tests/support/registry.py "$work/registry" "$address" "$work/registry.port" >"$work/registry.log" 2>&1 &
    helpers+=("$!")
    until_true 10 "the registry" test -s "$work/registry.port"
    registry=$address:$(<"$work/registry.port")
    printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' "$registry" >"$HOME/.config/containers/registries.conf"
}

pulls() { # a new repository, so that its layers are downloaded
    kubectl run "$1" --image "$registry/$1:1" --restart Never --command -- true >/dev/null || fail "pod $1"
    until_output 30 "$1 is pulled" '^Succeeded' kubectl get pod "$1" -o 'jsonpath={.status.phase} {..waiting.message}'
    kubectl delete pod "$1" >/dev/null || fail "delete"
}

inside() { kubectl exec "$1" -- sh -c "$2" 2>&1; }
state() { echo "$node/run/$(uid_of "$1")"; }
in_node() { nsenter -t "$(cat "$node/mounts.pid")" -m -n "$@"; }

has_restarted() { # pod, times
    until_output 60 "$1 has restarted" "^$2 true$" kubectl get pod "$1" -o 'jsonpath={..restartCount} {..ready}'
}

restarts_and_deletes() { # a pod of pod_with_volumes
    local uid
    uid=$(uid_of "$1")
    has_kubelet_directory "$1"
    inside "$1" 'touch /stop'
    has_restarted "$1" 1
    has_data "$1" || fail "the next container of $1 lacks data"
    replace_sandbox "$1"
    has_data "$1" || fail "the next sandbox of $1 lacks data"

    kubectl delete pod "$1" --timeout "$((30 * patience))s" >/dev/null || fail "$1 is not deleted"
    has_left_no_mount "$uid" "$1"
    until_true 20 "its directories are gone" test ! -e "$node/kubelet/pods/$uid" -a ! -e "$node/run/$uid"
}

shim_of() { readlink "/proc/$(cat "$(state "$1")/sandbox/shim.pid")/exe"; } # pod

network_fits_pods() {
    local pods names interfaces addresses
    pods=$(kubectl get pods -o name | wc -l) names=$(in_node ls /run/netns | wc -l)
    interfaces=$(in_node ip -o link show master cni0 | wc -l) addresses=$(find "$node/cni" -name '10.*' | wc -l)
    [ "$names $interfaces $addresses" = "$pods $pods $pods" ]
}

serves_running_container() { # pod
    local limit='{"cpu": "300m", "memory": "64Mi"}' id cgroup
    kubectl patch pod "$1" --subresource resize \
        -p '{"spec": {"containers": [{"name": "main",
            "resources": {"limits": '"$limit"', "requests": '"$limit"'}}]}}' >/dev/null ||
        fail "resize"
    id=$(kubectl get pod "$1" -o 'jsonpath={..containerID}')
    cgroup=$(tag | sed 's/^kn/keelson-/')/node-1/kubepods/pod$(uid_of "$1")/${id#*://}
    until_true 20 "the kernel has the new limit" grep -qsx 67108864 \
        "/sys/fs/cgroup/memory/$cgroup/memory.limit_in_bytes" "/sys/fs/cgroup/$cgroup/memory.max"

    kubectl patch configmap conf -p '{"data": {"key": "'"$1"'"}}' >/dev/null &&
        kubectl annotate pod "$1" refresh=now >/dev/null || fail "the ConfigMap"
    until_true 20 "its files follow the ConfigMap" kubectl exec "$1" -- grep "$1" /conf/key
}

# Such releases named a cgroup and a container without a hash, and gave a network namespace no name.
as_before_1_0() { # pod, record in its directory, jq filter
    local directory
    directory=$(state "$1")
    jq "$3" "$directory/$2" >"$work/record" && cp "$work/record" "$directory/$2" &&
        in_node ip netns delete "$(basename "$(<"$directory/sandbox/netns")")" && rm "$directory/sandbox/netns" ||
        fail "edit the records of $1"
    mapfile -t -O "${#replaced[@]}" replaced < <(awk 1 "$directory"/{sandbox,containers/main/0}/{shim.,}pid)
}

replaces_pods_of_earlier_releases() {
    local name pid before
    replaced=()
    as_before_1_0 old-sandbox sandbox/config.json '.linux.cgroupsPath |= sub("[0-9a-f]{64}$"; "sandbox")'
    as_before_1_0 old-container containers/main/0/meta.json ".id = \"$(uid_of old-container).main.0\" | del(.boot)"
    before=$(containers theirs-served)
    restart_node

    for name in old-sandbox old-container; do
        has_restarted "$name" 1
        until_output 10 "$name has stopped in order, and has its files" '^start stop start$' \
            inside "$name" 'xargs </memory/log'
    done
    for pid in "${replaced[@]}"; do until_true 10 "process $pid has exited" test ! -e "/proc/$pid/exe"; done
    until_true 20 "no address is left" network_fits_pods
    [ "$(containers theirs-served)" = "$before" ] || fail "a bystander was restarted"
    keeps_containers_at_restart
}

# Releases before 0.3 gave every user the group 0. The next one recorded the time of the upgrade.
keeps_group_of_old_volumes() {
    mkdir -m 0777 "$work"/{shared,own} && echo first >"$work/shared/file" && echo mine >"$work/own/file" &&
        chown 1001:0 "$work/shared/file" && chmod 660 "$work/shared/file" &&
        chown 999:0 "$work/own/file" && chmod 600 "$work/own/file" || fail "the files"
    echo "$(($(date +%s%3N) + 1))" >"$node/user-lookup-since"
    restart_node

    pod reader shared
    expect "another user's file" "^998 0 50 first second$" \
        "$(inside reader 'echo second >>/host/file && echo $(id -G) $(cat /host/file)')"
    until_output 10 "an event says so" "keeps the group that it had before the node's upgrade" \
        kubectl get events --field-selector involvedObject.name=reader,type=Warning
    pod owner own
    expect "a volume with only its own files" "^998 50 mine$" "$(inside owner 'echo $(id -G) $(cat /host/file)')"
    mkdir -m 0777 "$work/new" && install -m 0660 /dev/null "$work/new/file"
    pod fresh new
    expect "a volume from after the upgrade" "^998 50$" "$(inside fresh 'id -G')"
}

step "pods of 1.2.0"
restarts=0
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
kubectl create configmap conf --from-literal=key=old >/dev/null && mkdir "$work/empty" || fail "the volumes"
backup_agent node-1
pod_with_volumes theirs node-1
on_containerd || for name in theirs-served old-sandbox old-container; do pod "$name" empty; done
on_containerd || serve_images upgrading rolling-back

step "the upgrade"
install_from "$ours"
on_containerd || pulls upgrading
pod_with_volumes before-restart node-1
keeps_containers_at_restart
restarts_and_deletes theirs
restarts_and_deletes before-restart
pod_with_volumes ours node-1
if ! on_containerd; then # which has its own shims, IDs and groups
    expect "the shim's program" '/nodeagent-shim$' "$(shim_of ours)"
    serves_running_container theirs-served
    step "pods of releases before 1.0 are replaced"
    replaces_pods_of_earlier_releases
    step "their volumes stay accessible"
    keeps_group_of_old_volumes
fi

step "the rollback"
install_from "$old"
on_containerd || pulls rolling-back
pod_with_volumes without-shim node-1
keeps_containers_at_restart
restarts_and_deletes ours
restarts_and_deletes without-shim
if ! on_containerd; then
    serves_running_container fresh
    container=$(cat "$(state owner)/containers/main/0/pid")
    kill -9 "$(cat "$(state owner)/containers/main/0/shim.pid")"
    until_true 20 "a container without its shim is deleted" test ! -e "/proc/$container/ns/net"
    kubectl delete pod fresh owner >/dev/null || fail "delete"
    until_true 20 "no address is left" network_fits_pods
fi
echo "node_upgrade: passed"
