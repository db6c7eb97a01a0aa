#!/usr/bin/env bash
# Unpacks Debian's packages of another architecture, with their dependencies, into a sysroot in the cache of tools/deps_clients.sh.
# apt gets a state directory of its own, so this machine's package database never learns of that architecture. No script of a package
# runs. Prints nothing when the sysroot is current. tools/deps.sh calls it.
#   deps_sysroot.sh ARCHITECTURE PACKAGE...     unpacks them if they are missing
#   deps_sysroot.sh ARCHITECTURE                prints the directory
# A suffix, as in arm64-machine, names another sysroot of the architecture. SUITE=sid takes all packages from that suite.
set -euo pipefail
die() { echo "deps: $*" >&2 && exit 1; }
[ $# -ge 1 ] || die "usage: tools/deps_sysroot.sh ARCHITECTURE [PACKAGE...]"
name=$1 architecture=${1%%-*}
shift
sysroot=$("$(dirname "$0")/deps_clients.sh" folder)/sysroot-$name
[ $# -gt 0 ] || { echo "$sysroot" && exit; }
stamp=$({ echo "$*${SUITE:+ $SUITE $(date -u +%F)}" && cat /etc/debian_version "$0"; } | sha256sum | cut -d' ' -f1)
[ "$(cat "$sysroot/stamp" 2>/dev/null)" != "$stamp" ] || exit 0

mkdir -p "$(dirname "$sysroot")"
work=$(mktemp -d "$sysroot.XXXXXX")
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
root=$work/root database=$work/root/var/lib/dpkg
mkdir -p "$work"/{lists,archives}/partial "$root"/usr/{bin,sbin,lib} "$database"/{info,updates}
for directory in bin sbin lib; do ln -s "usr/$directory" "$root/$directory"; done
touch "$database/status"

# The machine's own Debian suites and pins apply. Other vendors' repositories do not.
# shellcheck disable=SC2016 # apt expands the fields
apt-get indextargets --format '$(ORIGIN)|$(REPO_URI) $(RELEASE)' 'Identifier: Packages' 'Component: main' |
    sed -nE 's,^Debian( Backports)?\|(.*),deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] \2 main,p' | sort -u >"$work/sources.list"
[ -z "${SUITE:-}" ] ||
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $("$(dirname "$0")/debian_mirror.sh") $SUITE main" >"$work/sources.list"
apt() {
    apt-get -q -y -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture" -o "Dir::State::Lists=$work/lists" \
        -o "Dir::State::Status=$database/status" -o "Dir::State::Extended_States=$work/extended_states" -o "Dir::Cache=$work" \
        -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=- -o Debug::NoLocking=true "$@" >"$work/log" 2>&1 ||
        { tail -n 20 "$work/log" >&2 && die "apt-get $1 failed for $architecture"; }
}
apt update
apt install --download-only --no-install-recommends "$@"

# The database has what dpkg-query and dpkg-shlibdeps read: each package's description, symbols, and files by their paths here.
echo 1 >"$database/info/format"
for package in "$work"/archives/*.deb; do
    rm -rf "$work/control"
    dpkg-deb --control "$package" "$work/control"
    name=$(sed -n 's/^Package: //p' "$work/control/control")
    ! grep -qx 'Multi-Arch: same' "$work/control/control" || name+=:$architecture
    { echo "Status: install ok installed" && cat "$work/control/control" && echo; } >>"$database/status"
    for part in shlibs symbols; do [ ! -e "$work/control/$part" ] || cp "$work/control/$part" "$database/info/$name.$part"; done
    dpkg-deb --fsys-tarfile "$package" | tar -xv --keep-directory-symlink --no-same-owner --quoting-style=literal -C "$root" |
        awk -v sysroot="$sysroot" '!/\/$/ { print sysroot substr($0, 2) }' >"$database/info/$name.list"
done
# An absolute link would lead to this machine's own files.
find "$root" -type l -lname '/*' | while read -r link; do ln -sfn "$(realpath -ms --relative-to="${link%/*}" "$root$(readlink "$link")")" "$link"; done
echo "$stamp" >"$root/stamp"
rm -rf "$sysroot"
mv "$root" "$sysroot"
echo "deps: $(grep -c '^Package: ' "$sysroot/var/lib/dpkg/status") packages for $architecture unpacked, $(du -sm "$sysroot" | cut -f1) MB in $sysroot"
