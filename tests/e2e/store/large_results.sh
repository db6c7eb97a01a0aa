#!/usr/bin/env bash
# Transactions that ask for 400 MB fail alone, and read-only ones do not reach the log.
# release build: it measures memory
cd "$(dirname "$0")/../../.." || exit
port=24760
. tests/e2e/lib/joined.bash

ctl() { ETCDCTL_API=3 timeout 60 etcdctl --endpoints "$(client_address 1)" --command-timeout 30s "$@"; }
request() { # number of gets, a further operation
    echo
    yes 'get big --prefix' | head -n "$1"
    printf '%s\n\n\n' "${2:-}"
}
is_too_large() { [[ $("$@" 2>&1) == *"too large"* ]] || fail "$*: the response is not refused as too large"; }
stays_small() {
    local peak_kb
    peak_kb=$(awk '/^VmHWM/ { print $2 }' "/proc/${pids[m1]}/status")
    ((peak_kb < 200000)) || fail "$1: the member grew to $peak_kb kB"
    ok "$1: $peak_kb kB"
}

founders 1
start 1
ready 1
for i in 1 2 3 4; do head -c 750000 /dev/urandom | base64 -w 0 | at 1 put "big$i" >/dev/null || fail "put"; done

last=$(field 1 last)
is_too_large ctl txn < <(request 100)
stays_small "a read-only transaction"
is "keys over gRPC" 4 "$(request 1 | ctl txn | grep -c '^big.$')"
nested='{"success":[{"requestTxn":{"success":[{"requestRange":{"key":"YmlnMQ==","count_only":true}}]}}]}'
[[ $(curl -s --noproxy '*' "http://$(client_address 1)/v3/kv/txn" -d "$nested") == *'"count":"1"'* ]] || fail "JSON"
is "the last entry" "$last" "$(field 1 last)"
is_too_large at 1 txn < <(request 100)
is "the last entry, with rsctl's session" $((last + 1)) "$(field 1 last)"

is_too_large ctl txn < <(request 100 'put written yes')
stays_small "a transaction that writes"
crash 1
start 1
ready 1
is "its write" yes "$(at 1 get written --print-value-only)"
stays_small "its replay"
