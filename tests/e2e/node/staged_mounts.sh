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

step "a Bidirectional subPath that the host's disk covers, if its mount point cannot be removed"
covered() { # subPath
    mkdir -p run/uid/0 || fail "mkdir"
    echo '[{"volume": "v", "root": "'"$PWD"'/host", "path": "'"$1"'", "shared": true}]' >run/uid/0/subpaths.json
    "$bin/nodeagent" stage "$PWD/run/uid/0" || fail "stage $1"
    mount -t tmpfs late "host/$1" && touch "host/$1/file" && [ -e run/uid/0/subpaths/0/file ] || fail "cover $1"
}
has_stayed() {
    [ -e "host/$1/file" ] || fail "$1: the host's disk was unmounted"
    refuse "$1: the pod's mounts" "$PWD/run" "$(</proc/self/mountinfo)"
}

covered read-only
mount -o remount,ro "$PWD" && "$bin/nodeagent" remove --unmount "$PWD/run/uid" && mount -o remount,rw "$PWD" ||
    fail "unmount on a read-only disk"
has_stayed read-only

export ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 # the search for leaks fails under strace
covered initramfs
strace -fo /dev/null -e inject=pivot_root:error=EINVAL "$bin/nodeagent" remove --unmount "$PWD/run/uid" ||
    fail "unmount without pivot_root"
has_stayed initramfs

step "without a new mount namespace"
stage containers/main/0/subpaths/0
out=$(strace -fo /dev/null -e inject=unshare:error=ENOSPC \
    "$bin/nodeagent" remove --unmount "$PWD/run/uid" "$PWD/run/uid" 2>&1) && fail "the helper has succeeded"
expect "its error" 'detach .*No space left' "$out"
[ -e host/disk/file ] || fail "the failure has reached the host"
