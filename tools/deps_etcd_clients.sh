#!/usr/bin/env bash
# Downloads the etcd clients that only `make check-all` runs into the cache of tools/deps_clients.sh. Debian's packages are unpacked, not
# installed: Patroni and PostgreSQL would become services of the machine. Prints nothing if all are present.
#   etcd-clients/patroni/    a root with Patroni, PostgreSQL, and the dependencies that the system lacks
#   etcd-clients/go/         etcd's Go client 3.5: a GOPATH that goes before the one of deps_clients.sh
#   etcd-clients/coredns/    CoreDNS from conda-forge, if micromamba is installed
#   deps_etcd_clients.sh folder    prints their directory
set -euo pipefail
folder=$("$(dirname "$0")/deps_clients.sh" folder)/etcd-clients
case "${1:-all}" in
folder) echo "$folder" && exit ;;
all) ;;
*) echo "deps: tools/deps_etcd_clients.sh [folder]" >&2 && exit 1 ;;
esac

# The Go client's dependencies that client-go does not already have.
go_libraries="golang-etcd-server-dev golang-github-coreos-go-semver-dev golang-github-coreos-go-systemd-dev golang-go.uber-atomic-dev
golang-go.uber-multierr-dev golang-go.uber-zap-dev golang-google-genproto-dev golang-google-grpc-dev"

unpack() { # packages
    local deb
    apt-get -q download "$@" || return
    for deb in *.deb; do
        dpkg-deb --fsys-tarfile "$deb" | tar -x --exclude='*_test.go' --exclude='*/testdata' --exclude='./usr/share/doc' --exclude='./usr/share/man' \
            --exclude='./usr/share/locale' --exclude='*/bitcode' --exclude='*/llvmjit*' && rm "$deb" || return
    done
}

load_patroni() {
    local server named lacking
    server=$(apt-cache depends postgresql | awk '/^ *Depends: postgresql-[0-9]/ {print $2}')
    named="patroni python3-etcd python3-psycopg2 $server ${server/-/-client-}"
    # Only the libraries among their dependencies, and not LLVM, which just compiles queries.
    # shellcheck disable=SC2086 # lists of names
    lacking=$(apt-get -s --no-install-recommends install $named | awk '$1 == "Inst" && $2 ~ /^(lib|python3-)/ && $2 !~ /^lib(llvm|z3)|-(dev|perl)$/ {print $2}') || return
    # shellcheck disable=SC2046,SC2086
    unpack $(printf '%s\n' $named $lacking | sort -u)
}

load_go() { # libraries
    unpack "${@/%//trixie}" && ln -s usr/share/gocode/src src
}

load_coredns() { # version
    micromamba create -y -p "$PWD/one" -c conda-forge "coredns=$1" && cp one/bin/coredns . && rm -rf one
}

part() { # name, inputs: built in a temporary directory, and then renamed into place
    local place=$folder/$1
    [ "$(cat "$place/stamp" 2>/dev/null)" != "$*" ] || return 0
    fresh=$(mktemp -d "$place.XXXXXX")
    chmod 755 "$fresh"
    (cd "$fresh" && "load_$1" "${@:2}") >"$fresh/log" 2>&1 || { cat "$fresh/log" >&2 && echo "deps: $1 could not be downloaded" >&2 && exit 1; }
    echo "$*" >"$fresh/stamp"
    rm -rf "$fresh/log" "$place"
    mv "$fresh" "$place"
    echo "deps: $(du -sm "$place" | cut -f1) MB in $place"
}

mkdir -p "$folder"
fresh=""
trap 'rm -rf "$fresh"' EXIT
part patroni "$(. /etc/os-release && echo "$VERSION_ID")"
# shellcheck disable=SC2086 # a list of names
part go $go_libraries
if command -v micromamba >/dev/null; then
    part coredns 1.8.4
elif [ ! -e "$folder/coredns" ]; then
    echo "deps: cannot download CoreDNS without micromamba: make check-all needs it"
fi
