#!/usr/bin/env bash
# Packages a finished build as DIR/keelson_VERSION_ARCHITECTURE.deb. A package built on Debian 12 installs on 12 and 13: libraries
# that one of them lacks, or has under another name, are shipped next to the programs, which search there first (RPATH in the Makefile).
# So are libisal and libsodium, which 1.2.0 does not depend on: an upgrade with dpkg alone must not need a further package.
#   tools/deb.sh BIN IMAGES VERSION DIR
set -euo pipefail
[ $# = 4 ] || {
    echo "usage: tools/deb.sh BIN IMAGES VERSION DIR" >&2
    exit 2
}
here=$(cd "$(dirname "$0")" && pwd)
. "$here/target.bash"
bin=$1 images=$2 version=${3/-/\~} folder=$4 # for dpkg, 1.0.0~rc.1 precedes 1.0.0
for program in dpkg-deb dpkg-shlibdeps; do
    command -v "$program" >/dev/null || {
        echo "deb: $program is missing: install dpkg-dev" >&2
        exit 1
    }
done
# Packages that the programs run, for containers, images, pod networks and host ports, addresses and routes, and sysctl.
runs="crun, curl, zstd, containernetworking-plugins, iptables, iproute2, procps, kmod, ca-certificates, nftables"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root lib=$work/root/usr/lib/keelson doc=$work/root/usr/share/doc/keelson
chmod 755 "$work"
umask 022
STRIP=1 "$here/install.sh" "$bin" "$images" /usr "$root"
find "$root/usr/share/man" -type f -exec gzip -9n {} +
install -D -m 644 "$here/../LICENSE" "$doc/copyright"

exclude=()
mapfile -t programs < <(find "$lib" -maxdepth 1 -type f | sort)
while read -r library; do
    install -m 644 "$sysroot$library" "$lib/"
    package=$(target_packages "$sysroot$library")
    cp "$sysroot/usr/share/doc/$package/copyright" "$doc/copyright.$package"
    exclude+=("-x$package")
done < <(target_libraries "${programs[@]}" | grep -E '/lib(raft|yyjson|re2|llhttp|msgpack-?c|isal|sodium)\.so')
[ "${#exclude[@]}" = 7 ] || {
    echo "deb: libraft, libyyjson, libre2, libllhttp, msgpack-c, libisal and libsodium must be next to the programs, but found: ${exclude[*]}" >&2
    exit 1
}

mkdir "$work/debian" "$root/DEBIAN"
printf 'Source: keelson\n\nPackage: keelson\nArchitecture: any\n' >"$work/debian/control"
search=(--admindir="$sysroot/var/lib/dpkg" -l"$sysroot"{,/usr}"/lib/$triplet")
libraries=$(cd "$work" && find root/usr/lib/keelson -maxdepth 1 -type f -exec env DEB_HOST_ARCH="$architecture" dpkg-shlibdeps -O "${search[@]}" "${exclude[@]}" {} + | sed -n 's/^shlibs:Depends=//p')
cat >"$root/DEBIAN/control" <<CONTROL
Package: keelson
Version: $version
Architecture: $architecture
Maintainer: keelson's maintainers <keelson@localhost>
Installed-Size: $(find "$root/usr" -type f -printf '%s\n' | awk '{ kib += int(($1 + 1023) / 1024) } END { print kib }')
Depends: $libraries, $runs
Recommends: openssh-client, e2fsprogs, tzdata
Suggests: kubernetes-client, haproxy (>= 3.0), wireguard-tools
Section: admin
Priority: optional
Description: Kubernetes-compatible control plane and nodes
 A store, API servers, controllers, a scheduler and a node agent.
 "keelson init" makes a host the first master of a cluster, and prints the
 commands that join other hosts.
CONTROL
# Installing restarts no running process. Data stays until "keelson down" removes it.
cat >"$root/DEBIAN/postinst" <<'SCRIPT'
#!/bin/sh
! command -v systemd-sysusers >/dev/null || systemd-sysusers keelson.conf || exit
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || exit
# A removal of the package has stopped the enabled units.
[ ! -x /usr/sbin/policy-rc.d ] || /usr/sbin/policy-rc.d keelson start || [ $? = 104 ] || exit 0
for link in /etc/systemd/system/multi-user.target.wants/keelson-*.service; do
    [ ! -e "$link" ] || systemctl --no-block start "${link##*/}" || true # it may be masked
done
SCRIPT
cat >"$root/DEBIAN/prerm" <<'SCRIPT'
#!/bin/sh
[ "$1" = remove ] || exit 0
[ ! -e /var/lib/keelson/data/node/run ] ||
    echo "keelson: containers and HAProxy keep running; to remove them, install keelson again and run keelson down" >&2
[ ! -d /run/systemd/system ] || systemctl stop 'keelson-*.service'
SCRIPT
cat >"$root/DEBIAN/postrm" <<'SCRIPT'
#!/bin/sh
[ ! -d /run/systemd/system ] || systemctl daemon-reload
[ "$1" != purge ] || [ ! -e /var/lib/keelson ] || echo "keelson: /var/lib/keelson holds this host's cluster data and was not removed"
SCRIPT
chmod 755 "$root/DEBIAN"/post* "$root/DEBIAN/prerm"
mkdir -p "$folder"
dpkg-deb --root-owner-group -Zxz --build "$root" "$folder/keelson_${version}_$architecture.deb"
