#!/usr/bin/env bash
# Hosts of keelson init as people have them: an MTU of 1400 without ICMP, the real systemd-resolved, a resolver on port 53 of all
# addresses, Docker's FORWARD DROP in both variants of iptables, the real ufw and firewalld, flushed rules and a native nftables firewall.
# Swap, SELinux and another distribution are simulated by their files. Needs root, and tools/deps_hosts.sh.
. tests/e2e/lib/lib.sh
packages=$(HOME=$(getent passwd "$(id -u)" | cut -d: -f6) tools/deps_hosts.sh folder)
[ -d "$packages" ] || {
    echo "FAILED: run tools/deps_hosts.sh"
    exit 1
}
hosts=4 # a master, two nodes, and a server of the LAN
. tests/e2e/lib/hosts.bash
private_mounts 1 2 3
background() { # host, command
    nsenter --net="/run/netns/$name-$1" ${mounts[$1]:+--mount="/proc/${mounts[$1]}/ns/mnt" --wdns="$PWD"} "${@:2}" &
    helpers+=("$!")
}
overlay() { # directory, further lower directory: prints the command that makes it writable in one mount namespace
    mkdir -p "$work/upper$1" "$work/scratch$1"
    echo "mount -t overlay overlay -o lowerdir=$2:$1,upperdir=$work/upper$1,workdir=$work/scratch$1 $1"
}

step "the hosts"
for i in 1 2 3 4; do on "$i" ip link set eth0 mtu 1400 || fail "MTU"; done
no_icmp='add table ip quiet; add chain ip quiet out { type filter hook output priority 0; }; add rule ip quiet out icmp type destination-unreachable icmp code frag-needed drop'
on 2 nft "$no_icmp" && on 3 nft "$no_icmp" || fail "nft"
background 4 build/images/demo dns "$network.4:53"
mkdir "$work/www" && echo "the LAN" >"$work/www/index.html"
background 4 busybox httpd -f -p 80 -h "$work/www"
on 2 sh -ec "$(overlay /etc "$packages/etc"); mkdir -p /run/systemd; mount -t tmpfs none /run/systemd
    echo 'systemd-resolve:x:992:992::/:/bin/false' >>/etc/passwd
    printf '[Resolve]\nDNS=$network.4\nFallbackDNS=\nLLMNR=no\nMulticastDNS=no\n' >/etc/systemd/resolved.conf
    ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf" || fail "the files of systemd-resolved"
background 2 env DBUS_SYSTEM_BUS_ADDRESS=unix:path=/run/systemd/no-bus SYSTEMD_LOG_TARGET=console \
    LD_LIBRARY_PATH="$(echo "$packages"/usr/lib/*/systemd)" "$packages/lib/systemd/systemd-resolved" 2>"$work/resolved.log"
until_true 10 "systemd-resolved has written its stub file" on 2 grep -x 'nameserver 127.0.0.53' /etc/resolv.conf
echo "nameserver 127.0.0.1" >"$work/resolv.conf" && on 3 mount --bind "$work/resolv.conf" /etc/resolv.conf || fail "resolv.conf"
background 3 build/images/demo dns 0.0.0.0:53
until_true 10 "the resolver of host 3 listens" on 3 busybox nslookup -type=a any.example 127.0.0.1

