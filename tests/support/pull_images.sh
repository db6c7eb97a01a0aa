#!/usr/bin/env bash
# Pulls the published images of an outside suite into DIRECTORY/images, unless that OCI layout exists. The suite's
# cluster has no way out, so its runner calls this first.
#   tests/support/pull_images.sh DIRECTORY [COMMAND...]
# The images are those that COMMAND prints, those of DIRECTORY/images.txt, and those that the YAML files there name.
# Suites also list images that do not exist or need a login, so a failed pull is only reported.
set -euo pipefail
directory=${1:?usage: tests/support/pull_images.sh DIRECTORY [COMMAND...]}
exec {lock}<"$directory"
flock "$lock" # the steps of a part begin together
[ ! -f "$directory/images/index.json" ] || exit 0
partial=$directory/images.partial # it stays after an interruption, so that the next run has its layers

names() {
    [ $# = 0 ] || "$@" || return
    [ ! -f "$directory/images.txt" ] || awk '!/^#/' "$directory/images.txt"
    find "$directory" \( -name '*.yaml' -o -name '*.yml' \) \
        -exec sed -nE "s/^[ -]*image: *[\"']?([^\"' ]+).*/\1/p" {} +
}

images=$(names "${@:2}" | tr -d '\r' | sort -u)
pulled=0
for image in $images; do
    if skopeo copy --quiet "docker://$image" "oci:$partial:$image"; then
        pulled=$((pulled + 1))
        echo "pulled $image"
    else
        echo "not pulled: $image. If a test needs it, remove $directory/images and run this again" >&2
    fi
done
[ "$pulled" != 0 ] || { echo "no image was pulled for $directory" >&2 && exit 1; }
mv -T "$partial" "$directory/images"
