#!/usr/bin/env bash
# Three members whose syncs are all slow replace a leader that restarts. The arguments are delays in milliseconds.
# check-all: store
cd "$(dirname "$0")/../../.." || exit
port=24760
. tests/e2e/lib/joined.bash

etcd_client_writes() { etcdctl --endpoints "$(client_address 2)" --command-timeout 20s put key value &>/dev/null; }

[ $# -gt 0 ] || set -- 450 800 2000
for delay_ms in "$@"; do
    founders 3
    launch 1 2 3
    serves 1 2 3
    lead 1
    for i in 1 2 3; do disk $i slow "$delay_ms"; done
    stop 1
    launch 1
    began=$SECONDS
    until_true 60 "a write with syncs of $delay_ms ms" etcd_client_writes
    ok "syncs of $delay_ms ms: a write succeeded after $((SECONDS - began)) s, in term $(field 2 term)"
done
