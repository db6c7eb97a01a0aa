# A cluster whose node has a disk of its own: 300 MiB and 12,000 inodes of ext4. Sourced after lib.sh with `own_mounts`.
needs containers loop-devices
node=$CLUSTER_DIR/data/node-1

release_disk() {
    local status=$?
    end_helpers
    keelson stop node-1 >/dev/null 2>&1
    umount -l "$node"
    return "$status"
}
new_disk() { # directory
    local file
    mkdir -p "$1" && file=$(mktemp "$work/disk-XXXXXX") && truncate -s 300M "$file" &&
        mkfs.ext4 -q -m 0 -b 4096 -N "${disk_inodes:-12000}" "$file" && mount -o loop "$file" "$1" || fail "the disk"
}
small_disk_up() { # with `second_disk` set, that directory gets another disk
    local out
    tools/images.sh build/images >/dev/null || fail "tools/images.sh"
    mkdir -p "$work/signals"
    [ -n "${KEELSON_KUBELET_CONFIG:-}" ] || configure_agent ''
    trap 'release_disk; cleanup' EXIT
    new_disk "$node"
    [ -z "${second_disk:-}" ] || new_disk "$second_disk"
    if on_containerd || [ "${E2E_AGENT:-}" = kubelet ]; then # on a host, its state is in /run
        mkdir -p "$node/containerd/state" && mount -t tmpfs state "$node/containerd/state" || fail "the state"
        # containerd imports a whole layout, and PostgreSQL in build/images would fill the disk.
        export CONTAINERD_IMAGES=$PWD/build/test-images
        tools/images.sh "$CONTAINERD_IMAGES" >/dev/null || fail "tools/images.sh"
    fi
    out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
}
# The thresholds are those of an installed node, unless the settings replace them.
configure_agent() { # settings of a KubeletConfiguration, in jq's syntax
    export KEELSON_KUBELET_CONFIG=$work/kubelet.json
    jq -n '{apiVersion: "kubelet.config.k8s.io/v1beta1", kind: "KubeletConfiguration",
        evictionHard: {"memory.available": "100Mi", "nodefs.available": "10%", "nodefs.inodesFree": "5%"}}'" + {$1}" \
        >"$KEELSON_KUBELET_CONFIG" || fail "the configuration"
}
free_mib() { df --output=avail -m "$node" | tail -n 1 | tr -d ' '; }
has_free_mib() { [ "$(free_mib)" -ge "$1" ]; }

# Prints a pod with the emptyDir /scratch. It logs its name, counts its starts, and runs its script after `trigger`.
waiting_pod() { # name, script, restart policy, resources
    cat <<YAML
---
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  restartPolicy: ${3:-Always}
  terminationGracePeriodSeconds: 0
  volumes: [{name: scratch, emptyDir: {}}, {name: signals, hostPath: {path: $work/signals}}]
  containers:
  - name: main
    image: keelson/demo:1
    resources: {${4:-}}
    volumeMounts: [{name: scratch, mountPath: /scratch}, {name: signals, mountPath: /signals}]
    command:
    - sh
    - -c
    - |
      echo $1; echo >>/signals/$1.starts
      until [ -e /signals/$1 ]; do sleep 1; done
      $2
      touch /signals/$1.done; exec sleep 10000
YAML
}
trigger() { touch "$work/signals/$1"; }
starts() { wc -l <"$work/signals/$1.starts"; }
outcome() { kubectl get pod "$1" -o 'jsonpath={.status.phase} {.status.reason}: {.status.message}'; }
node_condition() { kubectl get node node-1 -o "jsonpath={.status.conditions[?(@.type==\"$1\")].status}"; }
evictions() { grep -c "evicting a pod" "$CLUSTER_DIR"/logs/node-1.nodeagent*; }
