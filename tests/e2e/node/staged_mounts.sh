#!/usr/bin/env bash
# The helper that removes a pod's staged volume leaves the host's disk below the original, for every directory that its
# callers give it. It changes nothing if it cannot do that.
own_mounts=1
. tests/e2e/lib/lib.sh
needs containers tracing
trap 'status=$?; umount -l "$work/node"; (exit "$status"); cleanup' EXIT
mkdir "$work/node" && mount -t tmpfs node "$work/node" && mount --make-private "$work/node" &&
    mount --make-shared "$work/node" && cd "$work/node" || fail "a shared mount"
mkdir -p host/disk && mount -t tmpfs disk host/disk && touch host/disk/file || fail "the host's disk"

stage() { # path below the pod's directory
    mkdir -p "run/uid/$1" && mount --rbind host "run/uid/$1" || fail "stage $1"
}
removes() { # staged path, the helper's argument
    stage "$1"
    "$bin/nodeagent" remove --unmount "$PWD/$2" || fail "unmount $2"
    [ -e host/disk/file ] || fail "unmounting $2 has reached the host"
    refuse "the mounts after $2" "$PWD/run" "$(</proc/self/mountinfo)"
}

step "from keelson down to a container's attempt"
for path in run run/uid run/uid/containers{,/run/0}; do removes containers/run/0/subpaths/0 "$path"; done
for path in run run/uid run/uid/memory; do removes memory/shared/data "$path"; done

step "without a new mount namespace"
stage containers/main/0/subpaths/0
# The search for leaks fails under strace.
out=$(ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -fo /dev/null -e inject=unshare:error=ENOSPC \
    "$bin/nodeagent" remove --unmount "$PWD/run/uid" "$PWD/run/uid" 2>&1) && fail "the helper has succeeded"
expect "its error" 'detach .*No space left' "$out"
[ -e host/disk/file ] || fail "the failure has reached the host"
