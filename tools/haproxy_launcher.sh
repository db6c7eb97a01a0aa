#!/bin/sh
# Runs the host's HAProxy if the ingress can use it, and otherwise Debian 13's, which tools/haproxy_carry.sh has put
# beside this file. It is installed as haproxy/haproxy beside the ingress controller, which runs it by default.
host=/usr/sbin/haproxy carried=${0%/*}/debian

if "$host" -cc 'version_atleast(3.0) && feature(LUA) && feature(PCRE2)' >/dev/null 2>&1; then
    exec "$host" "$@"
fi
if [ ! -d "$carried" ]; then
    echo "[ALERT] install the package haproxy, version 3.0 or later with Lua and PCRE2" >&2
    exit 1
fi
# This link to the loader gives the process its name.
exec "$carried/haproxy" --library-path "$carried/lib" "$carried/bin/haproxy" "$@"
