#!/usr/bin/env bash
# Unpacks Debian's nginx into the cache of tools/deps_clients.sh, for tests. Installing it would start a service.
# Prints nothing when it is there.
#   deps_ingress.sh           downloads it if it is missing
#   deps_ingress.sh folder    prints its directory
set -euo pipefail
folder=$("$(dirname "$0")/deps_clients.sh" folder)/ingress
[ "${1:-}" != folder ] || { echo "$folder" && exit; }
[ ! -x "$folder/nginx" ] || exit 0

mkdir -p "$folder"
fresh=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$fresh"' EXIT
cd "$fresh"

apt-get -q download nginx >log 2>&1 || { cat log >&2 && echo "deps: nginx could not be downloaded" >&2 && exit 1; }
dpkg-deb --extract nginx_*.deb root
mv root/usr/sbin/nginx "$folder/"
echo "deps: nginx unpacked in $folder"
