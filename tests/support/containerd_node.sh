#!/usr/bin/env bash
# Stands in place of the node agent's program in stories on containerd (tests/e2e/lib/containerd.bash): starts the node's containerd
# where none runs, among mounts that only this node has, and becomes the agent, which is told of it.
set -euo pipefail
real=@REAL@ images=${CONTAINERD_IMAGES:-@IMAGES@}
alive() { [ -s "$1" ] && readlink "/proc/$(cat "$1")/ns/mnt" >/dev/null; } # a process that was killed has none
# containerd outlives `keelson down`, and its mounts stand for those of the host.
if [ "$1" = leave ] && alive "$2/containerd/mounts.pid"; then
    inside=(nsenter -t "$(cat "$2/containerd/mounts.pid")" -m)
    "${inside[@]}" test ! /var/log -ef "$2/logs" || "${inside[@]}" umount -l /var/log # only covered on a shared host
    exec "${inside[@]}" "$real" "$@"
fi
[[ $1 == --* ]] || exec "$real" "$@" # one of its commands, such as `image`
arguments=("$@")
for ((i = 0; i < $#; i++)); do [ "${arguments[i]}" != --root ] || root=${arguments[i + 1]}; done
[ -n "${root:-}" ] || exec "$real" "$@" # keelson checks arguments
folder=$root/containerd
networks=${0%/*}.cni/${root//\//_} # the node's /etc/cni/net.d, which outlives its data directory

if ! alive "$folder/mounts.pid"; then
    rm -f "$folder/mounts.pid" "$folder/pid"
    mkdir -p "$folder" "$networks" /etc/cni/net.d
    (echo -999 >/proc/self/oom_score_adj) 2>/dev/null && restricted=false || restricted=true # lowering it needs CAP_SYS_RESOURCE
    cat >"$folder/config.toml" <<TOML
version = 2
root = "$folder/root"
state = "$folder/state"
disabled_plugins = ["io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.zfs", "io.containerd.snapshotter.v1.devmapper"]
[grpc]
address = "$folder/sock"
[plugins."io.containerd.internal.v1.opt"]
path = "$folder/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/keelson/pause:1"
restrict_oom_score_adj = $restricted
[plugins."io.containerd.grpc.v1.cri".registry]
config_path = "$folder/registries"
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "${CONTAINERD_BIN_DIR:-/usr/lib/cni}"
${CONTAINERD_CONFIG:-}
TOML
    # Shared among themselves, as a machine's are: what the agent mounts is there for containers. Shims keep their sockets in /run/containerd.
    if [ -n "${CONTAINERD_ON_HOST:-}" ]; then # the node has a host of its own
        echo 1 >"$folder/mounts.pid"
    else
        unshare -m --propagation private sh -c "mount --make-rshared / && mkdir -p /run/containerd /run/netns && mount -t tmpfs none /run/containerd &&
            mount -t tmpfs none /run/netns &&
            mount --bind '$networks' /etc/cni/net.d && echo \$\$ >'$folder/mounts.pid' && exec sleep infinity" &
    fi
    until alive "$folder/mounts.pid"; do
        kill -0 "$!" # set -e ends the wait for a process that has failed
        sleep 0.02
    done
fi
if ! alive "$folder/pid"; then
    nsenter -t "$(cat "$folder/mounts.pid")" -m containerd --config "$folder/config.toml" >>"$folder/log" 2>&1 &
    echo "$!" >"$folder/pid"
    until ctr --address "$folder/sock" version >/dev/null 2>&1; do
        kill -0 "$!" 2>/dev/null || { echo "containerd has exited: $(tail -n 3 "$folder/log")" >&2 && exit 1; }
        sleep 0.05
    done
fi
blobs_of() { # the file of an index or a manifest
    local blob
    jq -r '(.config // empty, .layers[]?).digest | "blobs/" + sub(":"; "/")' "$1"
    for blob in $(jq -r '.manifests[]?.digest | "blobs/" + sub(":"; "/")' "$1"); do
        echo "$blob" && blobs_of "$images/$blob"
    done
}
# `keelson up` is waiting meanwhile. Other tests add PostgreSQL to the layout at any time, which is 450 MB to unpack.
if [ ! -e "$folder/imported" ]; then
    mkdir -p "$folder/layout"
    jq '.manifests |= map(.annotations["org.opencontainers.image.ref.name"] as $name |
        select($name != "keelson/postgres:1") | .annotations["io.containerd.image.name"] = "docker.io/" + $name)' \
        "$images/index.json" >"$folder/layout/index.json"
    blobs_of "$folder/layout/index.json" | sort -u | tar -cC "$folder/layout" index.json -C "$images" oci-layout -T - |
        ctr --address "$folder/sock" --connect-timeout 10m --namespace k8s.io images import - >/dev/null
    touch "$folder/imported"
fi
# The imported images cannot be pulled again, so a full disk of the machine must not cost them.
exec nsenter -t "$(cat "$folder/mounts.pid")" -m --wd="$PWD" "$real" --image-gc-high-threshold "${CONTAINERD_GC_PERCENT:-100}" \
    "$@" --container-runtime-endpoint "unix://$folder/sock"
