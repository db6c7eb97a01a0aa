#!/usr/bin/env bash
# Hosts in two subnets, which a router joins that lets no pod's address pass: their pods reach each other all the same, with large packets,
# under network policies, again after a host was away, and without a readable word when WireGuard is asked for. Needs root.
. tests/e2e/lib/lib.sh
hosts=4 # the last one is the router
. tests/e2e/lib/hosts.bash
private_mounts 1 2 3
second_subnet

step "two hosts in one subnet, the third in the other"
expect "a way that there is not" "must be auto, routes, vxlan, wireguard or none" "$(host 1 init --pod-network bgp 2>&1)"
out=$(host 1 init --host alpha --pods --dual-stack 2>&1) || fail "init: $out"
take_lines "$out"
export KUBECONFIG=$work/1/admin.kubeconfig
host 2 "${node[@]}" --host bravo >/dev/null & # both at a time
joining=$!
host 3 "${node[@]}" --host charlie >/dev/null || fail "join"
wait "$joining" || fail "join"
one() { # host's name
    kubectl create -f - >/dev/null <<POD || fail "a pod"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "on-$1", "labels": {"on": "$1", "app": "web"}},
  "spec": {"nodeName": "$1", "terminationGracePeriodSeconds": 0, "containers": [{"name": "demo", "image": "keelson/demo:1"}]}}
POD
}
for host in alpha bravo charlie; do one "$host"; done
until_true 30 "3 of 3 Running" running app=web 3
address_of() { kubectl get pod "on-$1" -o 'jsonpath={.status.podIP}'; }
alpha=$(address_of alpha) bravo=$(address_of bravo) charlie=$(address_of charlie)

step "a route where hosts share a link, a tunnel elsewhere"
ways() { on "$1" ip route show proto 77; }
there() { [ "$(ways 1 | wc -l)" = 2 ] && [ "$(ways 3 | wc -l)" = 2 ]; }
until_true 10 "the ways are there" there
expect "to the neighbour" "via $network.2 dev eth0" "$(ways 1)"
expect "to the other subnet" "dst $far.3 .* dev keelson-vxlan" "$(ways 1)"
refuse_output "from the other subnet" "dev eth0" ways 3
from() { kubectl exec "on-$1" -- "${@:2}"; }
answers() { from "$1" curl -gsf -m 1 "$2:8080" | grep "$3"; }
until_true 5 "a pod of the other subnet answers" answers alpha "$charlie" on-charlie
until_true 5 "and the way back" answers charlie "$bravo" on-bravo
until_true 5 "the neighbour's answers" answers bravo "$alpha" on-alpha
six() { kubectl get pod "on-$1" -o 'jsonpath={.status.podIPs[1].ip}'; }
until_true 5 "by IPv6, which the hosts have no address of, the neighbour answers" answers alpha "[$(six bravo)]" on-bravo
until_true 5 "and a pod of the other subnet" answers bravo "[$(six charlie)]" on-charlie
expect "from a host to the other subnet's pods" on-charlie "$(on 2 curl -s -m 3 "$charlie:8080")"

step "VXLAN is accepted only from the cluster's hosts, also after a flush of nftables"
inject() { # the last byte of the inner source, the outer destination, a command that enters a network namespace
    "${@:3}" python3 tests/support/vxlan_packet.py "$2" "$(on 3 ip -br link show keelson-vxlan | awk '{ print $3 }')" \
        "192.0.2.$1" "$charlie" || fail "send"
}
in_charlie=(nsenter -n -t "$(pod_pid on-charlie)")
"${in_charlie[@]}" nft "add table ip look; add set ip look senders { type ipv4_addr; flags dynamic; }
    add chain ip look in { type filter hook prerouting priority 0; }
    add rule ip look in ip saddr 192.0.2.0/24 add @senders { ip saddr } drop" || fail "nft"
