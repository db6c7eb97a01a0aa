#!/usr/bin/env bash
# Unpacks Debian's ufw and systemd-resolved into the cache of tools/deps_clients.sh, for tests/e2e/network/host_networks.sh. Installed, the
# latter would replace the machine's resolv.conf. Prints nothing when they are there.
#   deps_hosts.sh           unpacks them if they are missing
#   deps_hosts.sh folder    prints the directory
set -euo pipefail
folder=$("$(dirname "$0")/deps_clients.sh" folder)/hosts
[ "${1:-}" != folder ] || { echo "$folder" && exit; }
[ ! -d "$folder" ] || exit 0
mkdir -p "$(dirname "$folder")"
fresh=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$fresh"' EXIT
(cd "$fresh" && apt-get -q download ufw systemd-resolved libsystemd-shared) >"$fresh/log" 2>&1 ||
    { cat "$fresh/log" >&2 && echo "deps: cannot download ufw and systemd-resolved" >&2 && exit 1; }
for package in "$fresh"/*.deb; do dpkg-deb -x "$package" "$fresh"; done
rm "$fresh"/*.deb "$fresh/log"
chmod 755 "$fresh"
mv "$fresh" "$folder"
echo "deps: ufw and systemd-resolved unpacked, $(du -sm "$folder" | cut -f1) MB in $folder"
