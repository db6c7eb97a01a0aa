#!/usr/bin/env bash
# A Service of type LoadBalancer gets an address that answers on the network of the nodes; when its node dies, another one answers
# for it. Waits out the node's real grace period of 50 s. Needs root.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/host_server.bash
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
out=$(keelson up --masters 1 --load-balancer 2>&1) || fail "keelson up: $out"
kubectl create deployment web --image=keelson/demo:1 --replicas=2 >/dev/null || fail "create deployment"

step "an address from outside"
kubectl expose deployment web --port=80 --target-port=8080 --type=LoadBalancer >/dev/null || fail "expose"
address() { kubectl get service "$1" -o 'jsonpath={.status.loadBalancer.ingress[0].ip}'; }
balancer() { kubectl get service web -o 'jsonpath={.metadata.annotations.keelson\.io/load-balancer-node}'; }
has_address() { [ -n "$(address "$1")" ]; }
until_true 10 "its address" has_address web
ip=$(address web)
until_true 30 "2 of 2 Running" running app=web 2
answers() { curl -sf -m "${1:-1}" "http://$ip" | grep -q 'keelson demo'; }
until_true 10 "it answers" answers
expect "the row" "^web +LoadBalancer +[0-9.]+ +$ip +80:" "$(kubectl get service web --no-headers)"
has_event() { kubectl get events --field-selector involvedObject.name=web | grep EnsuredLoadBalancer; }
until_true 10 "its event" has_event
node=$(balancer)
expect "a node answers for it" '^node-[12]$' "$node"
on_lo() { ip netns exec "$(tag)-$1" ip -o -4 addr show dev lo | grep -F " $ip/32 "; }
on_lo "$node" >/dev/null || fail "the address is not on $node"

step "a server of the host responds only on the host's own addresses"
start_host_server "$(tag)-$node"
until_true 10 "the node's address" reaches "$(kubectl get node "$node" -o 'jsonpath={.status.addresses[0].address}')"
until_true 10 "another port of the pool's address is rejected" is_rejected "$ip"
ip -n "$(tag)-$node" addr add "$ip/32" dev eth0 || fail "ip addr add"
until_true 15 "unless the host has that address too" reaches "$ip"
ip -n "$(tag)-$node" addr del "$ip/32" dev eth0 || fail "ip addr del"
until_true 15 "it is rejected again" is_rejected "$ip"

step "another program removes the address"
ip -n "$(tag)-$node" addr del "$ip/32" dev lo || fail "ip addr del"
until_true 15 "it is restored" on_lo "$node"

step "one more that asks for an address, and one of another class"
kubectl create -f - >/dev/null <<JSON || fail "create"
{"apiVersion": "v1", "kind": "List", "items": [
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "own"}, "spec": {"type": "LoadBalancer", "loadBalancerIP": "${ip%.*}.200",
    "ports": [{"port": 80}]}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "foreign"}, "spec": {"type": "LoadBalancer",
    "loadBalancerClass": "example.com/x", "ports": [{"port": 80}]}}]}
JSON
until_true 10 "the address that was asked for" has_address own
expect "which" '\.200$' "$(address own)"
expect "another class" ' <pending> ' "$(kubectl get service foreign --no-headers)"
kubectl delete service own foreign >/dev/null || fail "delete"

step "the proxy starts again and keeps the address"
read -r pid _ <"$CLUSTER_DIR/pids/$node.netproxy" && kill "$pid" || fail "the proxy of $node"
ended() { ! kill -0 "$pid"; }
until_true 5 "it ended" ended
answers 20 || fail "no answer while there is no proxy"
keelson start "$node" >/dev/null || fail "start"
until_true 10 "it answers" answers
until_true 10 "another port is rejected" is_rejected "$ip"
end_helpers

step "the machine of its node dies"
keelson kill "$node" >/dev/null && ip link set "$(tag)n${node#node-}" down || fail "kill $node"
moved() { [ "$(balancer)" != "$node" ]; }
until_true 70 "another node is elected" moved
until_true 10 "it answers" answers
on_lo "$(balancer)" >/dev/null || fail "the address is not on $(balancer)"

step "the address is free again"
kubectl delete service web --timeout=10s >/dev/null || fail "delete"
node=$([ "$node" = node-1 ] && echo node-2 || echo node-1)
gone() { ! on_lo "$node"; }
until_true 10 "no node has it" gone