senders() { "${in_charlie[@]}" nft list set ip look senders | grep -oE '192\.0\.2\.[0-9]+' | sort | xargs; }
on 3 sysctl -qw net.ipv4.conf.keelson-vxlan.rp_filter=0 || fail "sysctl"
read -r netproxy _ <"$work/3/pids/node.netproxy"
inject 1 "$far.3" on 4
inject 2 "$far.3" nsenter -n -t "$(pod_pid on-bravo)"
kill -STOP "$netproxy" && on 3 nft flush ruleset || fail "flush"
inject 3 "$far.3" on 4
inject 9 "$far.3" on 2
kill -CONT "$netproxy"
until_output 10 "a host's packet arrives" '192.0.2.9' senders
expect "no packet of the router or a pod" '^192.0.2.9$' "$(senders)"
until_true 10 "the table is restored" on 3 nft list table inet kube-tunnels

step "much at a time, and the largest packets that a pod sends"
sum=$(from charlie sh -c 'mkdir /tmp/www && cd /tmp/www && head -c 20000000 /dev/urandom >much && httpd -p 8099 && md5sum <much') || fail "a file"
got=$(from alpha sh -c "cat /sys/class/net/eth0/mtu; ping -c 1 -W 2 -s 1422 $charlie; curl -sf -m 20 $charlie:8099/much | md5sum")
expect "a pod's MTU" "^1450\$" "$got"
expect "the first packet of that size" "1 packets received" "$got"
expect "what was sent" "$sum" "$got"

step "a route that was lost, as when a link was down, is there again; policies and Services know pods of the other subnet by their own addresses"
on 2 ip route del "${alpha%.*}.0/24" proto 77 || fail "delete a route"
on 1 ip neigh del "$far.3" dev keelson-vxlan && on 3 ip link set keelson-vxlan down || fail "damage the tunnel"
until_true 20 "so are a neighbor and the tunnel" answers alpha "$charlie" on-charlie
kubectl expose pod on-charlie --port=80 --target-port=8080 --selector=on=charlie --name=far --type=NodePort >/dev/null || fail "expose"
until_true 10 "a Service leads there" from bravo curl -sf -m 1 http://far
kubectl create -f - >/dev/null <<'POLICY' || fail "a policy"
{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "only-alpha"}, "spec": {
  "podSelector": {"matchLabels": {"on": "charlie"}}, "ingress": [{"from": [{"podSelector": {"matchLabels": {"on": "alpha"}}}]}]}}
POLICY
refused() { ! from bravo curl -s -m 1 "$charlie:8080"; }
until_true 10 "who may not is refused" refused
expect "who may" on-charlie "$(from alpha curl -s -m 3 http://far)"
kubectl delete networkpolicy only-alpha >/dev/null || fail "delete"
until_true 10 "the neighbour is reached" answers bravo "$alpha" on-alpha

step "a host leaves with all that was made there, and comes back"
host 3 down >/dev/null || fail "down"
left=$(on 3 ip -o link && ways 3 && on 3 nft list tables && on 3 ip -o addr show dev lo)
refuse "what is left" "keelson|cni0|proto 77|kube|10\.96\." "$left"
kubectl delete node charlie >/dev/null || fail "delete node"
gone() { ! ways 1 | grep keelson-vxlan; }
until_true 10 "only IPv6 needs the tunnel" gone
host 3 "${node[@]}" --host charlie >/dev/null || fail "join again"
again() { from alpha curl -sf -m 1 "$(address_of charlie):8080"; }
until_true 20 "its pod is reached again" again

step "all hosts change to WireGuard: nothing of pods is readable between them, on one link neither"
change() { sed -i 's/"podNetwork": "auto"/"podNetwork": "wireguard"/' "$work/$1/cluster.json" && host "$1" stop node && host "$1" start node; }
for i in 1 2; do # these two also list an IPv6 address
    on "$i" ip addr add "2001:db8::$i/64" dev eth0 nodad &&
        sed -i "s/\"podNetwork\"/\"nodeagentArguments\": \"--node-ip=$network.$i,2001:db8::$i\", &/" \
            "$work/$i/cluster.json" || fail "a second address"
