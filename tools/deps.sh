#!/usr/bin/env bash
# Installs what is needed, from Debian; only the JavaScript client, linter and type checker and the Lua formatter come from npm, and Helm and CoreDNS from conda-forge.
# GCC 16 and, for the tests, Node.js 26 must be on PATH, because Debian 12 and 13 have neither.
# Idempotent; with everything present it needs neither network nor root.
#   deps.sh          the build, the product, and its tests, whose clients' libraries lie beside the system (deps_clients.sh)
#   deps.sh packages only Debian's packages of those; tests/run gets the rest while its first tests run
#   deps.sh run      the build and the product: `make up`
#   deps.sh optimized    as run, with what the training of `make CONFIG=optimized` needs
#   deps.sh bench    all, the peer that `make bench-store` compares with, and what tests/bench/throughput sends by
#   deps.sh long     all, and what only `make check-all` uses
#   deps.sh arm64    as run, with a cross compiler, qemu-user and a sysroot (deps_sysroot.sh): `make ARCH=arm64`
#   deps.sh arm64-machine    as arm64, with the emulator and the root directory of a virtual machine for the tests
set -euo pipefail

die() { echo "deps: $*" >&2; exit 1; }
here=$(cd "$(dirname "$0")" && pwd)

[ ! -e /etc/os-release ] || . /etc/os-release
case "${ID:-} ${VERSION_ID:-}" in
"debian 12" | "debian 13") ;;
*) die "keelson builds on Debian 12 or 13, but this is ${PRETTY_NAME:-$(uname -s)}. These ways work here:
  - With Docker or Podman installed, make up and make test run in a container (docs/containers.md).
  - A release's tarball installs on any Linux with systemd and glibc (docs/install.md).
  - A virtual machine or a development container with Debian 13 runs every target." ;;
esac

what=${1:-tests}
case "$what" in run | optimized | packages | tests | bench | long | arm64 | arm64-machine) ;; *) die "deps.sh $what: the argument must be run, optimized, packages, tests, bench, long, arm64 or arm64-machine" ;; esac
cross="" machine="" training=""
[ "$what" != optimized ] || training=libcmocka-dev what=run
[ "$what" != arm64-machine ] || machine=$what what=arm64
[ "$what" != arm64 ] || cross=$what what=run

require() { # least major version, name, command that prints its version…
    local found
    found=$("${@:3}" 2>/dev/null | tr -d v) || found=""
    [[ ${found%%.*} =~ ^[0-9]+$ ]] && ((${found%%.*} >= $1)) ||
        die "keelson needs $2 $1 or later, but $3 on PATH is ${found:-missing}. These ways work here:
  - Install $2 $1, and put it first on PATH (docs/install.md).
  - With Docker or Podman, $here/container/make.sh up or test runs in a container that has it.
  - A release's package or tarball needs no compiler."
}
require 16 GCC gcc -dumpversion
require 16 GCC g++ -dumpversion
[ "$what" = run ] || require 26 Node.js node --version

build="binutils make pkg-config dpkg-dev patchelf"
libraries="libc6-dev libuv1-dev libssl-dev liblz4-dev libisal-dev libxxhash-dev libllhttp-dev \
libyaml-dev zlib1g-dev libnftables-dev libnftnl-dev libmnl-dev libldns-dev libnghttp2-dev libraft-dev libyyjson-dev \
libre2-dev libpcre2-dev libarchive-dev libsystemd-dev libjemalloc-dev libmicrohttpd-dev libsodium-dev \
libnetfilter-conntrack-dev libtomlplusplus-dev libcurl4-openssl-dev"
run="crun umoci containernetworking-plugins haproxy iproute2 iptables kmod nftables busybox-static \
util-linux procps curl ca-certificates jq openssl tar gzip zstd tzdata dnsmasq-base e2fsprogs"
carried="crun containernetworking-plugins iproute2 iptables nftables busybox-static procps curl zstd" # in the tarball and the images
tests="libgnutls28-dev etcd-client etcd-server python3-etcd3 python3-h2 chromium chromium-driver libcmocka-dev clang-22 clang-format-22 clang-tidy-22 libclang-rt-22-dev llvm-22 shellcheck shfmt black pyflakes3 lua-check git xz-utils zsh \
debootstrap man-db wireguard-tools wireguard-go dbus-daemon systemd python3 docker-registry skopeo valgrind strace"

