#!/usr/bin/env bash
# On a host with the HAProxy of Debian unstable, the ingress runs the carried one, which sends a POST to another pod
# if one with HTTP/2 is unreachable. Needs root.
sysroot=$(dpkg --print-architecture)-unstable-haproxy
SUITE=sid tools/deps_sysroot.sh "$sysroot" haproxy && tools/haproxy_carry.sh || exit
newest=$(tools/deps_sysroot.sh "$sysroot") own_mounts=1
. tests/e2e/lib/lib.sh

version_of() { "$1" -v | head -n 1; }
libraries=$(echo "$newest"/usr/lib/*-linux-gnu)
install /dev/stdin "$work/newest" <<END
#!/bin/sh
exec $libraries/ld-linux* --library-path $libraries $newest/usr/sbin/haproxy "\$@"
END
mount --bind "$work/newest" /usr/sbin/haproxy || fail "replace the host's HAProxy"
refuse "the host's version" 'version 3\.0\.' "$(version_of /usr/sbin/haproxy)"

step "a build that carries no HAProxy runs the host's"
install -D -t "$work/launcher" "$bin/haproxy/haproxy" || fail "copy the launcher"
[ "$(version_of "$work/launcher/haproxy")" = "$(version_of /usr/sbin/haproxy)" ] || fail "another one runs"

step "a package runs its own"
tools/haproxy_carry.sh "$work/launcher/debian" || fail "carry HAProxy"
cat >"$work/haproxy.cfg" <<END
defaults
    mode http
    timeout connect 2s
    timeout client 10s
    timeout server 10s
    option redispatch 1
listen ingress
    bind 127.0.0.1:8001
    balance first
    server dead 127.0.0.1:8003 proto h2
    server alive 127.0.0.1:8002 proto h2
frontend pod
    bind 127.0.0.1:8002 proto h2
    http-request return status 200
END
"$work/launcher/haproxy" -db -f "$work/haproxy.cfg" &
helpers+=("$!")
until_true 20 "it listens" curl -s --noproxy '*' --http2-prior-knowledge http://127.0.0.1:8002
expect "a POST" '^200$' "$(curl -s --noproxy '*' -o /dev/null -w '%{http_code}' -d x http://127.0.0.1:8001)"
expect "its version" 'version 3\.0\.' "$(version_of "$work/launcher/haproxy")"

step "a host's 3.0 has precedence"
mv "$work/launcher/debian" "$work/host" && mkdir "$work/launcher/debian" || fail "empty the carried directory"
printf '#!/bin/sh\nexec %s "$@"\n' "$work/host/haproxy --library-path $work/host/lib $work/host/bin/haproxy" \
    >"$work/newest"
expect "its version" 'version 3\.0\.' "$(version_of "$work/launcher/haproxy")"
