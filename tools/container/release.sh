#!/usr/bin/env bash
# Builds the image keelson:VERSION of the checked-out commit for this machine's architecture, as a file for
# `docker load`. Without an engine, or with ENGINE=own, it starts the tests' engine, with a base from the mirror and
# GCC from conda-forge.
#   tools/container/release.sh DIRECTORY
set -euo pipefail
out=$(realpath "${1:?usage: tools/container/release.sh DIRECTORY}")
cd "$(dirname "$0")/../.."
version=$(git show HEAD:VERSION) on=()
if [ "${ENGINE:-}" = own ] || ! engine=$(tools/container/engine.sh); then
    echo "release: building the image with an engine of its own" >&2
    engine=docker on=(tests/machines/engine.sh)
fi

# shellcheck disable=SC2016 # the inner shell expands them
git -c tar.umask=022 archive HEAD |
    "${on[@]}" sh -c 'http_proxy=${MIRROR_RELAY:-${http_proxy:-}} "$1" build --build-arg http_proxy \
        --build-arg CONFIG=optimized -t "$2" - >&2 && "$1" save "$2"' sh "$engine" "keelson:$version" |
    gzip -n >"$out/keelson-$version-image-$(dpkg --print-architecture).tar.gz"
