#!/usr/bin/env bash
# Hosts reach each other by IPv6 alone: two masters, one of which runs pods, and a node, which has IPv4 as well. Needs root.
. tests/e2e/lib/lib.sh
hosts=3
. tests/e2e/lib/hosts.bash
six=fd00:172:29:${network##*.}:
ip addr add "$six:254/64" dev "$name" nodad || fail "IPv6"
for i in 1 2 3; do
    [ "$i" = 2 ] || on "$i" ip -4 addr flush dev eth0 || fail "host $i without IPv4"
    on "$i" ip addr add "$six:$i/64" dev eth0 nodad && on "$i" ip route add default via "$six:254" || fail "host $i"
done

step "the first master finds its address by itself"
wrong() { # host, expected, arguments
    local said
    said=$(host "$1" "${@:3}" 2>&1 >/dev/null) && fail "${*:3} was taken: $said"
    expect "${*:3}" "$2" "$said"
    [ ! -e "$work/$1/cluster.json" ] || fail "${*:3} has left a cluster"
}
wrong 1 'a link-local address cannot be used' init --address fe80::1
wrong 1 'must be an IPv6 address' init --virtual-address 192.0.2.7
wrong 1 'dual-stack needs a host with an IPv4 address' init --dual-stack
out=$(host 1 init --host alpha --pods 2>&1) || fail "init: $out"
expect "init" "ready: https://\[$six:1\]:6443" "$out"
take_lines "$out"
expect "the line for others" "^https://\[$six:1\]:6443\$" "${node[1]}"
export KUBECONFIG=$work/1/admin.kubeconfig

step "a node and one more master"
wrong 2 "the masters use IPv6 .* but this host's address is $network.2" "${node[@]}" --host bravo --address "$network.2"
wrong 2 "the masters use IPv6, but this host's address is $network.2" "${master[@]}" --host bravo --address "$network.2"
host 2 "${node[@]}" --host bravo >/dev/null || fail "join as a node"
host 3 "${master[@]}" --host charlie >/dev/null || fail "join as a master"
expect "their addresses" "^$six:1 fd00:10:244:[0-9a-f]*:*/64 $six:2 fd00:10:244:[0-9a-f]*:*/64 \$" "$(kubectl get nodes -o json |
    jq -r '.items[] | "\(.status.addresses[0].address) \(.spec.podCIDRs | join(","))"' | tr '\n' ' ')"
both() { [ "$(kubectl get endpoints kubernetes -o 'jsonpath={.subsets[*].addresses[*].ip}')" = "$six:1 $six:3" ]; }
until_true 20 "both masters are behind the Service kubernetes" both
expect "the stores" "\[$six:3\]:2379" "$(host 1 master list 2>&1)"

step "pods of both nodes"
for host in alpha bravo; do
    kubectl create -f - >/dev/null <<POD || fail "a pod"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "on-$host", "labels": {"app": "web"}},
  "spec": {"nodeName": "$host", "terminationGracePeriodSeconds": 0, "containers": [{"name": "demo", "image": "keelson/demo:1"}]}}
POD
done
until_true 30 "2 of 2 Running" running app=web 2
kubectl expose pod on-bravo --name=web --port=80 --target-port=8080 >/dev/null || fail "a Service"
until_output 10 "a route, no tunnel" "via $six:2 dev eth0" on 1 ip -6 route show proto 77
answers() { kubectl exec "on-$1" -- curl -gsf -m 1 "http://$2/" | grep "on-$3"; }
until_true 10 "by address" answers alpha "[$(kubectl get pod on-bravo -o 'jsonpath={.status.podIP}')]:8080" bravo
until_true 10 "and back" answers bravo "[$(kubectl get pod on-alpha -o 'jsonpath={.status.podIP}')]:8080" alpha
until_true 10 "by the Service's name" answers alpha web bravo
expect "a pod reaches what is no pod, in its node's name" "^ok\$" "$(kubectl exec on-bravo -- curl -gsS -m 5 --cacert /var/run/secrets/kubernetes.io/serviceaccount/ca.crt "https://[$six:3]:6443/readyz" 2>&1)"

step "Ingresses"
kubectl create ingress web --class=keelson --rule='/*=web:80' >/dev/null || fail "an Ingress"
out=$(host 1 ingress on 2>&1)
expect "on" "serving Ingresses at $six:1, ports 80 and 443" "$out"
from_outside() { curl -gsS -m 5 "http://[$six:1]/" | grep on-bravo; }
until_true 10 "the Ingress leads to the pod" from_outside
host 1 ingress off >/dev/null || fail "off"
echo "ipv6_hosts: all of it holds"
