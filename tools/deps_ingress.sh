#!/usr/bin/env bash
# Unpacks Debian's nginx and Debian 13's HAProxy into the cache of tools/deps_clients.sh, for tests. Installing them
# would start a service, and replace the host's HAProxy. Prints nothing when they are there.
#   deps_ingress.sh           downloads them if they are missing
#   deps_ingress.sh folder    prints their directory
set -euo pipefail
folder=$("$(dirname "$0")/deps_clients.sh" folder)/ingress
[ "${1:-}" != folder ] || { echo "$folder" && exit; }
[ ! -x "$folder/haproxy" ] || exit 0

mkdir -p "$(dirname "$folder")"
fresh=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$fresh"' EXIT
cd "$fresh"

newer=(haproxy libc6 libcrypt1 libgcc-s1 libjemalloc2 liblua5.4-0 libopentracing-c-wrapper0t64 libopentracing1
    libpcre2-8-0 libssl3t64 libstdc++6 libzstd1 zlib1g)
apt-get -q download nginx "${newer[@]/%//trixie}" >log 2>&1 ||
    { cat log >&2 && echo "deps: nginx and HAProxy could not be downloaded" >&2 && exit 1; }
for package in *.deb; do
    dpkg-deb --extract "$package" root
done

mv root/usr/sbin/{haproxy,nginx} .
mv root/usr/lib/*-linux-gnu lib
patchelf --set-interpreter "$folder/$(echo lib/ld-linux*)" --force-rpath --set-rpath "$folder/lib" haproxy
rm -rf ./*.deb log root lib/gconv "$folder"
chmod 755 "$fresh"
mv "$fresh" "$folder"
echo "deps: nginx and HAProxy unpacked, $(du -sm "$folder" | cut -f1) MB in $folder"