out=$(host 1 init --host alpha --pod-network routes 2>&1) || fail "init: $out"
take_lines "$out"
export KUBECONFIG=$work/1/admin.kubeconfig
host 2 "${node[@]}" --host bravo >/dev/null && host 3 "${node[@]}" --host charlie >/dev/null || fail "join"
pod() { # name, node, more of the container, more of the spec, annotations
    kubectl create -f - >/dev/null <<YAML || fail "the pod $1"
---
{apiVersion: v1, kind: Pod, metadata: {name: $1, labels: {app: test, name: $1}, annotations: {${5:-}}},
 spec: {nodeName: $2, terminationGracePeriodSeconds: 0, containers: [{name: demo, image: "keelson/demo:1", ${3:-}}], ${4:-}}}
YAML
}
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
pod client bravo 'ports: [{containerPort: 8080, hostPort: 8085}]'
pod near bravo '' 'dnsPolicy: Default'
pod denied bravo
pod far charlie
kubectl expose pod far --selector=name=far --port=80 --target-port=8080 --type=NodePort --session-affinity=ClientIP >/dev/null || fail "expose"
kubectl create -f - >/dev/null <<YAML || fail "create"
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelector: {matchLabels: {name: denied}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: lan}, spec: {type: NodePort, ports: [{port: 80, nodePort: 30080}]}}
---
{apiVersion: v1, kind: Endpoints, metadata: {name: lan}, subsets: [{addresses: [{ip: $network.4}], ports: [{port: 80}]}]}
YAML
until_true 30 "4 of 4 Running" running app=test 4
address_of() { kubectl get pod "$1" -o 'jsonpath={.status.podIP}'; }
near=$(address_of near) far=$(address_of far) denied=$(address_of denied) client_pid=$(pod_pid client) far_pid=$(pod_pid far)
service=$(kubectl get service far -o 'jsonpath={.spec.clusterIP}') node_port=$(kubectl get service far -o 'jsonpath={.spec.ports[0].nodePort}')
client() { nsenter -n -t "$client_pid" "$@"; }
get=(curl -sf -o /dev/null -m "$(awk "BEGIN{print 0.3 * $patience}")")
resolves() { nsenter -n -t "$1" busybox nslookup -type=a "$2" 10.96.0.10 | grep -F "Address: $3"; } # a pod's process, name, address
is_denied() { ! client "${get[@]}" "$denied:8080"; }
all_works() { # seconds
    until_true "$1" "a Service" client "${get[@]}" "$service"
    until_true "$1" "a pod of the same node" client "${get[@]}" "$near:8080"
    until_true "$1" "a pod of another node" client "${get[@]}" "$far:8080"
    until_true "$1" "the LAN" client "${get[@]}" "$network.4"
    until_true "$1" "a node port" on 4 "${get[@]}" "$network.2:$node_port"
    until_true "$1" "a node port that leads to no pod" on 1 "${get[@]}" "$network.2:30080"
    until_true "$1" "a host port" on 4 "${get[@]}" "$network.2:8085"
    until_true "$1" "the master reaches a pod" on 1 "${get[@]}" "$near:8080"
    until_true "$1" "DNS" resolves "$client_pid" far.default.svc.cluster.local "$service"
    until_true "$1" "DNS on the other node" resolves "$far_pid" far.default.svc.cluster.local "$service"
    until_true "$1" "the policy holds" is_denied
}
all_works 10

step "systemd-resolved, and a resolver that has port 53"
expect "the cluster DNS asks the stub" 192.0.2.53 "$(kubectl exec client -- nslookup -type=a www.example.org 2>&1)"
expect "dnsPolicy: Default gets the stub's servers" "Server:.*$network.4" "$(kubectl exec near -- nslookup -type=a www.example.org 2>&1)"
expect "the cluster DNS asks the host's resolver" 192.0.2.53 "$(kubectl exec far -- nslookup -type=a www.example.org 2>&1)"

step "an MTU of 1400"
sum=$(kubectl exec far -- sh -c 'mkdir /tmp/www && cd /tmp/www && head -c 2000000 /dev/urandom >much && httpd -p 8099 && md5sum <much') || fail "a file"
expect "a download from another node" "$sum" "$(client curl -sf -m 10 "$far:8099/much" | md5sum)"
expect "the pod's MTU" " mtu 1400 " "$(client ip link show eth0)"
on 2 ip link set eth0 mtu 1300
expect "doctor" "pods have an MTU of 1400 and this host only 1300" "$(host 2 doctor)"
on 2 ip link set eth0 mtu 1400

step "a Service leaves the packet mark alone"
on 2 nft "add table ip marks; add chain ip marks before { type filter hook prerouting priority mangle; }; add rule ip marks before ip daddr $service meta mark set 0x40000
    add chain ip marks after { type filter hook postrouting priority 200; }; add rule ip marks after ip daddr $far meta mark != 0x40000 counter" || fail "nft"
client "${get[@]}" "$service" && client "${get[@]}" "$service" || fail "the Service"
expect "packets with another mark" "packets 0 " "$(on 2 nft list chain ip marks after)"

step "bandwidth annotations"
pod slow bravo '' '' 'kubernetes.io/ingress-bandwidth: 8M, kubernetes.io/egress-bandwidth: 8M'
pod wrong bravo '' '' 'kubernetes.io/ingress-bandwidth: fast'
until_true 20 "it runs" running name=slow 1
seconds=$(kubectl exec slow -- curl -sf -m 20 -o /dev/null -w '%{time_total}' "$far:8099/much")
awk "BEGIN{exit !($seconds > 1.5)}" || fail "2 MB at 8 Mbit/s took $seconds s"
has_event() { kubectl get events | grep "pod/wrong.*ingress-bandwidth must be a rate from 1k to 1P"; }
until_true 10 "a wrong rate is reported" has_event
kubectl delete pod slow wrong >/dev/null || fail "delete"
no_device() { [ -z "$(on 2 ip -o link show type ifb)" ]; }
until_true 10 "its device is gone" no_device

