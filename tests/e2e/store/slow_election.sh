#!/usr/bin/env bash
# The write of an etcd client outlasts an election that makes the member refuse reads.
cd "$(dirname "$0")/../../.." || exit
port=24760
. tests/e2e/lib/joined.bash

post() { curl -s --noproxy '*' --max-time 20 "http://$(client_address 2)/v3/kv/$1" -d '{"key":"a2V5"}'; } # method
refuses_reads() { [[ $(post range) == *"no leader"* ]]; }

founders 3
launch 2 3
for write in first later; do # the first one opens the member's session
    launch 1
    serves 1 2 3
    lead 1
    serves 2 3
    kill -STOP "${pids[m3]}"
    crash 1
    post put >"$dir/put.log" &
    put=$!
    until_true 10 "member 2 refuses reads" refuses_reads
    kill -CONT "${pids[m3]}"
    wait "$put"
    grep -q '"revision"' "$dir/put.log" || fail "the put failed"
    ok "a $write write waits for the election"
done
