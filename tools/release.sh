#!/usr/bin/env bash
# Builds the packages and tarballs of the checked-out commit into build/keelson-VERSION, with their checksums and the list of what they bundle.
# It builds a copy of the commit, and takes all times from the commit. So the same Debian packages give the same bytes.
# This machine's architecture is optimized with a profile, which varies. By default it is the one that this clone's optimized
# build was tested with. It is part of the release: PROFILE=FILE takes it again.
# A checked release also has the container image, which is not reproducible.
#   tools/release.sh             for amd64 and arm64; refuses local changes, a failed part, and an unfinished release tier
#   tools/release.sh --unchecked ARCHITECTURE…     into build/keelson-VERSION-unchecked, to reproduce a release
set -euo pipefail
profile=${PROFILE:+$(realpath -e "$PROFILE")}
cd "$(dirname "$0")/.."
die() { echo "release: $*" >&2 && exit 1; }
version=$(git show HEAD:VERSION) architectures=(amd64 arm64)
out=$PWD/build/keelson-$version
if [ "${1:-}" = --unchecked ] && [ $# -gt 1 ]; then
    out+=-unchecked architectures=("${@:2}")
else
    [ $# = 0 ] || die "usage: tools/release.sh [--unchecked ARCHITECTURE…]"
    [ -z "$(git status --porcelain)" ] || die "the files differ from the commit: see git status"
    status=$(tests/check-all status) || die "run make check-all PART=release first:"$'\n'"$status"
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH LC_ALL=C.UTF-8 TZ=UTC
mkdir "$work/source" "$work/out"
git -c tar.umask=022 archive HEAD | tar -x -C "$work/source"
# An older profile is of another release or compiler. GCC would only warn, and ignore it.
if [[ -z $profile && build/profile/complete -nt VERSION && build/profile/complete -nt Makefile ]]; then
    profile=$work/profile.tar.gz
    tar -C build/profile -czf "$profile" .
fi
[ -n "$profile" ] || echo "release: warning: this clone has no tested profile, so the build trains a new one" >&2
for architecture in "${architectures[@]}"; do
    needs=$architecture options=()
    if [ "$architecture" = "$(dpkg --print-architecture)" ]; then
        needs=optimized options=(CONFIG=optimized "PROFILE=$profile")
    fi
    tools/deps.sh "$needs"
    rm -f "$(tools/deps_sysroot.sh "$architecture-haproxy")/stamp" # the carried HAProxy gets Debian's latest fixes
    MAKEFLAGS='' make -C "$work/source" -j"$(nproc)" --no-print-directory ARCH="$architecture" "${options[@]}" EXTRA_CFLAGS="-fdebug-prefix-map=$work/source=." deb dist
    name=keelson-$version-linux-$architecture
    mv "$work/source/build/$name.tar.gz" "$work/source/build"/keelson_*_"$architecture.deb" "$work/out"
    [ "$needs" != optimized ] || tar -C "$work/source/build/profile" --sort=name --mtime="@$SOURCE_DATE_EPOCH" \
        --owner=0 --group=0 --numeric-owner -c . | gzip -n >"$work/out/keelson-$version-profile-$architecture.tar.gz"
    mkdir -p "$work/unpacked" && tar -C "$work/unpacked" -xzf "$work/out/$name.tar.gz" "$name/share/doc/keelson"
    (cd "$work/unpacked/$name/share/doc/keelson" && find CARRIED carried -type f | LC_ALL=C sort | xargs tail -n +1) >"$work/out/BUNDLED-$architecture.txt"
done
[ $# != 0 ] || tools/container/release.sh "$work/out"
(cd "$work/out" && sha256sum -- * >../SHA256SUMS && mv ../SHA256SUMS .)
mkdir -p build && rm -rf "$out" && mv "$work/out" "$out"
echo "release: $out"
cat "$out/SHA256SUMS"
