# Stories on containerd: with E2E_RUNTIME=containerd (tests/e2e/lib/lib.sh), each node of a cluster has one of its own. Programs are
# taken from a folder in which `nodeagent` starts it first, with files, mounts and network of the node. Sourced.
containerd_bin() { # folder for the programs; theirs is $bin; another agent than ours; other images than build/images
    local program
    for program in containerd ctr runc jq; do
        command -v "$program" >/dev/null || fail "$program is missing: run make deps"
    done
    mkdir -p "$1"
    for program in "$bin"/*; do ln -s "$(readlink -f "$program")" "$1"; done
    rm "$1/keelson" "$1/nodeagent"
    cp "$(readlink -f "$bin/keelson")" "$1/keelson" # which finds the others beside itself
    sed "s|@REAL@|$(readlink -f "${2:-$bin/nodeagent}")|; s|@IMAGES@|${3:-$PWD/build/images}|" tests/support/containerd_node.sh >"$1/nodeagent"
    chmod +x "$1/nodeagent"
    export KEELSON_IMAGES=$PWD/build/images
    cp "$(readlink -f "$bin/..")/csi-driver" "$1/.." # which containers get with the folder that it is in
}
containerd_trusts() { # host:port of a registry without TLS
    local node folder
    for node in "$CLUSTER_DIR"/data/node-*; do
        folder=$node/containerd/registries/$1
        mkdir -p "$folder"
        printf 'server = "http://%s"\n[host."http://%s"]\n  capabilities = ["pull", "resolve"]\n' "$1" "$1" >"$folder/hosts.toml"
    done
}
containerd_mounts() { # pod, command: among the mounts of the pod's node
    local node
    node=$(kubectl get pod "$1" -o 'jsonpath={.spec.nodeName}')
    nsenter -t "$(cat "$CLUSTER_DIR/data/$node/containerd/mounts.pid")" -m "${@:2}"
}
# What a node's containerd has: arguments of ctr.
containerd_ask() { # node, arguments
    local folder=$CLUSTER_DIR/data/$1/containerd
    ctr --address "$folder/sock" --namespace k8s.io "${@:2}"
}
containerd_start() { # node: after it was killed
    local folder=$CLUSTER_DIR/data/$1/containerd mounts cgroup
    read -r mounts <"$folder/mounts.pid"
    cgroup=/sys/fs/cgroup/$(sed -nE 's,^[0-9]+:(pids):,\1,p' "/proc/$mounts/cgroup")
    [ "$cgroup" != /sys/fs/cgroup/ ] || cgroup+=$(sed -n 's/^0:://p' "/proc/$mounts/cgroup")
    # What it starts belongs to the node, and ends with it.
    (echo "$BASHPID" >"$cgroup/cgroup.procs" && exec nsenter -t "$mounts" -m -n containerd --config "$folder/config.toml") >>"$folder/log" 2>&1 &
    echo "$!" >"$folder/pid"
    helpers+=("$!")
    until_true 20 "containerd serves" containerd_ask "$1" version
}
