#!/usr/bin/env bash
# Copies Debian 13's HAProxy into a directory, with its libraries, their loader and their licenses. It then runs from
# any place on any Linux, and uses no library of the host (tools/haproxy_launcher.sh).
#   haproxy_carry.sh              only downloads it, if the cache lacks it
#   haproxy_carry.sh DIRECTORY
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/target.bash"

"$here/deps_sysroot.sh" "$architecture-haproxy" --target-release trixie haproxy
[ $# -gt 0 ] || exit 0
sysroot=$("$here/deps_sysroot.sh" "$architecture-haproxy")

umask 022
fresh=$1.new
rm -rf "$fresh"
program=$(target_program haproxy)
libraries=$(target_libraries "$program")
originals=("$program")
for library in $libraries; do originals+=("$sysroot$library"); done

install -D -t "$fresh/bin" "$program"
install -D -t "$fresh/lib" "${originals[@]:1}"
ln -s "lib/$(basename "$(target_loader "$program")")" "$fresh/haproxy"

packages=$(target_packages "${originals[@]}")
for package in $packages; do install -D -m 644 "$sysroot/usr/share/doc/$package/copyright" "$fresh/doc/$package"; done
cp -RL /usr/share/common-licenses "$fresh/doc/"
{
    echo "keelson carries HAProxy as unchanged files of these packages of Debian 13. Their licenses are in this"
    echo "directory. 'apt-get source NAME=VERSION' on Debian gets each source."
    echo
    # shellcheck disable=SC2086 # one word for each package
    target_sources $packages
} >"$fresh/doc/CARRIED"

rm -rf "$1"
mv "$fresh" "$1"
