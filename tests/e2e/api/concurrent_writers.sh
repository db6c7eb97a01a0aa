#!/usr/bin/env bash
# Concurrent patches and applies of one object all succeed, also across API servers. ROUNDS: writes of each client.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/configured.bash
other=https://$(at 6) rounds=${ROUNDS:-10}
write() { # number of writers, servers…
    local out
    out=$(node tests/e2e/lib/concurrent_writers.js "$work/server.crt" "$1" "$rounds" "${@:2}")
    echo "  $1 writers: $out"
    expect "$1 writers" "^\{\"200\":$(($1 * rounds - 1)),\"201\":1\} lost=0 " "$out"
}

step "one API server"
start_api --anonymous-auth=false
write 8 "$api"
write 16 "$api"
! is_real || exit 0

step "two API servers"
background other "${ours[@]}" --listen "$(at 6)"
api=$other until_ready
write 8 "$api" "$other"
write 16 "$api" "$other"

step "a stale resourceVersion still conflicts"
expect "an update" ' 409$' \
    "$(as admin /api/v1/namespaces/default '{"metadata":{"name":"default","resourceVersion":"1"}}' -X PUT)"
