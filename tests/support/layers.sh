#!/usr/bin/env bash
# Makes an OCI layout with images that are hard to unpack, from the demo images:
#   test/deep:1   127 layers; the last ones take a folder away and make it anew, and take a file away
#   test/evil:1   a layer that wants to write through a link of its own to OUTSIDE
#   layers.sh IMAGES LAYOUT OUTSIDE
# LAYOUT/deep-layer gets the digest of a layer that only test/deep:1 has.
set -euo pipefail
images=$1 layout=$2 outside=$3
mkdir -p "$layout"
cp -r "$images/blobs" "$images/index.json" "$images/oci-layout" "$layout"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
blobs=$layout/blobs/sha256
store() { # a file becomes a blob; its digest in $digest
    digest=$(sha256sum <"$1")
    digest=${digest:0:64}
    mv "$1" "$blobs/$digest"
}
put() { # the folder $work/t becomes the next blob; its digest in $digest
    tar -C "$work/t" -cf "$work/blob" .
    store "$work/blob"
    rm -rf "$work/t"
    mkdir "$work/t"
}
image() { # name, layers…: the demo image with these on top
    local name=$1 base config
    shift
    base=$(jq -r '.manifests[] | select(.annotations["org.opencontainers.image.ref.name"] == "keelson/demo:1").digest[7:]' "$layout/index.json")
    jq --arg n "$name" '.author = $n' "$blobs/$(jq -r '.config.digest[7:]' "$blobs/$base")" >"$work/blob"
    store "$work/blob"
    config=$digest
    printf '%s\n' "$@" | jq -R '{digest: ("sha256:" + .), size: 1}' |
        jq -s --arg c "sha256:$config" --slurpfile m "$blobs/$base" '. as $l | $m[0] | .layers += $l | .config.digest = $c' >"$work/blob"
    store "$work/blob"
    jq --arg d "sha256:$digest" --arg n "$name" '.manifests += [{digest: $d, annotations: {"org.opencontainers.image.ref.name": $n}}]' \
        "$layout/index.json" >"$work/index.json"
    mv "$work/index.json" "$layout/index.json"
}
mkdir "$work/t"
mkdir "$work/t/again" "$work/t/some"
touch "$work/t/again/old" "$work/t/some/kept" "$work/t/some/gone"
put
layers=("$digest")
printf %s "$digest" >"$layout/deep-layer"
own=$(jq '.layers | length' "$blobs/$(jq -r '.manifests[] | select(.annotations["org.opencontainers.image.ref.name"] == "keelson/demo:1").digest[7:]' "$layout/index.json")")
while [ $((${#layers[@]} + own)) -lt 126 ]; do
    echo "${#layers[@]}" >"$work/t/layer"
    put
    layers+=("$digest")
done
mkdir "$work/t/again" "$work/t/some"
touch "$work/t/.wh.again" "$work/t/again/new" "$work/t/some/.wh.gone"
put
layers+=("$digest")
image test/deep:1 "${layers[@]}"

ln -s "$outside" "$work/t/link"
tar -C "$work/t" -cf "$work/evil" link
rm "$work/t/link"
mkdir "$work/t/link"
touch "$work/t/link/written"
tar -C "$work/t" -rf "$work/evil" link/written
store "$work/evil"
image test/evil:1 "$digest"
