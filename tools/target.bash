# The system that a build is for: this machine, or with KEELSON_CROSS=arm64 (`make ARCH=arm64`) the sysroot of tools/deps_sysroot.sh.
# The Makefile and the scripts that make manual pages, images, the package and the archive source it.
#   $architecture    in Debian's and Go's words            $sysroot     before each of the target's paths; empty for this machine
#   $triplet         names its directories of libraries    $toolchain   before strip
#   $emulator        before one of its programs; empty for this machine
#   $compiler        the words of the C compiler's command
architecture=${KEELSON_CROSS:-$(dpkg --print-architecture)}
if [ -z "${KEELSON_CROSS:-}" ]; then
    sysroot="" toolchain="" emulator="" triplet=$(gcc -print-multiarch) compiler=(gcc)
else
    triplet=aarch64-linux-gnu toolchain=aarch64-linux-gnu- emulator=qemu-aarch64
    compiler=(clang-22 "--target=$triplet" --gcc-toolchain=/usr)
    sysroot=$("$(dirname "${BASH_SOURCE[0]}")/deps_sysroot.sh" "$architecture")
    [ -e "$sysroot/stamp" ] || { echo "$sysroot is missing: run tools/deps.sh $architecture" >&2 && exit 1; }
    export QEMU_LD_PREFIX=$sysroot
fi

target_program() { # name: prints its file
    local directory
    for directory in /usr/bin /usr/sbin /bin /sbin; do
        [ ! -x "$sysroot$directory/$1" ] || { echo "$sysroot$directory/$1" && return; }
    done
    echo "$1 is missing for $architecture: run tools/deps.sh ${KEELSON_CROSS:-run}" >&2
    return 1
}

# The installation of a newer GCC can point the link libstdc++.so.6 at its own library, beside that of Debian's package.
target_library() { # path without $sysroot: prints the package's file
    local versions=("$sysroot$1".*) file
    [ "${#versions[@]}" -gt 1 ] || { echo "$sysroot$1" && return; }
    for file in "$sysroot$1" "${versions[@]}"; do
        ! target_packages "$file" &>/dev/null || { echo "$file" && return; }
    done
    echo "no Debian package owns a version of $1" >&2
    return 1
}

# Like ldd, for any architecture: prints the libraries that the files need, also indirectly. Their paths are the target's, without $sysroot.
target_libraries() { # files
    local -A seen=()
    local files=("$@") name
    while [ "${#files[@]}" -gt 0 ]; do
        local next=()
        for name in $(readelf -d "${files[@]}" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'); do
            [ -z "${seen[$name]:-}" ] || continue
            [ -e "$sysroot/lib/$triplet/$name" ] || { echo "the library $name is missing for $architecture" >&2 && return 1; }
            seen[$name]=1
            next+=("$(target_library "/lib/$triplet/$name")") || return
            echo "/lib/$triplet/$name"
        done
        files=("${next[@]}")
    done
}

target_loader() { readelf -l "$1" | sed -n 's/.*interpreter: \(.*\)\]/\1/p'; } # program

target_query() { dpkg-query --admindir="$sysroot/var/lib/dpkg" "$@"; }

target_sources() { # packages: prints the version and the source of each
    # shellcheck disable=SC2016 # dpkg expands the fields
    target_query -W -f '${Package} ${Version}: source ${source:Package}=${source:Version} ${Built-Using}\n' "$@"
}

# dpkg knows a file of /usr/lib by that path or by /lib, as its package has it.
target_packages() { # files, with $sysroot: prints the packages that own them
    local path paths=() found
    while read -r path; do
        paths+=("$sysroot/$path" "$sysroot/${path#usr/}")
    done < <(realpath --relative-to="$sysroot/" "$@")
    found=$(target_query -S "${paths[@]}" 2>/dev/null | grep -v '^diversion ' | sort -u || true)
    [ "$(grep -c . <<<"$found")" -ge "$(realpath "$@" | sort -u | wc -l)" ] || { echo "no Debian package owns one of: $*" >&2 && return 1; }
    cut -d: -f1 <<<"$found" | sort -u
}