step "rules that another program removes are back within two seconds"
all_back() { client "${get[@]}" "$service" && client "${get[@]}" "$network.4" && on 4 "${get[@]}" "$network.2:8085" &&
    grep -q drop <<<"$(on 2 nft list table ip kube-proxy-localnet)" && grep -q 'jump ingress$' <<<"$(on 2 nft list ruleset)"; }
policies() { on 2 nft list tables | grep -o 'kube-policies-.'; }
damage() { # a command of nft
    on 2 nft "$1" || fail "nft $1"
    until_true 2 "after '$1' all is back" all_back
    is_denied || fail "the policy does not hold after nft $1"
}
damage "flush ruleset"
damage "delete table ip kube-proxy"
damage "flush table ip kube-proxy"
damage "flush chain ip kube-proxy nat-postrouting; delete chain ip kube-proxy nat-postrouting"
damage "delete table ip kube-proxy-localnet"
damage "delete table ip $(policies)"
damage "flush chain ip $(policies) ingress-guard"
damage "add table ip nat; flush table ip nat"
on 3 nft flush ruleset || fail "flush"
until_true 2 "the redirection of DNS is back" on 3 nft list table ip kube-proxy-dns
{ echo "flush ruleset" && on 2 nft list table ip kube-proxy; } >"$work/saved.nft"
kubectl expose pod near --selector=name=near --port=80 --target-port=8080 --cluster-ip=10.96.200.1 >/dev/null || fail "expose"
until_true 5 "a new Service" client "${get[@]}" 10.96.200.1
on 2 nft -f "$work/saved.nft" || fail "load a saved ruleset"
until_true 2 "a saved ruleset from before it is replaced" client "${get[@]}" 10.96.200.1
all_works 2

for iptables in iptables-nft iptables-legacy; do
    step "Docker's FORWARD DROP in $iptables"
    for i in 2 3; do
        printf '*filter\n:FORWARD DROP\n:DOCKER-USER -\n-A FORWARD -j DOCKER-USER\n-A FORWARD -i docker0 ! -o docker0 -j ACCEPT\nCOMMIT\n' |
            on "$i" "$iptables-restore" || fail "$iptables-restore"
    done
    all_works 2
    on 2 "$iptables" -A DOCKER-USER -d "$network.4" -j DROP || fail "$iptables"
    client "${get[@]}" "$network.4" && fail "the administrator's own DROP is overruled"
    on 2 "$iptables" -F DOCKER-USER && on 2 "$iptables" -F FORWARD && on 2 "$iptables" -A FORWARD -j REJECT || fail "$iptables"
    until_true 2 "a final REJECT is overtaken" client "${get[@]}" "$far:8080"
    refuse "doctor" "drops|blocks" "$(host 2 doctor)"
    on 2 "$iptables" -D FORWARD -j REJECT && on 2 "$iptables" -P FORWARD ACCEPT || fail "$iptables"
done

step "ufw"
mkdir -p "$work/ufw/lib" && cp -a "$packages"/usr/* "$work/ufw" && cp -a "$packages/lib/ufw" "$work/ufw/lib" &&
    on 2 sh -ec "cp $packages/usr/share/ufw/iptables/* $packages/usr/share/ufw/ufw.conf /etc/ufw; sed -i 's/^IPV6=.*/IPV6=no/' /etc/default/ufw" || fail "the files of ufw"
ufw() { on 2 unshare -m sh -ec "$(overlay /usr "$work/ufw"); mount -t tmpfs none /run; exec /usr/sbin/ufw \"\$@\"" sh "$@" >"$work/ufw.log" 2>&1 || fail "ufw $*"; }
ufw --force enable
expect "its policies" "-P INPUT DROP.*-P FORWARD DROP" "$(on 2 iptables-nft -S | xargs)"
all_works 2
said=$(host 2 doctor)
expect "doctor" "^ufw blocks 10250/tcp \(logs and exec\) from other hosts" "$said"
refuse "doctor" "drops forwarded|no DNS" "$said"
read -ra remedy <<<"$(grep -oE 'ufw allow [^(]*' <<<"$said" | sed "s|^ufw ||; s|HOSTS|$network.0/24|")"
ufw "${remedy[@]}"
expect "the remedy works" '^client$' "$(kubectl exec client -- hostname 2>&1)"
refuse "doctor" "drops|blocks" "$(host 2 doctor)"
ufw reload
all_works 2
ufw route deny to "$network.4"
client "${get[@]}" "$network.4" && fail "ufw route deny is overruled"
ufw disable

