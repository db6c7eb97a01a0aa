#!/bin/sh
# Runs the host's HAProxy if it is of the tested series, and otherwise Debian 13's, which tools/haproxy_carry.sh has put
# beside this file. It is installed as haproxy/haproxy beside the ingress controller, which runs it by default.
host=/usr/sbin/haproxy carried=${0%/*}/debian
fits='version_atleast(3.0) && feature(LUA) && feature(PCRE2)'

# 3.2 hands a request to a connection with HTTP/2 before that is established. If it fails, a POST cannot go to another
# pod, because HAProxy takes it for sent.
[ ! -d "$carried" ] || fits="$fits && version_before(3.1)"

if "$host" -cc "$fits" >/dev/null 2>&1; then
    exec "$host" "$@"
fi
if [ ! -d "$carried" ]; then
    echo "[ALERT] install the package haproxy, version 3.0 or later with Lua and PCRE2" >&2
    exit 1
fi
# This link to the loader gives the process its name.
exec "$carried/haproxy" --library-path "$carried/lib" "$carried/bin/haproxy" "$@"
