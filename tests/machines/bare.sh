#!/usr/bin/env bash
# The README's two commands in a bare Debian root that has only git and make, on a clone of HEAD. The root has the apt sources of
# Debian's cloud images, and another vendor's repository before them. It gets GCC 16 and Node.js 26 in /usr/local,
# each after make has asked for it. Needs root, a Debian mirror and micromamba.
#   tests/machines/bare.sh bookworm|trixie [ARGUMENT OF make test...]
#   BARE_ROOT=DIRECTORY tests/machines/bare.sh trixie T=lint      keeps the root, or uses the one that is there
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
. tests/support/script.bash
suite=${1:?usage: tests/machines/bare.sh bookworm|trixie}
need_root
mirror=$(tools/debian_mirror.sh url) || {
    echo "apt knows no Debian mirror here"
    exit 1
}
make_work /var/tmp/keelson-bare
root=${BARE_ROOT:-$work/root}

# With a PID namespace, everything that the command started ends with it. Containers cannot start below a chroot, so it pivots.
cat >"$work/enter" <<'ENTER'
set -e
mount --bind "$1" "$1"
cd "$1"
shift
mount -t proc proc proc
mount --rbind /sys sys
mount --rbind /dev dev
mount -t tmpfs tmpfs run
pivot_root . mnt
umount -l /mnt
mount --make-rshared /
cd /root/keelson 2>/dev/null || cd /
exec env -i HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    bash -c '"$@" & wait $!' bash "$@"
ENTER
inside() { unshare --mount --pid --fork --kill-child --propagation private bash "$work/enter" "$root" "$@"; }
services() { find "$root/etc/systemd/system" "$root"/etc/rc?.d -type l \( -path '*.wants/*' -o -name 'S*' \) 2>/dev/null | sort; }

root_make() {
    local security
    debootstrap --variant=minbase --include=git,make,ca-certificates "$suite" "$root" "$mirror" >"$work/log" 2>&1 ||
        fail "debootstrap: $(tail -n 5 "$work/log")"
    rm "$root/etc/apt/sources.list"
    mkdir -p "$root/etc/apt/mirrors" && echo "$mirror" >"$root/etc/apt/mirrors/debian.list"
    printf 'Types: deb\nURIs: mirror+file:///etc/apt/mirrors/debian.list\nSuites: %s\nComponents: main\n' \
        "$suite $suite-updates $suite-backports" >"$root/etc/apt/sources.list.d/debian.sources"
    # Debian 12 has clang 22 only in its security suite.
    security=$(apt-get indextargets --format '$(REPO_URI)' 'Identifier: Packages' 'Label: Debian-Security' | sed -n 1p)
    [[ $security == http* ]] || security=$mirror-security
    printf '\nTypes: deb\nURIs: %s\nSuites: %s\nComponents: main\n' \
        "$security" "$suite-security" >>"$root/etc/apt/sources.list.d/debian.sources"
    echo "deb http://127.0.0.1:9/linux/debian $suite stable" >"$root/etc/apt/sources.list.d/another-vendor.list"
    # How this machine reaches the registries: its resolver, CAs and npm settings.
    cp -L /etc/resolv.conf /etc/hosts "$root/etc/"
    cp -rL /usr/local/share/ca-certificates "$root/usr/local/share/" && inside update-ca-certificates >/dev/null || fail "CAs"
    {
        cat ~/.npmrc 2>/dev/null
        echo "cafile=/etc/ssl/certs/ca-certificates.crt"
    } >"$root/root/.npmrc"
}

provide() { # gcc or node, its name in the refusal, make's target that needs it
    # The root of an earlier run has it.
    [ ! -L "$root/usr/local/bin/$1" ] || return 0
    echo "• make $3 without $2"
    ! inside make "$3" >"$work/log" 2>&1 || fail "make $3 succeeded"
    grep -q "keelson needs $2 or later" "$work/log" || fail "the refusal: $(tail -n 40 "$work/log")"
    tools/deps_toolchain.sh "$root" "$1" || fail "install $2"
}

[ -e "$root/etc/debian_version" ] || root_make
git init -q "$root/root/keelson" && git -C "$root/root/keelson" fetch -q "$PWD" HEAD && git -C "$root/root/keelson" checkout -qf FETCH_HEAD || fail "clone"
before=$(services)

provide gcc "GCC 16" up
echo "• make up, a pod, make down"
inside bash -c 'trap "make down" EXIT; make up && export KUBECONFIG=$PWD/.cluster/admin.kubeconfig &&
    kubectl create deployment web --image=keelson/demo:1 && kubectl rollout status deployment/web --timeout=60s' >"$work/log" 2>&1 ||
    fail "make up: $(tail -n 40 "$work/log")"
grep -q "nothing is left" "$work/log" || fail "make down: $(tail "$work/log")"
! grep -F -A 5 '[-W' "$work/log" || fail "the compiler warns" # make test does not compile these files again
inside ldd build/bin/apiserver >"$work/log" 2>&1
grep -qE 'libstdc\+\+\S* => (/usr)?/lib/' "$work/log" || fail "the libstdc++ is not Debian's: $(<"$work/log")"
echo "  after $SECONDS s"

provide node "Node.js 26" test
echo "• make test"
inside make test "${@:2}" >"$work/log" 2>&1
status=$?
grep -a '^skipped[ :]' "$work/log" # tests/check-all compares them with its list
grep -vE '^(ok |skipped[ :]|Get:|Selecting |Preparing |Unpacking |Setting up )' "$work/log" | tail -n "$((status == 0 ? 13 : 1000))"
[ "$status" = 0 ] || fail "make test"
changed=$(diff <(echo "$before") <(services)) || fail "services were enabled: $changed"
[ ! -e "$root/usr/sbin/policy-rc.d" ] || fail "policy-rc.d is left"
