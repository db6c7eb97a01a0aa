#!/usr/bin/env bash
# Prints the folder with a real kube-apiserver and etcd, which only long checks call. They come from conda-forge into the folder that
# tools/deps_clients.sh names; without micromamba this ends with 77.
#   tests/support/kube_apiserver.sh [VERSION]
set -uo pipefail
cd "$(dirname "$0")/../.." || exit
version=${1:-1.34.3}
cache=$(tools/deps_clients.sh folder)/kubernetes-server-$version
if [ ! -x "$cache/bin/kube-apiserver" ]; then
    command -v micromamba >/dev/null || {
        echo "FAILED: no kube-apiserver $version in $cache, and no micromamba to bring it"
        exit 1
    }
    micromamba create -q -y -p "$cache" -c conda-forge "kubernetes-server=$version" etcd >/dev/null 2>&1 ||
        {
            rm -rf "$cache"
            echo "FAILED: conda-forge does not give kubernetes-server $version"
            exit 1
        }
fi
echo "$cache/bin"
