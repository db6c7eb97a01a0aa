#!/usr/bin/env bash
# The tarball takes only files of Debian's packages, because it names those packages as their sources.
. tests/support/script.bash
. tools/target.bash
make_work "${TMPDIR:-/tmp}/keelson-carried"
sysroot=$(realpath "$work") directory=$sysroot/lib/$triplet
mkdir -p "$directory" "$sysroot/var/lib/dpkg/info"
touch "$directory"/lib{own.so.1.2,own.so.1.9,other.so.1.1,other.so.1.2}
ln -s libown.so.1.9 "$directory/libown.so.1"
ln -s libother.so.1.2 "$directory/libother.so.1"
printf '%s\n' "$directory"/libown.so.1{,.2} >"$sysroot/var/lib/dpkg/info/libown1.list"
printf '%s\n' 'Package: libown1' 'Status: install ok installed' 'Version: 1' 'Architecture: all' \
    'Maintainer: test' 'Description: test' >"$sysroot/var/lib/dpkg/status"

found=$(target_library "/lib/$triplet/libown.so.1")
[ "$found" = "$directory/libown.so.1.2" ] || fail "the library behind a replaced link: $found"
[ "$(target_packages "$found" "$found")" = libown1 ] || fail "its package"
ok "a link to another maker's newer library leads to the package's"

! target_library "/lib/$triplet/libother.so.1" 2>/dev/null || fail "a library without a package was accepted"
! target_packages "$found" "$found" "$directory/libown.so.1" 2>/dev/null ||
    fail "a repeated file has hidden one without a package"
ok "a file without a package is refused"
