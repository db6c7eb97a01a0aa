#!/usr/bin/env bash
# Unpacks the official Python client of Kubernetes from Debian 13's packages into the cache of tools/deps_clients.sh, for tests.
# Prints nothing when it is there.
#   deps_python_client.sh           downloads it if it is missing
#   deps_python_client.sh folder    prints its directory, for PYTHONPATH with /usr/bin/python3
set -euo pipefail
directory=$("$(dirname "$0")/deps_clients.sh" folder)/python-client
[ "${1:-}" != folder ] || { echo "$directory" && exit; }
[ ! -d "$directory/kubernetes" ] || exit 0
mkdir -p "$(dirname "$directory")"
fresh=$(mktemp -d "$directory.XXXXXX")
trap 'rm -rf "$fresh"' EXIT
# The client is pure Python. Its dependencies come from this system's release, and only those that are not installed.
missing=$(apt-get -s --no-install-recommends install python3-kubernetes | awk '$1 == "Inst" && $2 ~ /^python3-/ && $2 !~ /^python3-(kubernetes|websocket)$/ {print $2}')
# shellcheck disable=SC2086 # a list of names
(cd "$fresh" && apt-get -q download python3-kubernetes/trixie python3-websocket/trixie $missing) >"$fresh/log" 2>&1 ||
    { cat "$fresh/log" >&2 && echo "deps: the Python client could not be downloaded" >&2 && exit 1; }
for deb in "$fresh"/*.deb; do dpkg-deb -x "$deb" "$fresh/root"; done
rm -rf "$directory"
mv "$fresh/root/usr/lib/python3/dist-packages" "$directory"
echo "deps: Python client unpacked, $(du -sm "$directory" | cut -f1) MB in $directory"
