#!/usr/bin/env bash
# A cluster of `keelson up` reaches what its machine reaches, and `keelson down` takes back every rule and setting. The test's own network
# namespace is the machine. It has Docker's FORWARD DROP, a small MTU and a resolver on loopback. A second namespace is its LAN, with a
# registry, a DNS server and no route to the cluster. Needs root.
own_mounts=1
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
second=$work/second
leave() {
    local status=$?
    [ ! -e "$second/cluster.json" ] || "$bin/keelson" down --dir "$second" >/dev/null
    umount "$work/lan" "$work"/guest?
    return "$status"
}
trap 'leave; cleanup' EXIT

step "a machine in a LAN"
touch "$work/lan" && unshare --net="$work/lan" ip link set lo up || fail "the LAN's namespace"
lan=(nsenter --net="$work/lan")
{ ip link add eth0 mtu 1300 type veth peer name eth0 mtu 1300 netns "$work/lan" && ip addr add 192.168.77.2/24 dev eth0 && ip link set eth0 up &&
    "${lan[@]}" ip addr add 192.168.77.1/24 dev eth0 && "${lan[@]}" ip link set eth0 up; } || fail "the link to the LAN"
# A bridge of the machine with two hosts. The LAN must not reach them through the machine.
bridged_host() { # name, address
    touch "$work/$1" && unshare --net="$work/$1" true && ip link add "$1" master br0 up type veth peer name eth0 netns "$work/$1" &&
        nsenter --net="$work/$1" sh -ec "ip addr add $2/24 dev eth0; ip link set eth0 up; ip route add default via 192.168.78.2"
}
{ ip link add br0 up type bridge && ip addr add 192.168.78.2/24 dev br0 && bridged_host guest1 192.168.78.1 && bridged_host guest2 192.168.78.3 &&
    "${lan[@]}" ip route add 192.168.78.0/24 via 192.168.77.2; } || fail "the machine's bridge"
serve() { # command…
    "$@" >>"$work/servers.log" 2>&1 &
    helpers+=("$!")
}
dnsmasq=(dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file= --no-resolv --no-hosts --bind-interfaces)
serve "${lan[@]}" "${dnsmasq[@]}" --listen-address=192.168.77.1 --local=/lan.test/ --host-record=registry.lan.test,192.168.77.1
serve "${lan[@]}" python3 tests/support/registry.py build/images 192.168.77.1 "$work/port"
serve "${dnsmasq[@]}" --listen-address=127.0.0.53 --server=192.168.77.1
echo "nameserver 127.0.0.53" >"$work/resolv.conf" && mount --bind "$work/resolv.conf" /etc/resolv.conf || fail "resolv.conf"
until_true 10 "the registry listens" test -s "$work/port"
registry=registry.lan.test:$(cat "$work/port")
until_true 10 "the machine reaches the registry" curl -sf -m 2 "http://$registry/v2/"
mkdir -p "$HOME/.config/containers"
printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' "$registry" >"$HOME/.config/containers/registries.conf"

# Turning ip_forward on and off overwrites the last two.
iptables -P FORWARD DROP && iptables -P INPUT DROP && iptables -A INPUT -i lo -j ACCEPT && iptables -A INPUT -i eth0 -j ACCEPT &&
    sysctl -qw net.ipv4.ip_forward=0 net.ipv4.conf.all.accept_redirects=0 net.ipv4.conf.lo.forwarding=1 || fail "the firewall"
iptables-legacy -w -P FORWARD DROP || echo "  this kernel has no legacy iptables" # Docker may use that variant
# The administrator blocks a second address of the LAN's server.
iptables -A FORWARD -d 192.168.77.3 -j REJECT && "${lan[@]}" ip addr add 192.168.77.3/24 dev eth0 || fail "the administrator's rule"
machine() {
    iptables-legacy -w -S 2>/dev/null
    nft -s list ruleset 2>/dev/null && ip -br link && ip route && sysctl -a -r '^net\.ipv[46]\.(conf|ip_forward)' 2>/dev/null
}
before=$(machine)

step "an image from the LAN's registry, and a pod that reaches the LAN by name"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
refuse "keelson up" warning "$out"
until_true 20 "the default account" kubectl get serviceaccount default
kubectl run probe --labels=app=probe --image="$registry/keelson/demo:1" --image-pull-policy=Always >/dev/null || fail "run"
until_true 30 "the pod runs" running app=probe 1
layer=$(ls -S build/images/blobs/sha256 | head -n 1)
downloads() { [ "$(kubectl exec probe -- sh -c "curl -sS --connect-timeout 5 --speed-time 5 http://$registry/v2/keelson/demo/blobs/sha256:$layer | sha256sum")" = "$layer  -" ]; }
until_true 20 "the pod downloads a large file" downloads
kubectl exec probe -- ping -c 1 -W 5 192.168.77.1 >/dev/null || fail "ping"
kubectl exec probe -- ping -c 1 -W 1 192.168.77.3 >/dev/null 2>&1 && fail "the administrator's rule does not apply to the cluster"

step "the machine does not become a router between its own networks"
forward_policy() { iptables -P FORWARD "$1" && { iptables-legacy -w -P FORWARD "$1" 2>/dev/null || true; }; }
crosses() { "${lan[@]}" busybox ping -c 1 -W 1 192.168.78.1 >/dev/null; }
forward_policy ACCEPT || fail "iptables"
crosses && fail "the LAN reaches the bridge"
sysctl -qwe net.bridge.bridge-nf-call-iptables=1
nsenter --net="$work/guest2" busybox ping -c 1 -W 5 192.168.78.1 >/dev/null || fail "hosts of one bridge are cut off from each other"
nft delete table ip keelson-forwarding && crosses || fail "the LAN does not reach the bridge even without our table"
expect "keelson up" "is running" "$(keelson up 2>&1)"
crosses && fail "the LAN reaches the bridge after the repair"
forward_policy DROP || fail "iptables"

step "keelson up repairs flushed rules"
nft delete table inet "keelson-$(tag | cut -c3-)" && iptables -F FORWARD && iptables -A FORWARD -d 192.168.77.3 -j REJECT || fail "flush"
kubectl exec probe -- curl -sS -m 1 "http://192.168.77.1:${registry#*:}/v2/" 2>/dev/null && fail "the LAN is reached without the rules"
expect "keelson up" "is running" "$(keelson up 2>&1)"
downloads || fail "the LAN is not reached again"

step "the last cluster that goes restores the machine"
out=$("$bin/keelson" up --masters 1 --nodes 0 --dir "$second" 2>&1) || fail "a second cluster: $out"
expect "down" "nothing is left" "$(keelson down 2>&1)"
expect "forwarding for the second cluster" "^1$" "$(sysctl -n net.ipv4.ip_forward)"
expect "down" "nothing is left" "$("$bin/keelson" down --dir "$second" 2>&1)"
changed=$(diff <(echo "$before") <(machine)) || fail "the machine is not as it was: $changed"
