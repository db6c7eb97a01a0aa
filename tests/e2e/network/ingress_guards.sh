#!/usr/bin/env bash
# No request that a guard covers reaches a pod without passing it, while Ingresses, routes, Secrets and Services are
# added, broken and removed; tests/ingress/guards.py has the steps. The real HAProxy runs with the confinement of the
# installed unit (tests/ingress/as_unit.py), and /etc/resolv.conf is a link into /run. Needs root.
#   SEED=n   repeats one history          SEEDS=n   runs that many new ones
#   CASE=x   runs one fixed case          HAPROXY_PROGRAM=PATH   another HAProxy, below /usr
own_mounts=1
. tests/e2e/lib/lib.sh
needs namespaces
. tests/e2e/lib/ingress.bash

step "a host with systemd-resolved"
cover /etc
mount -t tmpfs run /run && mkdir -p /run/systemd/resolve &&
    echo 'nameserver 127.0.0.53' >/run/systemd/resolve/stub-resolv.conf &&
    ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf || fail "resolv.conf"
dnsmasq -k -C /dev/null --no-resolv --no-hosts --pid-file= --bind-interfaces -a 127.0.0.53 \
    --address=/outside.test/192.0.2.10 &
helpers+=("$!")

# The controller prevents the refusals that it knows. A wrapper refuses one timeout and one salt, and quotes the line.
# While the file "frozen" exists, it also fails to start with a third kind of line, for which no object gets the blame.
install -d -m 755 "$work/bin" && cp -R "$bin"/{ingress,haproxy} "$work/bin" && chmod -R a+rX "$work/bin" ||
    fail "programs that any user can run"
cat >"$work/haproxy" <<SH
#!/bin/sh
if [ -z "\$NO_LANDLOCK" ] && ls /run >/dev/null 2>&1; then echo "[ALERT] HAProxy is not confined" >&2; exit 1; fi
if [ "\$(id -u)" = 0 ] || [ -w /var/tmp ]; then echo "[ALERT] HAProxy is privileged" >&2; exit 1; fi
if line=\$(grep -m 1 -e 'server 4242000ms' -e poison $state/haproxy.cfg); then echo "[ALERT] \$line" >&2; exit 1; fi
if [ "\$1" != -c ] && [ -e $work/frozen ] && grep -q 'server 777000ms' $state/haproxy.cfg; then
    echo "[ALERT] frozen" >&2
    exit 1
fi
exec ${HAPROXY_PROGRAM:-$work/bin/haproxy/haproxy} "\$@"
SH
chmod 755 "$work/haproxy" || fail "the wrapper"

step "histories"
ingress_cluster
chmod 711 "$work" && install -d -o nobody -m 700 "$state" "$work/keys" &&
    install -o nobody -m 400 "$CLUSTER_DIR"/pki/{ca.crt,admin.crt,admin.key} "$work/keys" || fail "the user's files"
kubectl create -f examples/gateway-definitions.yaml >/dev/null &&
    kubectl wait --for=condition=Established crd --all --timeout=60s >/dev/null || fail "CRDs"
export ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 # the search for leaks needs ptrace, which the unit forbids
API=$(api_url) ingress_python guards.py || fail "the histories"
