#!/usr/bin/env bash
# Prints the folder with a real kube-apiserver and etcd, which only long checks call. They come from conda-forge into the folder that
# tools/deps_clients.sh names. A release that conda-forge lacks has to be put there by hand.
#   tests/support/kube_apiserver.sh [VERSION]
set -uo pipefail
cd "$(dirname "$0")/../.." || exit
version=${1:-1.34.3}
cache=$(tools/deps_clients.sh folder)/kubernetes-server-$version
refuse() {
    echo "FAILED: $1. Put etcd and the programs of Kubernetes $version, such as kube-apiserver, into $cache/bin"
    exit 1
}
if [ ! -x "$cache/bin/kube-apiserver" ]; then
    [ ! -e "$cache" ] || refuse "kube-apiserver is missing"
    command -v micromamba >/dev/null || refuse "micromamba is not installed"
    micromamba create -q -y -p "$cache" -c conda-forge "kubernetes-server=$version" etcd >/dev/null 2>&1 || {
        rm -rf "$cache"
        refuse "conda-forge lacks kubernetes-server $version"
    }
fi
echo "$cache/bin"
