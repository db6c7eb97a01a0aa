#!/usr/bin/env bash
# Makes what tests/machines/image.sh needs from the Debian mirror and conda-forge, in the cache of deps_clients.sh:
#   base.tar    a minimal Debian 13, which stands in for the image debian:13-slim
#   gcc.tar, node.tar    stand in for the images of GCC and Node.js, of which the Dockerfile takes only /usr/local
#   root/       a Debian 13 with Docker, Compose and Podman. On the machine itself they would change the firewall, and
#               the containerd and runc that other tests find.
# Prints the directory. Needs root and micromamba.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
directory=$("$here/deps_clients.sh" folder)/engines
mkdir -p "$(dirname "$directory")"
fresh=$(mktemp -d "$directory.XXXXXX")
trap 'rm -rf --one-file-system "$fresh"' EXIT
trap 'exit 130' INT TERM

quietly() { # whatever the command mounts or starts ends with it
    DEBIAN_FRONTEND=noninteractive unshare --mount --pid --fork --kill-child "$@" >"$fresh/log" 2>&1 ||
        { tail -n 20 "$fresh/log" >&2 && echo "deps: failed: $*" >&2 && exit 1; }
}

make_roots() {
    local mirror root=$fresh/engines/root
    mirror=$("$here/debian_mirror.sh" url) || { echo "deps: apt knows no Debian mirror here" >&2 && exit 1; }
    mkdir "$fresh/engines"
    quietly debootstrap --variant=minbase trixie "$root" "$mirror"
    # Debian's container images have the same settings.
    printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
    echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/unsafe-io"
    echo 'Acquire::Languages "none";' >"$root/etc/apt/apt.conf.d/no-languages"
    tar -C "$root" -cf "$root/../base.tar" --exclude='./var/cache/apt/*' --exclude='./var/lib/apt/lists/*' \
        --exclude='./usr/share/'{doc,info,locale}'/*' --exclude=./etc/resolv.conf .

    quietly --root "$root" --mount-proc sh -c 'apt-get update && apt-get -y --no-install-recommends install "$@" &&
        apt-get clean && useradd --create-home --uid 1000 --groups docker user' sh \
        docker.io docker-cli docker-buildx docker-compose podman crun passt uidmap catatonit nftables \
        iproute2 procps make kubernetes-client socat
    mv -T "$fresh/engines" "$directory"
}

make_stand_in() { # gcc or node
    mkdir "$fresh/$1"
    "$here/deps_toolchain.sh" "$fresh/$1" "$1"
    tar -C "$fresh/$1" -cf "$fresh/$1.tar" usr
    mv "$fresh/$1.tar" "$directory/"
}

[ -e "$directory/base.tar" ] || make_roots
for tool in gcc node; do [ -e "$directory/$tool.tar" ] || make_stand_in "$tool"; done
echo "$directory"
