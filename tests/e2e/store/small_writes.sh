#!/usr/bin/env bash
# The log of small writes does not fill a small disk. Needs root.
cd "$(dirname "$0")/../../.." || exit
. tests/support/permissions.bash
needs mounts
[ -n "${OWN_MOUNTS:-}" ] || OWN_MOUNTS=1 exec unshare --mount bash "$0"
port=24760
. tests/e2e/lib/joined.bash
trap 'umount -l "$dir/m1"; cleanup' EXIT

put_many() { yes 'put key value' | head -n "$1" | at 1 shell 2>&1 | grep -cx OK; } # number; prints the successes
free_bytes() { df --output=avail -B1 "$dir/m1" | tail -n 1; }

founders 1
mkdir "$dir/m1" && mount -t tmpfs -o size=8m tmpfs "$dir/m1" || fail "cannot mount a small tmpfs"

store_flags=(--segment-bytes 256k --space-floor 2m --snapshot-log-bytes 1m)
launch 1
serves 1
is "small writes" 400 "$(put_many 400)"
until_true 30 "a snapshot" has_logged 1 "snapshot taken"
ok "the padding of entries counts towards a snapshot"

crash 1
store_flags=(--segment-bytes 256k --space-floor 2m)
launch 1
serves 1
is "more small writes" 300 "$(put_many 300)"
fallocate -l $(($(free_bytes) - 1900000)) "$dir/m1/ballast" || fail "fallocate"
until_true 30 "the disk is low" has_logged 1 "the disk is nearly full"
until_true 30 "the member frees space" has_logged 1 "the disk has free space again"
serves 1
ok "low space causes a snapshot before its threshold"
