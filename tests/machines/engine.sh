#!/usr/bin/env bash
# Runs a command on a simulated workstation with Docker and Podman: the root of tools/deps_engines.sh, with its own
# mounts, processes, cgroups and network. The command starts as root in /home/user/keelson, a copy of this checkout.
# The network has no route out. For an image build's apt, http_proxy=$MIRROR_RELAY leads only to the Debian mirror.
# Docker's images and build cache stay for the next run. One run at a time uses them. Needs root.
#   tests/machines/engine.sh docker images
set -euo pipefail
cd "$(dirname "$0")/../.."
relay=172.29.0.1
declare -A stand_ins=([base]=debian:13-slim [gcc]=gcc:16-trixie [node]=node:26-trixie-slim) # archive: image
die() { echo "FAILED: $*" >&2 && exit 1; }

cgroup_hierarchies() { findmnt -rn -t cgroup,cgroup2 -o TARGET; }

clean_up() {
    local hierarchy
    trap '' INT TERM
    {
        jobs -pr | xargs -r kill -KILL || true
        wait
    } 2>/dev/null
    for hierarchy in $(cgroup_hierarchies); do
        for _ in {1..100}; do # the namespace's processes are still exiting
            [ -d "$hierarchy/$cgroup" ] || break
            find "$hierarchy/$cgroup" -depth -type d -delete 2>/dev/null || sleep 0.1
        done
    done
}

outside() { # command…
    local mirror
    [ "$(id -u)" = 0 ] || die "this needs root"
    engines=$(tools/deps_engines.sh)
    export engines cgroup=keelson-engine-$$
    exec 9>"$engines/lock"
    flock 9
    trap clean_up EXIT
    trap 'exit 130' INT TERM

    mirror=$(tools/debian_mirror.sh url | cut -d/ -f3)
    [[ $mirror == *:* ]] || mirror+=:80
    cp -L /etc/resolv.conf /etc/hosts "$engines/root/etc/"
    chroot "$engines/root" socat UNIX-LISTEN:/var/mirror.sock,fork,unlink-early "TCP:$mirror" 9>&- &
    unshare --mount --net --ipc --uts --pid --fork --kill-child tests/machines/engine.sh --enter "$@" <&0 &
    wait $!
}

enter() { # command…
    local root=$engines/root directory name
    mount --bind "$root" "$root"
    for directory in run home/user; do mount -t tmpfs -o mode=755 tmpfs "$root/$directory"; done
    mkdir "$root/home/user/keelson"
    git ls-files -coz --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$root/home/user/keelson"
    chown -R 1000:1000 "$root/home/user"

    cd "$root"
    for name in "${!stand_ins[@]}"; do touch "run/$name.tar" && mount --bind "$engines/$name.tar" "run/$name.tar"; done
    echo "nameserver $relay" >run/resolv.conf && mount --bind run/resolv.conf etc/resolv.conf
    mount -t proc proc proc
    mount -t sysfs sysfs sys
    mount --rbind /sys/fs/cgroup sys/fs/cgroup
    mount --rbind /dev dev
    mount -t tmpfs tmpfs dev/shm
    pivot_root . mnt # containers cannot start below a chroot
    umount -l /mnt
    mount --make-rshared /
    exec env -i HOME=/root PATH=/usr/sbin:/usr/bin DOCKER_HOST=unix:///run/engine.sock "cgroup=$cgroup" \
        "MIRROR_RELAY=http://$relay:3142" /home/user/keelson/tests/machines/engine.sh --inside "$@"
}

inside() { # command…
    local name image
    ip link set lo up
    ip address add "$relay/32" dev lo
    socat "TCP-LISTEN:3142,bind=$relay,fork" UNIX-CONNECT:/var/mirror.sock &
    dockerd --host "$DOCKER_HOST" --data-root /var/lib/engine --cgroup-parent "/$cgroup" >/var/log/engine.log 2>&1 &
    engine=$!
    trap 'kill "$engine" && wait "$engine"' EXIT
    for _ in {1..600}; do
        [ ! -S "${DOCKER_HOST#unix://}" ] || break
        sleep 0.1
    done
    docker version >/dev/null || die "Docker did not start: $(tail -n 5 /var/log/engine.log)"

    docker ps -aq | xargs -r docker rm -fv >/dev/null # of an interrupted run
    for name in "${!stand_ins[@]}"; do
        image=docker.io/library/${stand_ins[$name]}
        docker image inspect "$image" >/dev/null 2>&1 || docker import "/run/$name.tar" "$image" >/dev/null
    done
    "$@"
}

case ${1:?usage: tests/machines/engine.sh COMMAND [ARGUMENT...]} in
--enter) enter "${@:2}" ;;
--inside) inside "${@:2}" ;;
*) outside "$@" ;;
esac
