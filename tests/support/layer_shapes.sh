#!/usr/bin/env bash
# Makes an OCI layout whose images have layers of the shapes that image builders write:
#   shapes   the demo image, then an empty layer three times, a layer without entries for its directories, and one that
#            writes through a symbolic link of its own
#   other    the layer without entries for its directories, on another base
#   layer_shapes.sh IMAGES LAYOUT
set -euo pipefail
layout=$2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
layer() { # name, members of $work/t
    tar -C "$work/t" --numeric-owner --no-recursion -cf "$work/$1.tar" --files-from /dev/null "${@:2}"
}
image() { # name, layers
    local name
    skopeo copy --quiet "oci:$images:keelson/demo:1" "oci:$layout:$1"
    for name in "${@:2}"; do umoci raw add-layer --image "$layout:$1" "$work/$name.tar" 2>/dev/null; done
}
images=$1
mkdir -p "$work"/t/{tmp,home/app,var/run}
touch "$work"/t/{one,tmp/x,home/app/conf,var/run/pid}
layer empty
layer one one
layer bare tmp/x home/app/conf
chown 1001:1002 "$work/t/home/app"
chmod 750 "$work/t/home/app"
layer home home home/app
chown 7:8 "$work/t/home/app"
layer other-home home home/app
layer through var/run/pid
rm -r "$work/t/var/run"
ln -s /run "$work/t/var/run"
layer link var var/run
tar -Af "$work/link.tar" "$work/through.tar"
image shapes empty home empty one bare link empty
image other other-home bare