case "${VERSION_ID:-}" in
12) libraries="$libraries libmsgpack-dev" ;;
13) libraries="$libraries libmsgpack-c-dev" ;;
esac
peer="iperf3 wrk"
want="$build $libraries $run $training"
[ -z "$cross" ] || want="$want crossbuild-essential-$cross clang-22 qemu-user"
[ -z "$machine" ] || want="$want qemu-system-arm cpio"
[ "$what" = run ] || want="$want $tests"
[ "$what" != bench ] || want="$want $peer"
[ "$what" != long ] || want="$want user-mode-linux nfs-ganesha-vfs nfs-common kmod qemu-system-x86 apparmor cpio python3-dnspython python3-dbus python3-gi python3-nftables ipvsadm bind9-dnsutils openssh-server openssh-client \
ccache libfaketime xfsprogs btrfs-progs"
command -v kubectl >/dev/null || want="$want kubernetes-client"
[ "$what" = run ] || command -v containerd >/dev/null || want="$want containerd runc" # not in place of another maker's

installed() { dpkg-query -W -f='${db:Status-Abbrev}${Version}' "$1" 2>/dev/null | grep '^ii' | cut -c4-; }

missing=""
for package in $want; do
    [ -n "$(installed "$package")" ] || missing="$missing $package"
done
# libraft 0.15, Debian 12's own, can lose acknowledged data: only 0.22.1 counts as present.
case "$(installed libraft-dev)" in 0.22.1*) ;; *) missing="$missing libraft-dev" ;; esac

report() {
    echo "deps: libraft $(installed libraft-dev), libyyjson $(installed libyyjson-dev), kubectl $(command -v kubectl)"
}

# apt must know Debian 13's packages to load the clients' libraries. They, and release 1.2.0, are compiled here, once, and not within a test.
clients() {
    # shellcheck disable=SC2086 # one word for each package
    [ -z "$cross" ] || "$here/deps_sysroot.sh" "$cross" $libraries libcmocka-dev libgnutls28-dev $carried || return
    # shellcheck disable=SC2086 # one word for each package
    [ -z "$machine" ] || "$here/deps_sysroot.sh" "$machine" '?essential' "linux-image-$cross" $libraries $run \
        libcmocka-dev gcc mount python3 skopeo xz-utils || return
    [ "$VERSION_ID" = 13 ] || "$here/haproxy_carry.sh" || return
    [ "$what" != run ] && [ "$what" != packages ] || return 0
    "$here/deps_clients.sh" && "$here/deps_kube.sh" "${what/tests/all}" && "$here/deps_etcd.sh" && "$here/deps_prometheus.sh" &&
        "$here/deps_nft.sh" &&
        { [ "$what" != bench ] || "$here/deps_etcd_clients.sh"; } &&
        { [ "$what" != long ] || { "$here/deps_etcd_clients.sh" && "$here/deps_python_client.sh" && "$here/deps_hosts.sh" && "$here/deps_glibc.sh"; }; } &&
        { [ "$what" != long ] || "$here/deps_operator.sh"; } &&
        { [ "$what" != long ] && [ "$what" != bench ] || "$here/deps_ingress.sh"; } &&
        { [ "$what" = tests ] || (cd "$here/.." && . tests/clients/build.sh && clients_go >/dev/null); } &&
        "$here/../tests/released/build.sh" >/dev/null
}
if [ -z "$missing" ] && clients 2>/dev/null; then
    report
    exit 0
fi

sudo=""
if [ ! -w /var/lib/dpkg ]; then
    # With a terminal, sudo may ask for a password.
    sudo -n true 2>/dev/null || sudo -v 2>/dev/null ||
        die "root or sudo is needed to install packages; ask an administrator to run: $here/deps_apt.sh$missing
With Docker or Podman, $here/container/make.sh up starts a cluster without them."
    sudo=sudo
fi
# shellcheck disable=SC2086
$sudo "$here/deps_apt.sh" $missing
hash -r
case "$(installed libraft-dev)" in
0.22.1*) ;;
*) die "libraft-dev 0.22.1 is required, but apt installed '$(installed libraft-dev)'" ;;
esac
command -v kubectl >/dev/null || die "kubectl is still missing after installing kubernetes-client"
clients
report