done
change 3 >/dev/null || fail "change"
differs() { grep "on this host and on charlie cannot reach each other" <<<"$(host 1 doctor)"; }
until_true 10 "doctor tells who is the only one" differs
change 2 >/dev/null &
changing=$!
change 1 >/dev/null && wait "$changing" || fail "change"
expect "the line for other hosts" "--pod-network wireguard" "$(host 1 token)"
encrypted() { [ "$(ways "$1" | grep -c 'dev keelson-wg')" = 2 ]; }
for i in 1 2 3; do until_true 10 "host $i has the others' keys" encrypted "$i"; done
on 2 nft "add table ip6 look; add chain ip6 look in { type filter hook prerouting priority -400; }
    add rule ip6 look in iifname eth0 ip6 saddr fd00::/8 counter" || fail "nft"
on 2 nft "add table ip look; add chain ip look in { type filter hook prerouting priority -400; }
    add rule ip look in iifname eth0 meta l4proto != udp tcp dport != { 6443, 10250 } tcp sport != { 6443, 10250 } counter" || fail "nft"
until_true 10 "a pod on the same link answers" answers alpha "$bravo" on-bravo
until_true 10 "and one elsewhere" answers bravo "$(address_of charlie)" on-charlie
until_true 10 "by IPv6, too" answers alpha "[$(six bravo)]" on-bravo
port=$(kubectl get service far -o 'jsonpath={.spec.ports[0].nodePort}')
expect "a node port of another host" on-charlie "$(from alpha curl -s -m 3 "$network.2:$port")"

step "a node's second address is reached through the tunnel"
mkdir "$work/www" && echo keelson-host >"$work/www/index.html"
nsenter --net="/run/netns/$name-2" busybox httpd -f -p 8099 -h "$work/www" &
helpers+=("$!")
until_output 30 "the Node lists it" 2001:db8::2 kubectl get node bravo -o 'jsonpath={.status.addresses}'
until_output 10 "it has a route" keelson-wg on 1 ip -6 route show table 77
on 2 nft "add table ip6 second; add chain ip6 second in { type filter hook prerouting priority -400; }
    add rule ip6 second in iifname eth0 tcp dport 8099 counter" || fail "nft"
until_output 10 "the host responds" keelson-host from alpha curl -gs -m 1 '[2001:db8::2]:8099'

step "nothing leaves in clear while the routing rule and routes are missing, and they return"
read -r netproxy _ <"$work/1/pids/node.netproxy"
on 1 ip route add "${bravo%.*}.0/24" via "$network.2" metric 9 || fail "another way"
kill -STOP "$netproxy" && on 1 ip rule del table 77 && on 1 ip -6 rule del table 77 &&
    on 1 ip route flush table all proto 77 && on 1 nft flush ruleset
removed=$?
answered=$(
    from alpha sh -c "curl -s -m 1 $network.2:$port & curl -gs -m 1 '[2001:db8::2]:8099' &
        curl -s -m 1 $bravo:8080; wait"
    on 1 curl -s -m 1 "$bravo:8080"
)
outside=$(from alpha sh -c "ping -c 1 -W 20 ${alpha%.*}.1")
kill -CONT "$netproxy"
expect "the removal" '^0$' "$removed"
refuse "responses without the tunnel" keelson "$answered"
expect "the pod's own node" "1 packets received" "$outside"
until_output 20 "the node port responds again" on-charlie from alpha curl -s -m 1 "$network.2:$port"
until_true 20 "and the pod" answers alpha "$bravo" on-bravo
until_output 20 "and the second address" keelson-host from alpha curl -gs -m 1 '[2001:db8::2]:8099'
expect "what arrived there in clear" "packets 0 " "$(on 2 nft list table ip6 second)"
expect "the routes that reject" "unreachable 10.244.0.0/16.*unreachable fd00:" "$(on 1 ip route show table all proto 77 | xargs)"
expect "the log" 'another program has removed.*routes and tunnels' "$(cat "$work"/1/logs/*.netproxy.log)"
refuse "host 2, where nothing was removed since" 'keep changing back' "$(cat "$work"/2/logs/*.netproxy.log)"
expect "what a neighbour saw" "packets 0 " "$(on 2 nft list table ip look)"
expect "and of IPv6" "packets 0 " "$(on 2 nft list table ip6 look)"
expect "what the router saw of pods" "^0 0\$" "$(on 4 nft list table ip strict | grep -oE 'packets [0-9]+' | cut -d' ' -f2 | xargs)"

