# Gives a host of tests/e2e/lib/hosts.bash its own processes, mounts, name and copy of the root file system. Kubernetes' tests enter the
# mounts of a node's first process and change its files, which must not be the machine's. Sourced after hosts.bash and registry.bash.
# shellcheck shell=bash disable=SC2154 # lib.sh and hosts.bash set the variables
firsts=() devices=() # by host: its first process; the device number of its files

# The first process. It reaps orphans, as a shell does while it waits.
cat >"$work/first" <<'FIRST'
set -e
layers=$1 root=$1/root
hostname "$2"
# The storage tests allocate dozens of gigabytes and write little of them. In a sparse file that costs nothing.
truncate -s 200G "$layers.disk"
mkfs.ext4 -q -O ^has_journal -E lazy_itable_init "$layers.disk"
mount -o loop,nobarrier,noinit_itable "$layers.disk" "$layers"
mkdir "$layers"/{upper,work,root}
mount -t overlay -o "lowerdir=/,upperdir=$layers/upper,workdir=$layers/work" overlay "$root"
mount -t proc proc "$root/proc"
mount -t tmpfs tmpfs "$root/run"
mount -t sysfs sysfs "$root/sys"
for directory in /sys/fs/cgroup /dev; do mount --rbind "$directory" "$root$directory"; done
for directory in "${@:3}"; do mkdir -p "$root$directory" && mount --bind "$directory" "$root$directory"; done
cd "$root"
pivot_root . mnt
umount -l /mnt
mount --make-rshared /
touch /run/booted
while :; do sleep 3600 & wait; done
FIRST

has_booted() { firsts[$1]=$(pgrep -P "$2") && [ -e "/proc/${firsts[$1]}/root/run/booted" ]; } # host, the parent of its first process
boot_node() {                                                                                 # host, name
    mkdir "$work/layers-$1"
    nsenter --net="/run/netns/$name-$1" unshare --mount --uts --ipc --pid --fork --kill-child --propagation private \
        bash "$work/first" "$work/layers-$1" "$2" "$work" "$PWD" "$(realpath "${KEELSON_BIN:-.}")" >"$work/first-$1.log" 2>&1 </dev/null &
    disown # or the shell reports its end
    until_true 20 "host $1 is on" has_booted "$1" "$!"
    devices[$1]=$(on "$1" sh -c 'touch /booted && stat -c %Hd:%Ld /booted')
}

on() { # host, command
    if [ -n "${firsts[$1]:-}" ]; then
        nsenter --target "${firsts[$1]}" --net --mount --uts --ipc --pid --wdns="$PWD" "${@:2}"
    else
        nsenter --net="/run/netns/$name-$1" "${@:2}"
    fi
}

# Nodes pull every image from one registry, which mirrors each host that an image names.
serve_images() { # OCI layout, the hosts that are nodes
    local names image host i folder
    mkdir -p "$HOME/.config/containers"
    registry_start "$network.254:5000" public
    names=$(jq -r '.manifests[].annotations["org.opencontainers.image.ref.name"]' "$1/index.json")
    for image in $names; do registry_push "oci:$1:$image" "$image" >/dev/null || fail "cannot push $image"; done
    for host in $(cut -d / -f 1 <<<"$names" | sort -u); do
        printf '[[registry]]\nprefix = "%s"\nlocation = "%s"\ninsecure = true\n' "$host" "$registry/$host" >>"$HOME/.config/containers/registries.conf"
        on_containerd || continue
        for i in "${@:2}"; do
            folder=$work/$i/data/node
            mkdir -p "$folder/containerd/registries/$host"
            printf '[host."http://%s/v2/%s"]\n  capabilities = ["pull", "resolve"]\n  override_path = true\n' "$registry" "$host" \
                >"$folder/containerd/registries/$host/hosts.toml"
        done
    done
}

# Loop devices belong to the machine, and outlast the host whose files they hold. `leave` has ended the hosts' processes.
release_loops() {
    local device status=$?
    for device in "${devices[@]}"; do
        losetup --noheadings --output NAME,BACK-MAJ:MIN | awk -v device="$device" '$2 == device { print $1 }' | xargs -r losetup --detach
    done
    return "$status"
}
trap 'leave; release_loops; cleanup' EXIT
