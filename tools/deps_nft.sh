#!/usr/bin/env bash
# Unpacks Debian 13's nft and iptables into the cache of tools/deps_clients.sh, for tests. Installing them would replace
# the host's. Prints nothing when they are there.
#   deps_nft.sh           downloads them if they are missing
#   deps_nft.sh folder    prints their directory
set -euo pipefail
folder=$("$(dirname "$0")/deps_clients.sh" folder)/nft
[ "${1:-}" != folder ] || { echo "$folder" && exit; }
[ ! -x "$folder/nft" ] || exit 0

mkdir -p "$(dirname "$folder")"
fresh=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$fresh"' EXIT
cd "$fresh"

packages=(nftables iptables libbsd0 libc6 libedit2 libgmp10 libjansson4 libmd0 libmnl0 libnetfilter-conntrack3
    libnfnetlink0 libnftables1 libnftnl11 libtinfo6 libxtables12)
apt-get -q download "${packages[@]/%//trixie}" >log 2>&1 ||
    { cat log >&2 && echo "deps: nft and iptables could not be downloaded" >&2 && exit 1; }
for package in *.deb; do
    dpkg-deb --extract "$package" root
done

mv root/usr/lib/*-linux-gnu lib
mv root/usr/sbin sbin
for program in nft ip{,6}tables-nft; do
    printf '#!/bin/sh\nXTABLES_LIBDIR=%q exec %q --library-path %q %q "$@"\n' "$folder/lib/xtables" \
        "$folder/$(echo lib/ld-linux*)" "$folder/lib" "$folder/sbin/$program" >"$program"
    chmod 755 "$program"
done
rm -rf ./*.deb log root lib/gconv "$folder"
chmod 755 "$fresh"
mv "$fresh" "$folder"
echo "deps: nft and iptables unpacked, $(du -sm "$folder" | cut -f1) MB in $folder"