step "a saved ruleset from before a policy loads, and lifts neither that policy nor the encryption"
on 2 nft add table inet own && on 2 nft list ruleset >"$work/all.nft" || fail "save"
expect "the saved tables" kube-locked-tunnels "$(<"$work/all.nft")"
doctor_with() { on 1 mount --bind "$1" /etc/nftables.conf && host 1 doctor; }
unshare --net sh -ec 'iptables-nft -N KEELSON-FORWARD
    iptables-nft -A KEELSON-FORWARD -m connmark --mark 0x4000/0x4000 -j ACCEPT
    nft list ruleset' >"$work/former.nft" || fail "save the rule of 1.2.0"
expect "doctor reports a file of 1.2.0" "nftables.conf has iptables rules" "$(doctor_with "$work/former.nft")"
refuse "and not today's" nftables.conf "$(doctor_with "$work/all.nft")"
kubectl create -f - >/dev/null <<'POLICY' || fail "a policy"
{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "only-alpha"}, "spec": {
  "podSelector": {"matchLabels": {"on": "bravo"}}, "ingress": [{"from": [{"podSelector": {"matchLabels": {"on": "alpha"}}}]}]}}
POLICY
refused() { ! from charlie curl -s -m 1 "$bravo:8080"; }
until_true 10 "it is in force" refused
read -r netproxy _ <"$work/2/pids/node.netproxy"
kill -STOP "$netproxy" && on 2 nft flush ruleset && on 2 nft -f "$work/all.nft"
loaded=$?
denied=$(from charlie curl -s -m 1 "$bravo:8080") allowed=$(from alpha curl -s -m 20 "$bravo:8080")
tables=$(on 2 nft list tables)
kill -CONT "$netproxy"
expect "what a restart of nftables.service does" '^0$' "$loaded"
expect "the host's firewall" "table inet own" "$tables"
expect "the tunnels' locked table, and not the saved one" '^1$' "$(grep -c kube-locked-tunnels <<<"$tables")"
refuse "the denied client" keelson "$denied"
expect "the allowed client" on-bravo "$allowed"
until_output 20 "the node port responds" on-charlie from alpha curl -s -m 1 "$network.2:$port"

step "a netproxy that restarts while the API is down keeps that policy through a flush"
read -r apiserver _ <"$(echo "$work"/1/pids/*.apiserver)"
ask_bravo() { nsenter -n -t "$1" curl -s -m "$2" "$bravo:8080"; }
of_alpha=$(pod_pid on-alpha) of_charlie=$(pod_pid on-charlie)
has_locks() {
    local new
    read -r new _ <"$work/2/pids/node.netproxy" && [ "$new" != "$netproxy" ] &&
        on 2 nft list tables | grep kube-locked-service-ranges
}
kill -STOP "$apiserver" && kill -9 "$netproxy" || fail "kill"
until_true 30 "the next netproxy has locked the tables" has_locks
read -r netproxy _ <"$work/2/pids/node.netproxy"
kill -STOP "$netproxy" && on 2 nft flush ruleset || fail "flush"
denied=$(ask_bravo "$of_charlie" 1) allowed=$(ask_bravo "$of_alpha" 20)
kill -CONT "$netproxy"
refuse "the denied client" keelson "$denied"
expect "the allowed client" on-bravo "$allowed"
guards() { on 2 nft list tables | grep -oE 'kube-(policies|pod-ports|tunnels|service-ranges)' | sort | xargs; }
until_output 10 "the originals are restored" \
    '^kube-pod-ports kube-policies kube-policies kube-service-ranges kube-tunnels$' guards
kill -CONT "$apiserver"
until_true 60 "the API is back" kubectl delete networkpolicy only-alpha --ignore-not-found
until_output 60 "and the policy's deletion arrives" on-bravo ask_bravo "$of_charlie" 1

ends=()
for i in 1 2 3; do
    host "$i" down --break-quorum >/dev/null &
    ends+=($!)
done
for one in "${ends[@]}"; do wait "$one" || fail "down"; done
