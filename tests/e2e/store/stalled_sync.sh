#!/usr/bin/env bash
# check-all: store
# The write of an etcd client outlasts one stalled sync on the leader.
cd "$(dirname "$0")/../../.." || exit
port=24760
. tests/e2e/lib/joined.bash

found
echo "hold-write stalls" >"$dir/m1.disk"
ETCDCTL_API=3 etcdctl --endpoints "$(client_address 1)" --command-timeout 20s put key stalls &
put=$!
until_true 10 "the write has stalled" test -e "$dir/m1.disk.held"
sleep 4.5 # longer than the store's own clients wait at one member
rm "$dir/m1.disk"
wait "$put" || fail "the put failed"
ok "a write waits for a stalled sync"
