#!/usr/bin/env bash
# IPv6-only hosts with a virtual IP and a load balancer address. Two nodes and a master without pods reach each other through VXLAN,
# and then through WireGuard. Needs root.
. tests/e2e/lib/lib.sh
hosts=3
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/host_server.bash
six=fd00:172:29:${network##*.}:
ip addr add "$six:254/64" dev "$name" nodad || fail "IPv6"
for i in 1 2 3; do
    on "$i" ip -4 addr flush dev eth0 && on "$i" ip addr add "$six:$i/64" dev eth0 nodad && on "$i" ip route add default via "$six:254" || fail "host $i"
done
private_mounts 1 2 3

start_pods() {
    local node
    for node in bravo charlie; do
        kubectl run "on-$node" --image keelson/demo:1 --labels app=web --overrides "{\"spec\": {\"nodeName\": \"$node\", \"terminationGracePeriodSeconds\": 0}}" >/dev/null ||
            fail "a pod on $node"
    done
    until_true 30 "both pods run" running app=web 2
}
address_of() { kubectl get pod "on-$1" -o 'jsonpath={.status.podIP}'; }
check_tunnel() { # device, the MTU of pods
    local i
    until_output 20 "the route to the other node" "^fd00:10:244:.* dev $1" on 2 ip -6 route show proto 77
    until_output 10 "a pod reaches a pod" on-charlie kubectl exec on-bravo -- curl -gsf -m 1 "http://[$(address_of charlie)]:8080/"
    expect "the MTU" "^$2\$" "$(kubectl exec on-bravo -- cat /sys/class/net/eth0/mtu)"
    expect "the largest packet" "1 packets received" "$(kubectl exec on-bravo -- ping -c 1 -W 2 -s $(($2 - 48)) "$(address_of charlie)")"
    until_output 10 "a node reaches a pod" on-bravo on 3 curl -gsf -m 1 "http://[$(address_of bravo)]:8080/"
    until_output 20 "the API server reaches a pod" on-bravo kubectl get --raw /api/v1/namespaces/default/pods/on-bravo:8080/proxy/
    for i in 1 2 3; do
        until_true 10 "the routes of host $i match what it wants" on "$i" curl -gsf "http://[$six:$i]:10256/readyz"
    done
}
install() { # pod network
    printf '%s\n' "podNetwork: $1" "virtualAddress: '$six:100'" "arguments: {controllers: ['--load-balancer-addresses=$six:1:0/120']}" >"$work/settings.yaml"
    out=$(host 1 init --host alpha --config "$work/settings.yaml" 2>&1) || fail "init: $out"
    take_lines "$out"
    expect "hosts join at the virtual IP" "^https://\[$six:100\]:6443\$" "${node[1]}"
    out=$(host 2 "${node[@]}" --host bravo 2>&1 && host 3 "${node[@]}" --host charlie 2>&1) || fail "join: $out"
    until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
    start_pods
}
export KUBECONFIG=$work/1/admin.kubeconfig

step "the virtual IP"
expect "another host's" "is in use by the machine with the MAC address" "$(host 1 init --virtual-address "$six:2" 2>&1)"
install vxlan
expect "it is no source address" "src $six:1 " "$(on 1 ip route get "$six:2")"

step "VXLAN"
check_tunnel keelson-vxlan 1430

step "a load balancer address moves to another node"
kubectl expose pod on-bravo --name web --selector app=web --port 80 --target-port 8080 --type LoadBalancer >/dev/null || fail "a Service"
until_output 10 "its address" "^$six:1:0\$" kubectl get service web -o 'jsonpath={.status.loadBalancer.ingress[0].ip}'
until_output 10 "it responds" "keelson demo" curl -gsf -m 1 "http://[$six:1:0]/"
holder=$(kubectl get service web -o 'jsonpath={.metadata.annotations.keelson\.io/load-balancer-node}')
[ "$holder" = bravo ] && next=3 || next=2
kubectl label node "$holder" node.kubernetes.io/exclude-from-external-load-balancers= >/dev/null || fail "the label"
until_output 10 "the neighbors learn the new holder unasked" "lladdr $(on "$next" ip -j link show eth0 | jq -r '.[0].address')" ip neigh show "$six:1:0"
until_output 10 "it responds again" "keelson demo" curl -gsf -m 1 "http://[$six:1:0]/"

step "a server of the host responds only on the host's own address"
start_host_server "$name-$next"
until_true 10 "the node's address" reaches "[$six:$next]"
until_true 10 "another port of the pool's address is rejected" is_rejected "[$six:1:0]"
until_output 10 "the Service still responds" "keelson demo" curl -gsf -m 1 "http://[$six:1:0]/"
kill "${helpers[-1]}"

step "a master without pods leaves the tunnel's port to another network"
expect "its guard" 'kube-locked-tunnels' "$(on 1 nft list tables)"
host 1 config show | sed 's/^podNetwork:.*/podNetwork: none/' >"$work/none.yaml"
out=$(host 1 config apply "$work/none.yaml" 2>&1) || fail "apply: $out"
refuse_output "its guard and its device" 'tunnels|keelson-vxlan' on 1 sh -c 'nft list tables; ip -o link'

step "leaving removes addresses, devices and rules"
for i in 3 2 1; do
    out=$(host "$i" down --break-quorum 2>&1) || fail "down: $out"
    refuse_output "what is left on host $i" "keelson-|$six:1:0|lookup 77" on "$i" sh -c 'ip -o addr; ip -o link; ip -6 rule'
done

step "WireGuard"
install wireguard
check_tunnel keelson-wg 1420
