#!/usr/bin/env bash
# Host ports of a dual-stack node, from release 1.2.0 through an upgrade to a rollback: who reaches them, what a flush
# or a saved ruleset does, and that no port outlasts its pod. E2E_RUNTIME=containerd runs it there.
# Needs root, and the history for tests/released/build.sh.
old=$(tests/released/build.sh) || exit # before the home becomes another
. tests/e2e/lib/saved_ruleset.bash
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
ours=${KEELSON_BIN:-$PWD/build/release/bin} programs=$work/programs bin=$work/programs data=$CLUSTER_DIR/data/node-1
mkdir "$programs" && cp "$old"/* "$programs" || fail "copy 1.2.0"
if on_containerd; then
    containerd_bin "$work/wrapped/bin"
    bin=$work/wrapped/bin
fi
export KEELSON_IMAGES=$PWD/build/images

manifest() { # name, ports
    echo "---
{apiVersion: v1, kind: Pod, metadata: {name: $1, labels: {run: $1}}, spec: {terminationGracePeriodSeconds: 0,
    containers: [{name: c, image: 'keelson/demo:1', ports: [${2:-}]}]}}"
}
pod() {
    manifest "$@" | kubectl create -f - >/dev/null || fail "pod $1"
    until_true 60 "$1 runs" running "run=$1" 1
}
remove() { kubectl delete pod "$1" --grace-period=1 >/dev/null || fail "delete $1"; }
port() { echo "{containerPort: 8080, hostPort: $1}"; } # the number, and further fields
state_of() { cat "$data/run/$(kubectl get pod "$1" -o 'jsonpath={.metadata.uid}')/sandbox/$2"; }
address_of() { kubectl get pod "$1" -o 'jsonpath={.status.podIP}'; }
in_node() { nsenter -n -t "$node" "$@"; }
ask() { nsenter -n -t "$1" curl -gsS -m "${3:-20}" "$2" 2>&1; }  # a process in the client's network, target, seconds
reaches() { expect "$2 from $1" "on $3" "$(ask "${!1}" "$2")"; } # the client's variable, target, pod
is_refused() { expect "$2 from $1" "Connection refused|Couldn't connect|Could not connect" "$(ask "${!1}" "$2")"; }
has_no_portmap() { local rules && rules=$(in_node nft list ruleset 2>/dev/null) && [[ $rules != *CNI-* ]]; }
has_no_table() { local tables && tables=$(in_node nft list tables) && [[ $tables != *kube-ports* ]]; }
switch_to() { # directory of programs
    local proxy
    rm -f "$programs"/{nodeagent*,netproxy} && cp "$1"/{nodeagent*,netproxy} "$programs" || fail "install $1"
    read -r proxy _ <"$CLUSTER_DIR/pids/node-1.netproxy" && kill "$proxy" || fail "no netproxy"
    until_true 20 "netproxy has exited" test ! -e "/proc/$proxy/exe"
    kill_agent
}
# host-local gives the address after the one in this file.
reuse() { printf %s "${1%.*}.$((${1##*.} - 1))" >"$data/cni/keelson/last_reserved_ip.0"; }
serve_udp() { # pod: responds with its name
    nsenter -n -t "$(state_of "$1" pid)" python3 -c 'import socket, sys
s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
s.bind(("::", 8080))
while True: s.sendto(sys.argv[1].encode(), s.recvfrom(9)[1])' "$1" &
    helpers+=("$!") udp_server=$!
    until_output 20 "$1 listens" 8080 nsenter -n -t "$udp_server" ss -Hlun
}
ask_udp() { # address: always from one port, so the flow stays
    python3 -c 'import socket, sys
s = socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("", 5300)); s.settimeout(2); s.connect((sys.argv[1], 8053)); s.send(b"?")
try: print(s.recv(99).decode())
except OSError: print("nobody")' "$1"
}
expect_udp() { for at in "$four" "$six"; do expect "UDP at $at" "^$1\$" "$(ask_udp "$at")"; done; }

step "pods of 1.2.0"
out=$(keelson up --masters 1 --nodes 1 --dual-stack 2>&1) || fail "keelson up: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
read -r four six < <(kubectl get node node-1 -o 'jsonpath={.status.addresses[?(@.type=="InternalIP")].address}')
nsenter -n -t "$(cut -d' ' -f1 "$CLUSTER_DIR/pids/node-1.netproxy")" sleep 3600 &
helpers+=("$!")
# shellcheck disable=SC2034 # read by name
node=$! outside=$$
pod first "$(port 8081)"
pod gone "$(port 8082)"
reaches outside "[$six]:8081" first
in_node nft list table ip nat >"$work/nat.nft" 2>/dev/null || fail "save"
"$newer_nft/nft" --version >/dev/null || fail "Debian 13's nft is missing: run make deps"
out=$(in_node "$newer_nft/nft" list ruleset 2>/dev/null | unshare --net "$newer_nft/nft" -f - 2>&1)
expect "Debian 13's nft refuses their saved ruleset" 'xtables compat' "$out"

step "an upgrade removes portmap's rules, and no request fails"
while :; do ask $$ "$four:8081" && ask $$ "[$six]:8081" && sleep 0.05; done >"$work/requests" &
helpers+=("$!") client=$!
switch_to "$ours"
until_true 30 "portmap's chains are gone" has_no_portmap
kill "$client"
expect "the responses" 'on first' "$(<"$work/requests")"
refuse "the responses" 'curl:' "$(<"$work/requests")"
reaches outside "$four:8081" first
reaches outside "[$six]:8082" gone

step "a ruleset that was saved under 1.2.0 reaches no later pod, and other programs' rules stay"
address=$(address_of gone)
remove gone
is_refused outside "$four:8082"
reuse "$address" && pod heir
expect "its address" "^$address\$" "$(address_of heir)"
in_node nft "flush ruleset; include \"$work/nat.nft\"; add rule ip nat POSTROUTING ip saddr 192.0.2.7 masquerade" ||
    fail "load"
until_true 10 "the saved chains are gone" has_no_portmap
is_refused outside "$four:8082"
reaches outside "$four:8081" first
expect "the other rule" 192.0.2.7 "$(in_node nft list table ip nat)"
in_node nft delete table ip nat || fail "delete"

step "clients, addresses and protocols"
expect_udp nobody
pod web "$(port 8083), $(port "8084, hostIP: $four"), $(port "8085, hostIP: '$six'"), $(port "8086, hostIP: 127.0.0.1"),
    $(port "8087, hostIP: 0.0.0.0"), $(port "8053, protocol: UDP"), $(port "8054, protocol: SCTP")"
# shellcheck disable=SC2034 # read by name
itself=$(state_of web pid) neighbor=$(state_of heir pid)
for client in outside node itself neighbor; do
    for target in "$four":{8083,8084,8087} "[$six]":{8083,8085}; do reaches "$client" "$target" web; done
done
for target in 127.0.0.1:{8083,8086} localhost:8083; do reaches node "$target" web; done
for target in "$four":{8085,8086,8053} "[$six]":{8084,8087}; do is_refused outside "$target"; done
is_refused node 127.0.0.1:8084
serve_udp web
expect_udp web
nsenter -n -t "$itself" python3 tests/support/sctp.py await 8080 600 >"$work/sctp" &
helpers+=("$!") sctp_server=$!
arrives() { python3 tests/support/sctp.py send "$four" 8054 && grep -x "from ${four%.*}.254" "$work/sctp"; }
until_true 10 "SCTP arrives with its client's address" arrives

step "a NetworkPolicy sees the client"
admit() { # peer
    kubectl apply -f - >/dev/null <<<"---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web},
    spec: {podSelector: {matchLabels: {run: web}}, ingress: [{from: [$1]}]}}" || fail "the policy"
}
admit '{podSelector: {matchLabels: {run: heir}}}'
for at in "$four" "[$six]"; do
    until_output 20 "it drops others at $at" 'timed out|Timeout' ask "$outside" "$at:8083" 1
    reaches neighbor "$at:8083" web
done
admit "{ipBlock: {cidr: ${four%.*}.254/32}}"
until_output 20 "it drops the neighbor" 'timed out|Timeout' ask "$neighbor" "$four:8083" 1
reaches outside "$four:8083" web
reaches outside "$four:8081" first
kubectl delete networkpolicy web >/dev/null || fail "delete"
until_output 20 "it is lifted" 'on web' ask "$neighbor" "$four:8083" 1

step "a flush, even without an agent, and a killed holder"
read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
kill -STOP "$agent" && in_node nft flush ruleset || fail "flush"
out=$(ask "$outside" "$four:8083" && ask "$outside" "[$six]:8083")
kill -CONT "$agent"
expect "both families" '^2$' "$(grep -c 'on web' <<<"$out")"
holder=$(state_of web ports.pid)
echo "  a holder has $(awk '/^Private_Dirty/ { print $2 }' "/proc/$holder/smaps_rollup") KiB of its own"
kill -9 "$holder"
until_true 10 "it has exited" test ! -e "/proc/$holder/exe"
until_output 10 "the port is back" 'on web' ask "$outside" "$four:8083" 1

step "a saved ruleset loads, and its ports reach no later pod"
close_forwarding "$node"
expect_saved_ruleset_to_load "$node"
expect_udp web
address=$(address_of web)
kill "$udp_server" "$sctp_server" && kill -STOP "$(state_of web ports.pid)" && remove web || fail "stop"
reuse "$address" && pod later
expect "its address" "^$address\$" "$(address_of later)"
serve_udp later
in_node "$newer_nft/nft" -f "$work/saved.nft" || fail "load"
is_refused outside "$four:8083"
expect_udp nobody
reaches outside "$four:8081" first

step "a static pod gets its port without the API"
read -r apiserver _ <"$CLUSTER_DIR/pids/master-1.apiserver"
signal_all STOP "$apiserver"
mkdir -p "$data/manifests" && manifest static "$(port 8088)" >"$data/manifests/static.yaml"
out=$(until_output 60 "it responds" 'on static' ask "$outside" "[$six]:8088" 1 2>&1)
signal_all CONT "$apiserver"
expect "the static pod" 'it responds after' "$out"
rm "$data/manifests/static.yaml"
until_output 60 "its port goes with it" 'connect' ask "$outside" "$four:8088" 1

step "after a rollback, ports work until their pods go"
pod newer "$(port 8089)"
switch_to "$old"
for at in "$four" "[$six]"; do reaches outside "$at:8089" newer && reaches outside "$at:8081" first; done
address=$(address_of newer)
remove newer
reuse "$address" && pod last
expect "its address" "^$address\$" "$(address_of last)"
is_refused outside "$four:8089"
pod successor "$(port 8089)"
reaches outside "$four:8089" successor
remove first
until_true 10 "no table is left" has_no_table

step "a second upgrade, and keelson down"
switch_to "$ours"
until_true 30 "portmap's chains are gone" has_no_portmap
reaches outside "[$six]:8089" successor
keelson down >/dev/null || fail "keelson down"
until_true 5 "no table is left" has_no_table