step "a native nftables firewall cannot be opened from outside: doctor has the remedy"
on 2 nft "add table inet filter; add chain inet filter input { type filter hook input priority 0; policy drop; }
    add chain inet filter forward { type filter hook forward priority 0; policy drop; }
    add rule inet filter input ct state established,related accept; add rule inet filter input iif lo accept
    add rule inet filter input tcp dport { 22, 10200-10260 } accept" || fail "nft"
client "${get[@]}" "$far:8080" && fail "the firewall has no effect"
said=$(host 2 doctor)
expect "doctor" "^the nftables table inet filter drops forwarded packets" "$said"
expect "doctor" "^the nftables table inet filter blocks port 53 from pods" "$said"
refuse "doctor" 10250 "$said"
IFS="'" read -r _ from_pods _ to_pods _ <<<"$(grep -m 1 "add 'ip saddr 10" <<<"$said")"
on 2 nft "add rule inet filter input $from_pods; add rule inet filter forward $from_pods; add rule inet filter forward $to_pods" || fail "the remedy"
until_true 2 "a Service" client "${get[@]}" "$service"
until_true 2 "DNS" resolves "$client_pid" far.default.svc.cluster.local "$service"
refuse "doctor" "drops|blocks" "$(host 2 doctor)"
on 2 nft delete table inet filter

step "firewalld"
echo '<busconfig><listen>unix:path=/run/systemd/firewall-bus</listen><policy context="default"><allow own="*"/><allow send_destination="*"/>
    <allow receive_sender="*"/></policy></busconfig>' >"$work/bus.conf"
firewalld_env=(unshare -m sh -ec "mount -t overlay overlay -o lowerdir=$packages/usr:/usr /usr; exec env \"\$@\"" sh DBUS_SYSTEM_BUS_ADDRESS=unix:path=/run/systemd/firewall-bus PYTHONDONTWRITEBYTECODE=1)
firewall_cmd() { on 2 "${firewalld_env[@]}" /usr/bin/firewall-cmd "$@"; }
background 2 dbus-daemon --nofork --config-file="$work/bus.conf"
until_true 10 "its bus" on 2 test -S /run/systemd/firewall-bus
background 2 "${firewalld_env[@]}" /usr/sbin/firewalld --nofork --nopid --log-target=console 2>"$work/firewalld.log"
firewalld=$!
until_true 60 "it runs" firewall_cmd --state
client "${get[@]}" "$far:8080" && fail "firewalld has no effect"
said=$(host 2 doctor)
for problem in "blocks 10250/tcp" "drops forwarded packets" "blocks port 53 from pods"; do expect "doctor" "^firewalld $problem" "$said"; done
while read -ra remedy; do
    firewall_cmd "${remedy[@]:1}" >/dev/null || fail "${remedy[*]}"
done < <(grep -oE 'firewall-cmd [^;(]*' <<<"${said//HOSTS/$network.0/24}")
all_works 2
expect "the remedy works" '^client$' "$(kubectl exec client -- hostname 2>&1)"
refuse "doctor" "drops|blocks" "$(host 2 doctor)"
kill "$firewalld" && wait "$firewalld"

step "SELinux, and the package manager of Rocky Linux"
printf 'ID="rocky"\nID_LIKE="rhel centos fedora"\n' >"$work/os-release"
said=$(on 2 unshare -m sh -ec "mount --bind $work/os-release /etc/os-release; mount -t tmpfs none /sys/fs; mkdir /sys/fs/selinux
    printf 1 >/sys/fs/selinux/enforce; PATH=/nowhere exec $bin/keelson doctor --dir $work/2")
expect "doctor" "^note: SELinux is enforcing" "$said"
expect "doctor" "^    dnf install procps-ng$" "$said"
refuse "doctor" "apt" "$said"
refuse "doctor on this host" "SELinux" "$(host 2 doctor)"

step "swap" # it cannot be switched on for one namespace, so doctor reads the list of another machine
printf 'Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n/swapfile                               file\t\t1048572\t\t0\t\t-2\n' >"$work/swaps"
expect "doctor" "swap is on \(/swapfile\).*paged out" \
    "$(on 1 unshare -m sh -c "mount --bind $work/swaps /proc/swaps && exec $bin/keelson doctor --dir $work/1")"

step "keelson down takes our rules back, and no others"
for i in 2 3; do
    out=$(host "$i" down 2>&1) || fail "down: $out"
    left=$(on "$i" nft list tables && on "$i" iptables-nft-save 2>/dev/null && on "$i" iptables-legacy-save)
    refuse "what host $i keeps" "KEELSON|KUBE|kube|CNI-" "$left"
    expect "Docker's chain" DOCKER-USER "$left"
done
