#!/usr/bin/env bash
# Installs a finished build, for `make install` and tools/deb.sh. keelson finds the other programs and the images next to itself.
#   PREFIX/lib/keelson                        all programs, and images/
#   PREFIX/lib/keelson/envtest                for KUBEBUILDER_ASSETS (tools/envtest)
#   PREFIX/lib/keelson/haproxy                runs the host's HAProxy, or a carried one (tools/haproxy_launcher.sh)
#   PREFIX/lib/keelson/jepsen                 the scripts and fault libraries of keelson chaos
#   PREFIX/lib/keelson/tools                  the scripts of keelson upgrade --all and keelson-pods.service
#   PREFIX/bin/{keelson,rsctl}                links to two of them
#   PREFIX/lib/systemd/system                 units (tools/systemd)
#   PREFIX/lib/sysusers.d                     their users
#   PREFIX/share                              manual pages, completion for bash and zsh
#   PREFIX/share/doc/keelson                  the manual and the examples
#   tools/install.sh BIN IMAGES PREFIX [DESTDIR]          STRIP=1: without debug information
set -euo pipefail
[ $# -ge 3 ] || {
    echo "usage: tools/install.sh BIN IMAGES PREFIX [DESTDIR]" >&2
    exit 2
}
here=$(cd "$(dirname "$0")" && pwd)
. "$here/target.bash"
bin=$1 images=$2 prefix=$3 root=${4:-}$3
[[ $prefix == /* ]] || {
    echo "install: PREFIX=$prefix: must be an absolute path" >&2
    exit 2
}
components="raftstore apiserver controllers scheduler nodeagent netproxy ingress"
lib=$root/lib/keelson units=$root/lib/systemd/system man=$root/share/man completions=$root/share/bash-completion/completions
zsh=$root/share/zsh/$([ "$prefix" = /usr ] && echo vendor-completions || echo site-functions)
install -d "$root/bin" "$lib/images" "$lib/envtest" "$units/keelson-.service.d" "$man/man1" "$man/man8" "$completions" "$zsh"

for program in keelson rsctl nodeagent-{shim,pull} $components jepsen-{load,check,merge,plot,leaders,probe,hashes}; do
    install ${STRIP:+-s --strip-program="${toolchain}strip"} "$bin/$program" "$lib/$program.new"
    mv -f "$lib/$program.new" "$lib/$program" # a running program cannot be overwritten, but it can be replaced
done
for program in keelson rsctl; do
    ln -sfn "../lib/keelson/$program" "$root/bin/$program"
    $emulator "$bin/$program" completion bash >"$completions/$program"
    $emulator "$bin/$program" completion zsh >"$zsh/_$program"
done
install -m 644 "$bin"/../man/man1/* "$man/man1/"
install -m 644 "$bin"/../man/man8/* "$man/man8/"

# The layout is that of the repository, so that the links between the pages resolve.
doc=$root/share/doc/keelson
install -d "$doc"
cp -R "$here"/../{README.md,SECURITY.md,CONTRIBUTING.md,LICENSE,docs,examples} "$doc/"
(cd "$here/.." && cp --parents jepsen/*.md tests/{*,sim/*}/README.md "$doc/")
cp -R --remove-destination "$bin/haproxy" "$lib/"
if [ -d "$lib/haproxy/debian/doc" ]; then
    rm -rf "$doc/haproxy"
    mv "$lib/haproxy/debian/doc" "$doc/haproxy"
fi
chmod -R a+rX,go-w "$doc" "$lib/haproxy"

install "$here/envtest/etcd" "$here/envtest/kubectl" "$lib/envtest/"
install "$here/envtest/etcd" "$lib/envtest/kube-apiserver"

(cd "$here/.." && cp --remove-destination --parents jepsen/{run,chaos,existing.bash,probes.bash,README.md,nemesis/*,load/*.yaml} "$lib/")
install ${STRIP:+-s --strip-program="${toolchain}strip"} -D -t "$lib/jepsen/faults" "$bin"/../faults/{*.so,powercut,packets}
chmod -R a+rX,go-w "$lib/jepsen"
install -D -t "$lib/tools" "$here/stop_pods"

# The index comes last, because running node agents read it.
cp -R "$images/blobs" "$images/oci-layout" "$lib/images/"
chmod -R a+rX "$lib/images"
install -m 644 "$images/index.json" "$lib/images/index.new"
mv -f "$lib/images/index.new" "$lib/images/index.json"

for unit in "$here"/systemd/*.service; do
    sed "s|@BIN@|$prefix/bin|" "$unit" >"$units/$(basename "$unit")"
done
install -m 644 "$here/systemd/keelson-.service.d/keelson.conf" "$units/keelson-.service.d/"
for drop_in in keeper pods; do
    install -D -m 644 "$here/systemd/keelson-$drop_in.service.d/$drop_in.conf" "$units/keelson-$drop_in.service.d/$drop_in.conf"
done
install -D -m 644 "$here/systemd/keelson.sysusers" "$root/lib/sysusers.d/keelson.conf"
# A unit that restarts before `keelson upgrade` needs its user already.
[ -n "${4:-}" ] || [ "$(id -u)" != 0 ] || [ ! -d /run/systemd/system ] || systemd-sysusers "$root/lib/sysusers.d/keelson.conf"
