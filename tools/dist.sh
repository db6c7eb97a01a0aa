#!/usr/bin/env bash
# Packs a finished build as DIR/keelson-VERSION-linux-ARCHITECTURE.tar.gz, for any Linux with systemd and glibc. It holds what
# tools/install.sh installs, the script that installs it (tools/dist_install.sh), and in lib/keelson/carried what the package depends on:
#   bin    helper programs; keelson puts them last in its own PATH (common/carried.h)
#   cni    network plugins
#   lib    all libraries but glibc's; only the archive's programs search there
#   tools/dist.sh BIN IMAGES VERSION DIR
set -euo pipefail
die() { echo "dist: $*" >&2 && exit 1; }
[ $# = 4 ] || die "usage: tools/dist.sh BIN IMAGES VERSION DIR"
here=$(cd "$(dirname "$0")" && pwd)
. "$here/target.bash"
command -v patchelf >/dev/null || die "patchelf is missing: run tools/deps.sh run"
bin=$1 images=$2 version=$3 folder=$4
name=keelson-$version-linux-$architecture prefix=/usr/local
helpers="crun curl zstd ip nft sysctl xtables-nft-multi xtables-legacy-multi"
plugins="bridge host-local loopback portmap bandwidth"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022
STRIP=1 "$here/install.sh" "$bin" "$images" "$prefix" "$work/root"
top=$work/$name
mv "$work/root$prefix" "$top"
lib=$top/lib/keelson carried=$top/lib/keelson/carried doc=$top/share/doc/keelson
mapfile -t programs < <(find "$lib" -maxdepth 1 -type f)

originals=()
carry() { # directory, files
    install -D -t "$carried/$1" "${@:2}"
    originals+=("${@:2}")
}
carry_library() { # path
    file=$(target_library "$1")
    install -D "$file" "$carried/lib/${1##*/}"
    originals+=("$file")
}
for helper in $helpers; do
    file=$(target_program "$helper")
    carry bin "$file"
done
for plugin in $plugins; do carry cni "$sysroot/usr/lib/cni/$plugin"; done
carry lib/xtables "$sysroot/usr/lib/$triplet/xtables"/lib{xt,ipt,ip6t}_*.so
needed=$(target_libraries "${programs[@]}" "${originals[@]}")
glibc=$(target_query -L libc6 | sed 's,.*/,,')
for library in $needed; do
    grep -qxF "${library##*/}" <<<"$glibc" || carry_library "$library"
done

# Debian 12's files use a few functions that glibc 2.34 lacks. A file whose newer functions are all in glibc_compat.c needs that library.
compat=libkeelson-glibc.so.1
newer_symbols() { readelf -W --dyn-syms "$2" | awk -v side="$1" '($7 == "UND") == (side == "needed") { print $8 }' | sed 's/@@/@/' | grep -E '@GLIBC_2\.(3[5-9]|[4-9][0-9])$' || true; }
readelf -V "$sysroot/lib/$triplet/libc.so.6" | grep -oP 'Cnt: \d+ +Name: \KGLIBC_[\d.]+' | sed 's/$/ {};/' >"$work/versions"
"${compiler[@]}" -std=gnu23 ${sysroot:+--sysroot="$sysroot"} -D_GNU_SOURCE -Wall -Wextra -O2 -s -fPIC -shared -o "$carried/lib/$compat" \
    -Wl,-soname,$compat,--version-script="$work/versions",-z,relro,-z,now "$here/glibc_compat.c"
newer_symbols defined "$carried/lib/$compat" >"$work/provided"
for file in "${programs[@]}" "$carried"/lib/*.so.*; do
    symbols=$(newer_symbols needed "$file")
    [ -z "$symbols" ] || grep -qvxFf "$work/provided" <<<"$symbols" || patchelf --replace-needed libc.so.6 $compat "$file"
done

# Unlike RUNPATH, RPATH also applies to the libraries' own needs, so they need none. The helpers' is absolute, because
# crun runs a copy of itself that has no directory.
# shellcheck disable=SC2016 # the loader expands it
patchelf --force-rpath --set-rpath '$ORIGIN/carried/lib' "${programs[@]}"
patchelf --force-rpath --set-rpath "$prefix/lib/keelson/carried/lib" "$carried"/bin/*

# iptables finds its extensions by a variable, which the host's own iptables must not see.
cat >"$carried/bin/xtables" <<SCRIPT
#!/bin/sh
case \${0##*/} in *-legacy*) backend=legacy ;; *) backend=nft ;; esac
XTABLES_LIBDIR=$prefix/lib/keelson/carried/lib/xtables exec "$prefix/lib/keelson/carried/bin/xtables-\$backend-multi" "\${0##*/}" "\$@"
SCRIPT
chmod 755 "$carried/bin/xtables"
for command in ip{,6}tables{,-nft,-legacy}{,-save,-restore}; do ln -s xtables "$carried/bin/$command"; done

packages=$(target_packages "${originals[@]}" "$(target_program busybox)" "$sysroot/lib/$triplet/libc.so.6") # the last two: in the images
install -D -m 644 "$here/../LICENSE" "$doc/copyright"
for package in $packages; do install -D -m 644 "$sysroot/usr/share/doc/$package/copyright" "$doc/carried/$package"; done
cp -RL /usr/share/common-licenses "$doc/carried/"
{
    echo "keelson carries files of these Debian packages. Their licenses are in carried/, and the texts that those refer to in carried/common-licenses."
    echo "They are unchanged, except for the library search path of programs, and for the name of libc in a few libraries. 'apt-get source NAME=VERSION' on Debian gets each source."
    echo
    # shellcheck disable=SC2086 # one word for each package
    target_sources $packages
} >"$doc/CARRIED"

oldest=$(find "$lib" -type f -not -path '*/images/*' -not -path '*/haproxy/*' -exec readelf -V {} + 2>/dev/null |
    awk -v compat=$compat '$4 == "File:" { file = $5 } $2 == "Name:" && file != compat { print $3 }' | grep -oP '^GLIBC_\K[0-9]+\.[0-9]+' | sort -Vu | tail -n 1 || true)
[ -n "$oldest" ] || die "no program names a version of glibc"
sed "s/@GLIBC@/$oldest/; s/@MACHINE@/${triplet%%-*}/; s/@VERSION@/$version/" "$here/dist_install.sh" >"$lib/install.sh"
chmod 755 "$lib/install.sh"
touch "$lib/files"
(cd "$top" && find . ! -type d -printf '%P\n' | LC_ALL=C sort) >"$work/names"
{ grep '\.so[.0-9]*$' "$work/names" && grep -v '\.so[.0-9]*$' "$work/names"; } >"$work/files" # in the order of their installation
mv "$work/files" "$lib/files"
cp "$lib/install.sh" "$top/"
mkdir -p "$folder"
tar -C "$work" --owner=0 --group=0 --numeric-owner --sort=name ${SOURCE_DATE_EPOCH:+--mtime="@$SOURCE_DATE_EPOCH"} -czf "$folder/$name.tar.gz" "$name"
echo "dist: $folder/$name.tar.gz, $(du -m "$folder/$name.tar.gz" | cut -f1) MB, for glibc $oldest or later"
