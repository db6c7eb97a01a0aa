#!/usr/bin/env bash
# Pods serve port 53 of their node, and the cluster DNS keeps its queries. Needs root.
#   tests/e2e/network/dns_host_port.sh [--ipv6]
#   KEELSON_PROXY_MODE=iptables   OLD=DIRECTORY: the pods start under the node of an earlier release
own_mounts=1
. tests/e2e/lib/lib.sh
needs containers
: >"$work/resolv.conf" && mount --bind "$work/resolv.conf" /etc/resolv.conf || fail "resolv.conf"
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
built=$bin bin=$work/programs
mkdir "$bin" && ln -s "$built"/* "$bin" && cp --remove-destination "$built/keelson" "$bin" &&
    ln -sf "${OLD:-$built}"/{netproxy,nodeagent} "$bin" || fail "link the programs"
out=$(KEELSON_IMAGES=$PWD/build/images keelson up --masters 1 --nodes 1 "$@" 2>&1) || fail "keelson up: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
read -r node _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
dns=$(kubectl get service -n kube-system kube-dns -o 'jsonpath={.spec.clusterIP}')
address=$(kubectl get node node-1 -o 'jsonpath={.status.addresses[?(@.type=="InternalIP")].address}')

pod() { # name, fields of the container
    kubectl create -f - >/dev/null <<<"---
{apiVersion: v1, kind: Pod, metadata: {name: $1, labels: {run: $1}}, spec: {terminationGracePeriodSeconds: 1,
    containers: [{${2:-} name: c, image: 'keelson/demo:1'}]}}" || fail "pod $1"
    until_true 60 "$1 runs" running "run=$1" 1
}
pid_of() { # pod
    local namespace
    namespace=$(kubectl exec "$1" -- readlink /proc/self/ns/net | tr -dc 0-9)
    find /proc/[0-9]*/ns/net -lname "net:?$namespace?" 2>/dev/null | cut -d/ -f3 | sort -n | head -n 1
}
# The cluster DNS resolves this name to 10.1.2.3, and the pods' servers to 192.0.2.53.
name=10-1-2-3.default.pod.cluster.local
ask() { nsenter -n -t "$1" python3 tests/support/dns_query.py "$2" 53 "$3" "$name" "${@:4}"; }
check() { # the protocols of the pod's server
    local from protocol
    for protocol in "$@"; do
        until_output 30 "the node's port over $protocol" '^192.0.2.53$' ask "$client" "$address" "$protocol"
    done
    for from in client node; do
        for protocol in udp tcp; do
            until_output 30 "the $from's query over $protocol" '^10.1.2.3$' ask "${!from}" "$dns" "$protocol"
        done
    done
    until_output 10 "a client that keeps its port" '^10.1.2.3$' ask "$client" "$dns" udp 5300
}
replace_netproxy() { # program
    ln -sf "$1" "$bin/netproxy" && kill "$netproxy" || fail "replace netproxy"
    until_true 10 "netproxy exits" test ! -e "/proc/$netproxy/fd/0"
    keelson start node-1 >/dev/null || fail "start node-1"
    read -r netproxy _ <"$CLUSTER_DIR/pids/node-1.netproxy"
}

step "host ports"
pod client
pod resolver 'ports: [{containerPort: 53, hostPort: 53, protocol: UDP}, {containerPort: 53, hostPort: 53},
    {containerPort: 8080, hostPort: 9153}],'
client=$(pid_of client)
resolver=(dnsmasq -k -C /dev/null --no-resolv --no-hosts --pid-file= -A '/#/192.0.2.53')
nsenter -n -t "$(pid_of resolver)" "${resolver[@]}" &
helpers+=("$!")
read -r netproxy _ <"$CLUSTER_DIR/pids/node-1.netproxy"
if [ -n "${OLD:-}" ]; then
    until_output 30 "the earlier release's flow" '^[0-9.]+$' ask "$client" "$dns" udp 5300
    replace_netproxy "$built/netproxy"
fi
check udp tcp
[[ $dns == *:* ]] && metrics="[$dns]:9153/metrics" || metrics=$dns:9153/metrics
expect "the metrics" keelson_dns "$(nsenter -n -t "$client" curl -gsS -m 20 "$metrics" 2>&1)"

step "a firewall admits DNS queries only on port 53"
nsenter -n -t "$node" nft 'add table inet host; add chain inet host input { type filter hook input priority 0; }
    add rule inet host input iif != lo ct state new meta l4proto { tcp, udp } th dport != { 53, 10250 } drop' ||
    fail "nft"
check

step "a flush removes the redirect, but not the host port"
kill -STOP "$netproxy" && nsenter -n -t "$node" nft flush ruleset || fail "flush"
until_output 30 "it takes a flow" '^192.0.2.53$' ask "$client" "$dns" tcp
until_output 30 "and one over UDP" '^192.0.2.53$' ask "$client" "$dns" udp 5301
kill -CONT "$netproxy"
until_output 30 "that flow returns to the cluster DNS" '^10.1.2.3$' ask "$client" "$dns" udp 5301
check udp tcp

step "each probe has a new socket"
probe() { nsenter -n -t "$node" ss -Huanp | awk "/pid=$netproxy,/"' { print $4 }' | grep -vxF "$1"; }
until_true 30 "one probe" probe none
until_true 30 "the next one" probe "$(probe none)"

step "a resolver of the host has port 53 of all addresses before the cluster DNS"
kubectl delete pod resolver >/dev/null || fail "delete"
child=$(nsenter -n -t "$node" ss -Hltnp 'sport = :53' | grep -oP 'pid=\K[0-9]+')
kill -STOP "$netproxy" && kill -9 "$child" || fail "end the DNS process"
is_free() { [ -z "$(nsenter -n -t "$node" ss -Hltun 'sport = :53')" ]; }
until_true 30 "the port is free" is_free
nsenter -n -t "$node" "${resolver[@]}" &
helpers+=("$!")
until_output 30 "it responds" '^192.0.2.53$' ask "$node" 127.0.0.1 tcp
kill -CONT "$netproxy"
check

step "an egress policy allows the redirected port, too"
egress() {
    kubectl apply -f - >/dev/null <<<"---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: dns},
  spec: {podSelector: {}, policyTypes: [Egress], egress: [$1]}}" || fail "the policy"
}
egress ''
until_output 30 "no rule allows DNS" '^no response' ask "$client" "$dns" udp
egress '{to: [{namespaceSelector: {}}], ports: [{port: 53, protocol: UDP}, {port: dns-tcp}]}'
check

step "the host gets its first name server"
echo 'nameserver 127.0.0.1' >"$work/resolv.conf"
name=outside.test
until_output 30 "an outside name" '^192.0.2.53$' ask "$client" "$dns" udp
until_output 30 "the Node" ' Ready ' kubectl get node node-1

step "with --free-dns-port, a resolver also starts after netproxy"
kill "${helpers[-1]}" || fail "end the resolver"
until_true 30 "the port is free" is_free
printf '#!/bin/sh\nexec "%s" "$@" --free-dns-port\n' "$built/netproxy" >"$work/netproxy" && chmod +x "$work/netproxy"
replace_netproxy "$work/netproxy"
name=10-1-2-3.default.pod.cluster.local
check
nsenter -n -t "$node" "${resolver[@]}" &
helpers+=("$!")
until_output 30 "it responds" '^192.0.2.53$' ask "$node" 127.0.0.1 tcp
check
