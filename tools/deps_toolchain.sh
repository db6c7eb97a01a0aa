#!/usr/bin/env bash
# Installs GCC 16 or Node.js 26 from conda-forge into /usr/local of a Debian system, for the workflows and for the bare
# roots of tests/machines. It needs micromamba, which caches the downloads. A second run changes nothing.
#   tools/deps_toolchain.sh ROOT gcc|node...      ROOT is / for this machine
set -euo pipefail
die() { echo "deps: $*" >&2 && exit 1; }
usage="usage: tools/deps_toolchain.sh ROOT gcc|node..."
[ $# -ge 2 ] && [ -d "$1" ] || die "$usage"
root=$(realpath "$1")
root=${root%/}
umask 022

create() { # packages…
    local log
    command -v micromamba >/dev/null || die "cannot download $* without micromamba: install it, and put it on PATH"
    rm -rf "$root${prefix:?}" # of an interrupted run
    log=$(micromamba create -y --always-copy -p "$root$prefix" --relocate-prefix "$prefix" \
        --override-channels -c conda-forge "$@" 2>&1) || die "$* could not be installed: $log"
}

# Programs that this compiler builds use Debian's headers and libraries, and at run time also its libstdc++.
install_gcc() {
    local target platform=linux-64 program library
    target=$(uname -m)-conda-linux-gnu
    [ "$(uname -m)" = x86_64 ] || platform=linux-$(uname -m)
    create "gcc_impl_$platform=16" "gxx_impl_$platform=16"
    rm -r "$root${prefix:?}/$target/sysroot"
    rm "$root$prefix/lib/gcc/$target"/*/specs # it adds conda's libraries to the run path of each program

    for program in gcc g++ cc; do
        printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$prefix/bin/$target-$program" |
            install /dev/stdin "$root$prefix/bin/$program"
    done
    for program in gcc-ar gcov; do ln -sf "$target-$program" "$root$prefix/bin/$program"; done

    # The sanitizers' libraries must match the compiler. GCC's own installation has them in this directory too.
    mkdir -p "$root/usr/local/lib64" "$root/etc/ld.so.conf.d"
    for library in "$root$prefix"/lib/lib{a,l,t,ub}san.so.?; do
        ln -sf "${library#"$root"}" "$root/usr/local/lib64/"
    done
    echo /usr/local/lib64 >"$root/etc/ld.so.conf.d/000-local-lib.conf"
    /sbin/ldconfig -r "$root/"
}

install_node() { create nodejs=26; }

for tool in "${@:2}"; do
    case $tool in
    gcc) prefix=/usr/local/gcc-16 programs=(gcc g++ cc gcc-ar gcov) ;;
    node) prefix=/usr/local/node-26 programs=(node npm npx) ;;
    *) die "$usage" ;;
    esac
    for program in "${programs[@]}"; do
        link=$root/usr/local/bin/$program
        [[ ! -e $link && ! -L $link || $(readlink "$link") == "$prefix"/* ]] ||
            die "$link belongs to another installation: use that one, or remove it"
    done

    [ -e "$root$prefix/complete" ] || "install_$tool"
    mkdir -p "$root/usr/local/bin"
    ln -sf "${programs[@]/#/$prefix/bin/}" "$root/usr/local/bin/"
    touch "$root$prefix/complete"
done
