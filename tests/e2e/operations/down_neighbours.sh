#!/usr/bin/env bash
# keelson down removes its own files, and leaves those that an operator keeps beside them. Needs root.
#   SCENARIOS="plain linked_node …" selects the scenarios
. tests/e2e/lib/lib.sh
hosts=1
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash
data=$work/1/data disk=$work/disk

init() { succeeds 1 init --host h1 --pods "$@"; }
down_keeps() { # directories…; each gets a file first
    local directory
    for directory in "$@"; do mkdir -p "$directory" && touch "$directory/precious" || fail "write to $directory"; done
    succeeds 1 down

    for directory in "$@"; do [ -e "$directory/precious" ] || fail "$directory is deleted: $out"; done
    for directory in master node/{run,mounts.pid}; do [ ! -e "$data/$directory" ] || fail "$directory is left"; done
}

plain() {
    init && down_keeps
    [ ! -e "$data" ] || fail "left in data: $(ls -A "$data")"
}
shared_directory() {
    mkdir -p "$data/photos"
    init && down_keeps "$data/photos"
    expect "down" "data is kept, because" "$out"
}
linked_node() {
    mkdir "$data" && ln -s "$disk" "$data/node"
    init && down_keeps "$disk/photos" "$data/node/volumes/pvc-1"

    init && succeeds 1 down --delete-volumes
    [ -e "$disk/photos/precious" ] && [ ! -e "$disk/volumes" ] || fail "after --delete-volumes: $(ls "$disk")"
    expect "down" "kept in $disk" "$out"
}
linked_data() {
    ln -s "$disk" "$data"
    init && down_keeps "$disk/photos" "$data/node/volumes/pvc-1"
}
mounted_node() {
    mkdir -p "$data/node" && mount --bind "$disk" "$data/node" || fail "mount"
    init && down_keeps "$data/node/photos" "$data/node/volumes/pvc-1"
    umount -l "$data/node"
}
mounted_volumes() {
    mount --mkdir --bind "$disk" "$data/node/volumes" || fail "mount"
    init && mkdir -p "$disk"/{photos,pvc-own/a,pvc-foreign,.deleted/pvc-old} "$data/node/volumes-made" ||
        fail "the volumes"
    touch "$data/node/volumes-made/pvc-own" && succeeds 1 down --delete-volumes
    umount -l "$data/node/volumes"
    expect "its output" 'deleted volumes kept in .*: 1\.' "$out"
    expect "what is left on the disk" '^photos pvc-foreign$' "$(cd "$disk" && echo *)"
}
moved_volumes() {
    echo "{arguments: {nodeagent: [--volumes-folder=$data/node/claims]}}" >"$work/config"
    init --config "$work/config" && down_keeps "$data/node/claims/pvc-1"
    [ "$(ls -A "$data/node")" = claims ] || fail "left in data/node: $(ls -A "$data/node")"
}
moved_behind_link() {
    mkdir "$data" && ln -s "$disk" "$data/node"
    echo "{arguments: {nodeagent: [--volumes-folder=$data/node/claims]}}" >"$work/config"
    init --config "$work/config" && down_keeps "$data/node/claims/pvc-1"
}
formerly_moved() { init && down_keeps "$data/node/claims/pvc-1"; }
other_depths() { init && down_keeps "$data"/node/{pvc-1,a/b/c/pvc-2}; }
similar_names() { init && down_keeps "$data"/{snapshot,nodes,node-1,node/volumes.old}; }
other_roles() {
    ln -s "$disk" "$data"
    succeeds 1 init --host h1 && down_keeps "$disk"/{node,node/images,witness}
}
mounted_master() {
    mkdir -p "$data/master" "$disk/photos" && mount --bind "$disk" "$data/master" || fail "mount"
    init && succeeds 1 down
    umount -l "$data/master"
    [ "$(ls -A "$disk")" = photos ] || fail "left on the disk: $(ls -A "$disk")"
}
mounted_run() {
    mount --mkdir --bind "$disk" "$data/node/run" || fail "mount"
    init && succeeds 1 down
    umount -l "$data/node/run" || fail "down has unmounted the disk"
}
bound_volume() {
    local left=$data/node/cni/left
    init && mount --mkdir --bind "$disk" "$left" && touch "$disk/precious" || fail "mount"
    succeeds 1 down
    umount -l "$left"
    [ -e "$disk/precious" ] || fail "down has deleted through a bind mount"
    expect "down" "left is kept, because it is mounted" "$out"
}

all="plain shared_directory linked_node linked_data mounted_node moved_volumes moved_behind_link formerly_moved"
all+=" other_depths similar_names other_roles mounted_master mounted_run mounted_volumes bound_volume"
for scenario in ${SCENARIOS:-$all}; do
    step "$scenario"
    rm -rf "$work/1" "$disk" && mkdir "$work/1" "$disk"
    "$scenario"
done
