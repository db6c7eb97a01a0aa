#!/usr/bin/env bash
# Unpacks Debian 13's Prometheus into the cache of tools/deps_clients.sh, for tests. Installing it would start it as a service.
# Debian 12's version cannot discover a cluster's nodes.
# Prints nothing when it is there.
#   deps_prometheus.sh           downloads it if it is missing
#   deps_prometheus.sh folder    prints its directory
set -euo pipefail
folder=$("$(dirname "$0")/deps_clients.sh" folder)/prometheus
[ "${1:-}" != folder ] || { echo "$folder" && exit; }
[ ! -x "$folder/prometheus" ] || exit 0
mkdir -p "$(dirname "$folder")"
fresh=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$fresh"' EXIT
(cd "$fresh" && apt-get -q download prometheus/trixie) >"$fresh/log" 2>&1 || { cat "$fresh/log" >&2 && echo "deps: prometheus could not be downloaded" >&2 && exit 1; }
dpkg-deb --fsys-tarfile "$fresh"/*.deb | tar -x -C "$fresh" --strip-components=3 ./usr/bin/prometheus
rm -rf "$fresh"/*.deb "$fresh/log" "$folder"
chmod 755 "$fresh"
mv "$fresh" "$folder"
echo "deps: Prometheus unpacked, $(du -sm "$folder" | cut -f1) MB in $folder"
