#!/usr/bin/env bash
# Downloads etcd 3.5, which Debian 12 lacks, into the cache of tools/deps_clients.sh: etcd-3.5/etcd and etcdctl, unpacked from Debian 13's
# packages without installing them. Does nothing if the system's etcd is new enough. Prints nothing if both are present.
#   deps_etcd.sh folder    prints their directory
set -euo pipefail
version=3.5.16-4
folder=$("$(dirname "$0")/deps_clients.sh" folder)/etcd-3.5
case "${1:-all}" in
folder) echo "$folder" && exit ;;
all) ;;
*) echo "deps: tools/deps_etcd.sh [folder]" >&2 && exit 1 ;;
esac

[ "$(cat "$folder/stamp" 2>/dev/null)" != "$version" ] || [ ! -x "$folder/etcdctl" ] || exit 0
! dpkg --compare-versions "$(dpkg-query -W -f='${Version}' etcd-server 2>/dev/null)" ge 3.5 || exit 0
mkdir -p "$(dirname "$folder")"
fresh=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$fresh"' EXIT
chmod 755 "$fresh"
(cd "$fresh" && apt-get -q download "etcd-server=$version" "etcd-client=$version") >"$fresh/log" 2>&1 ||
    {
        cat "$fresh/log" >&2
        echo "deps: etcd $version could not be downloaded" >&2
        exit 1
    }
dpkg-deb --fsys-tarfile "$fresh"/etcd-server*.deb | tar -x -C "$fresh" --strip-components=3 ./usr/bin/etcd
dpkg-deb --fsys-tarfile "$fresh"/etcd-client*.deb | tar -x -C "$fresh" --strip-components=3 ./usr/bin/etcdctl
rm -rf "$fresh"/*.deb "$fresh/log" "$folder"
echo "$version" >"$fresh/stamp"
mv "$fresh" "$folder"
trap - EXIT
echo "deps: etcd $version downloaded in $SECONDS s, $(du -sm "$folder" | cut -f1) MB in $folder"
