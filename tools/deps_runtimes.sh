#!/usr/bin/env bash
# Unpacks the crun, runc and containerd of today's Debian unstable into the cache of tools/deps_clients.sh, for
# the group `runtimes`. They run on that suite's libraries. Prints their directory, which belongs at the front of PATH.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
name=$(dpkg --print-architecture)-runtimes
root=$("$here/deps_sysroot.sh" "$name")

mkdir -p "$(dirname "$root")"
exec 9>"$root.lock"
flock 9 # several steps begin at the same time
SUITE=sid "$here/deps_sysroot.sh" "$name" crun runc containerd >&2

if [ ! -d "$root/programs" ]; then
    libraries=$(echo "$root"/usr/lib/*-linux-gnu)
    mkdir -p "$root/programs.new"
    cp "$root"/usr/bin/{crun,containerd,containerd-shim-runc-v2,ctr,runc} "$root/programs.new"
    for program in "$root"/programs.new/*; do
        [ -z "$(patchelf --print-needed "$program" 2>/dev/null)" ] ||
            patchelf --set-interpreter "$libraries"/ld-linux* --force-rpath --set-rpath "$libraries" "$program"
    done
    mv "$root/programs.new" "$root/programs"
fi
echo "$root/programs"
