#!/usr/bin/env bash
# The tarball and the master image take only files of Debian's packages, because they name those packages as their sources.
. tests/support/script.bash
. tools/target.bash
make_work "${TMPDIR:-/tmp}/keelson-carried"
sysroot=$(realpath "$work") directory=$sysroot/lib/$triplet
mkdir -p "$directory" "$sysroot/var/lib/dpkg/info"
touch "$directory"/lib{own.so.1.2,own.so.1.9,other.so.1.1,other.so.1.2}
ln -s libown.so.1.9 "$directory/libown.so.1"
ln -s libother.so.1.2 "$directory/libother.so.1"
printf '%s\n' "$directory"/libown.so.1{,.2} >"$sysroot/var/lib/dpkg/info/libown1.list"
printf 'Package: libown1\nStatus: install ok installed\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n' \
    >"$sysroot/var/lib/dpkg/status"

found=$(target_library "/lib/$triplet/libown.so.1")
[ "$found" = "$directory/libown.so.1.2" ] || fail "the library behind a replaced link: $found"
[ "$(target_packages "$found" "$found")" = libown1 ] || fail "its package"
ok "a link to another maker's newer library leads to the package's"

! target_library "/lib/$triplet/libother.so.1" 2>/dev/null || fail "a library without a package was accepted"
! target_packages "$found" "$found" "$directory/libown.so.1" 2>/dev/null || fail "a repeated file has hidden one without a package"
ok "a file without a package is refused"
