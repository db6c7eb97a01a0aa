#!/usr/bin/env bash
# Makes what tests/machines/image.sh needs from the Debian mirror, in the cache of tools/deps_clients.sh:
#   base.tar    a minimal Debian 13, which stands in for the image debian:13-slim
#   root/       a Debian 13 with Docker, Compose and Podman. On the machine itself they would change the firewall, and
#               the containerd and runc that other tests find.
# Prints the directory. Needs root.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
directory=$("$here/deps_clients.sh" folder)/engines
[ ! -e "$directory/base.tar" ] || { echo "$directory" && exit; }
mirror=$("$here/debian_mirror.sh" url) || { echo "deps: apt knows no Debian mirror here" >&2 && exit 1; }
mkdir -p "$(dirname "$directory")"
fresh=$(mktemp -d "$directory.XXXXXX")
trap 'rm -rf --one-file-system "$fresh"' EXIT
trap 'exit 130' INT TERM
root=$fresh/root

quietly() { # whatever the command mounts or starts ends with it
    DEBIAN_FRONTEND=noninteractive unshare --mount --pid --fork --kill-child "$@" >"$fresh/log" 2>&1 ||
        { tail -n 20 "$fresh/log" >&2 && echo "deps: failed: $*" >&2 && exit 1; }
}

quietly debootstrap --variant=minbase trixie "$root" "$mirror"
# Debian's container images have the same settings.
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/unsafe-io"
echo 'Acquire::Languages "none";' >"$root/etc/apt/apt.conf.d/no-languages"
tar -C "$root" -cf "$fresh/base.tar" --exclude='./var/cache/apt/*' --exclude='./var/lib/apt/lists/*' \
    --exclude='./usr/share/'{doc,info,locale}'/*' --exclude=./etc/resolv.conf .

quietly --root "$root" --mount-proc sh -c 'apt-get update && apt-get -y --no-install-recommends install "$@" &&
    apt-get clean && useradd --create-home --uid 1000 --groups docker user' sh \
    docker.io docker-cli docker-buildx docker-compose podman crun passt uidmap catatonit nftables \
    iproute2 procps make kubernetes-client socat
rm "$fresh/log"
mv -T "$fresh" "$directory"
echo "$directory"
