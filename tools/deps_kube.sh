#!/usr/bin/env bash
# Downloads programs that only tests use into the cache of tools/deps_clients.sh: a faster jq, as kube/jq-VERSION;
# with `long` also Helm 3 and 4, actionlint, and Kubernetes' own kubectl, kubelet, kube-proxy and kubeadm, for `make check-all`.
# They come from conda-forge through micromamba, which only `make check-all` needs.
#   deps_kube.sh [long]    downloads the missing ones, and prints nothing if all are present
#   deps_kube.sh bench     also Traefik, the peer of tests/bench/ingress
#   deps_kube.sh folder    prints their directory
set -euo pipefail
programs="jq=jq=1.7.1" # each with its package
clients="helm=kubernetes-helm=3.17.3 helm=kubernetes-helm=4.2.0 kubectl=kubernetes-client=1.34.3"
folder=$("$(dirname "$0")/deps_clients.sh" folder)/kube
case "${1:-all}" in
folder) echo "$folder" && exit ;;
long) programs+=" $clients kubelet=kubernetes-node=1.34.3 kube-proxy=kubernetes-node=1.34.3 kubeadm=kubernetes-node=1.32.3 kubelet=kubernetes-node=1.32.3
    actionlint=actionlint=1.7.12" ;;
bench) programs+=" $clients traefik=traefik=3.7.1" ;;
all) ;;
*) echo "deps: tools/deps_kube.sh [long|bench|folder]" >&2 && exit 1 ;;
esac

mkdir -p "$folder"
fresh=""
trap 'rm -rf "$fresh"' EXIT
for one in $programs; do
    IFS='=' read -r name package version <<<"$one"
    [ ! -x "$folder/$name-$version" ] || continue
    command -v micromamba >/dev/null || {
        echo "deps: cannot download $name without micromamba: make check-all needs it"
        exit 0
    }
    fresh=$(mktemp -d "$folder/new.XXXXXX")
    if ! micromamba create -y -p "$fresh/one" -c conda-forge "$package=$version" >"$fresh/log" 2>&1; then
        cat "$fresh/log" >&2
        echo "deps: $name $version could not be downloaded" >&2
        exit 1
    fi
    cp "$fresh/one/bin/$name" "$fresh/$name" && mv "$fresh/$name" "$folder/$name-$version" # appears atomically
    rm -rf "$fresh"
    echo "deps: $name $version downloaded"
done
