#!/usr/bin/env bash
# Unit tests of the router's Lua, in an HAProxy without a cluster; tests/ingress/router.py has the cases. Needs root.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/ingress.bash
needs namespaces

cat >"$work/haproxy.cfg" <<END
global
    lua-prepend-path "$PWD/netproxy/ingress/router/?.lua"
    lua-load "$PWD/tests/ingress/router.lua"
frontend calls
    mode http
    timeout client 1m
    bind 127.0.0.1:80
    http-request lua.call
END
"$haproxy" -db -f "$work/haproxy.cfg" &
helpers+=("$!")

step "hashes and certificate chains"
ingress_python router.py || fail "the cases"
