#!/usr/bin/env bash
# Services and cluster DNS as pods, nodes and people outside see them. All services but one have no selector and the story
# writes their slices itself, so that it tells exactly which endpoint serves when. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
out=$(keelson up --masters 1 2>&1) || fail "keelson up: $out"
network=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1)
node_1=$(ip netns list | grep -oE "$(tag)-node-1")
mode=${KEELSON_PROXY_MODE:-nftables}
leads_to() { # service, its address, how many endpoints
    if [ "$mode" = userspace ]; then # no rule knows
        [ "$(on_node sh -c "$(asks "$2" 12)" | sort -u | wc -l)" = "$3" ]
    elif [ "$mode" = ipvs ]; then
        [ "$(on_node ipvsadm -Ln -t "$2:80" | grep -cE 'Masq +1 ')" = "$3" ]
    elif [ "$mode" = iptables ]; then
        [ "$(on_node iptables -t nat -S | grep -cE -- "^-A KUBE-SVC-.* \"default/$1:http -> .*KUBE-SEP")" = "$3" ]
    else
        [ "$(on_node nft list map ip kube-proxy endpoints | grep -oF "$2 . tcp . 80 . " | wc -l)" = "$3" ]
    fi
}
phase_is() { [ "$(kubectl get pod "$1" -o 'jsonpath={.status.phase}')" = "$2" ]; }
on_node() { ip netns exec "$node_1" "$@"; }
from_pod() { # name, shell commands: runs them in a pod, prints what they say
    kubectl run "$1" --image=keelson/demo:1 --restart=Never --command -- sh -c "$2" >/dev/null || fail "kubectl run $1"
    until_true 30 "$1 has run" phase_is "$1" Succeeded
    seen=$(kubectl logs "$1")
}
slice() { # service, port, "address@node"…
    local service=$1 port=$2 list="" one node
    shift 2
    for one in "$@"; do
        node=${one#*@}
        list+="${list:+,}{\"addresses\": [\"${one%@*}\"], ${node:+\"nodeName\": \"$node\",} \"conditions\": {\"ready\": true}}"
    done
    kubectl apply -f - >/dev/null <<SLICE || fail "apply slice of $service"
{"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": {"name": "$service-1",
  "labels": {"kubernetes.io/service-name": "$service"}}, "addressType": "IPv4",
  "ports": [{"name": "http", "port": $port, "protocol": "TCP"}], "endpoints": [$list]}
SLICE
}
balanced() { # what, answers: 120, all from our two pods, each at least 30 times
    local counts
    counts=$(sort <<<"$2" | uniq -c)
    [ "$(grep -c 'keelson demo' <<<"$2")" = 120 ] || fail "$1: 120 answers wanted: $counts"
    [ "$(awk '$1 >= 30' <<<"$counts" | wc -l)" = 2 ] || fail "$1: two endpoints with at least 30 of 120 each wanted: $counts"
}
asks() { echo "curl -s -m 3 -H 'Connection: close' 'http://$1/#[1-$2]'"; } # one process, a connection for each answer

step "cluster-info names the DNS service"
names_dns() { kubectl cluster-info | grep "services/kube-dns:dns/proxy"; }
until_true 5 "it does" names_dns

step "services over two pods"
kubectl create deployment web --image=keelson/demo:1 --replicas=2 >/dev/null || fail "create deployment"
until_true 30 "2 of 2 Running" running app=web 2
mapfile -t pods < <(kubectl get pods -l app=web -o 'jsonpath={range .items[*]}{.status.podIP}@{.spec.nodeName}{"\n"}{end}')
kubectl apply -f - >/dev/null <<SERVICES || fail "apply services"
{"apiVersion": "v1", "kind": "List", "items": [
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": {"type": "NodePort",
    "externalIPs": ["203.0.113.7"], "ports": [{"name": "http", "port": 80, "nodePort": 30080}]}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "sticky"}, "spec": {"sessionAffinity": "ClientIP",
    "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": $((patience > 1 ? 10 : 2))}}, "ports": [{"name": "http", "port": 80}]}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "near"}, "spec": {"type": "NodePort",
    "externalTrafficPolicy": "Local", "ports": [{"name": "http", "port": 80, "nodePort": 30081}]}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "empty"}, "spec": {"ports": [{"name": "http", "port": 80}]}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "heads"}, "spec": {"clusterIP": "None",
    "ports": [{"name": "http", "port": 8080}]}}]}
SERVICES
for service in web sticky heads; do slice "$service" 8080 "${pods[@]}"; done
address=$(kubectl get service web -o 'jsonpath={.spec.clusterIP}')
sticky=$(kubectl get service sticky -o 'jsonpath={.spec.clusterIP}')
empty=$(kubectl get service empty -o 'jsonpath={.spec.clusterIP}')
until_true 5 "the service answers" on_node curl -sf -m 1 "$sticky"

step "from a node, from outside by node port, from the node's own loopback"
balanced "from a node" "$(on_node sh -c "$(asks "$address" 120)")"
balanced "node port" "$(sh -c "$(asks "$network.101:30080" 120)")"
[ "$mode" = ipvs ] || balanced "loopback" "$(on_node sh -c "$(asks 127.0.0.1:30080 120)")"
expect "external address" "keelson demo" "$(on_node curl -s -m 3 203.0.113.7)"

step "what listens on the node's 127.0.0.1 is reached by the node, not by a neighbour whose route leads there"
mkdir "$work/www" && echo "for this machine" >"$work/www/index.html"
ip netns exec "$node_1" busybox httpd -f -p 127.0.0.1:8099 -h "$work/www" & # no function: it is ended by its own number
helpers+=($!)
unshare --net busybox sleep 600 &
neighbour=$!
helpers+=("$neighbour")
from_neighbour() { nsenter --net="/proc/$neighbour/ns/net" "$@"; }
has_own_network() { [ "$(readlink "/proc/$neighbour/ns/net")" != "$(readlink /proc/self/ns/net)" ]; }
until_true 5 "the neighbour has a network of its own" has_own_network
on_node ip link add near type veth peer name eth0 netns "$neighbour" && on_node ip addr add 192.0.2.1/30 dev near &&
    on_node ip link set near up && from_neighbour sh -c "ip addr add 192.0.2.2/30 dev eth0 && ip link set eth0 up &&
    ip route add 127.0.0.0/8 via 192.0.2.1 && sysctl -qw net.ipv4.conf.all.route_localnet=1" || fail "no way to the neighbour"
until_true 5 "the node's own" on_node curl -sf -m 1 127.0.0.1:8099
[ "$mode" = ipvs ] || until_true 5 "the way is there: a node port" from_neighbour curl -sf -m 1 127.0.0.1:30080
from_neighbour curl -s -m 1 127.0.0.1:8099 && fail "a neighbour reached 127.0.0.1"

step "from a pod"
from_pod client "$(asks "$address" 120); curl -sSk -m 3 https://$network.254:6443/readyz 2>&1; true"
balanced "from a pod" "$seen"
expect "a host without a route to pods responds, because pods are masqueraded" '^ok$' "$seen"

step "a pod reaches itself through an endpoint that names no node"
kubectl create service clusterip itself --clusterip=10.96.200.9 --tcp=80 --dry-run=client -o json | jq 'del(.spec.selector) | .spec.ports[0].name = "http"' |
    kubectl create -f - >/dev/null || fail "create"
own=$(kubectl get pods -l app=web -o 'jsonpath={.items[0].metadata.name}')
slice itself 8080 "${pods[0]%@*}@"
until_true 5 "it does" kubectl exec "$own" -- curl -sf -m 1 10.96.200.9

step "the rules are back after nft flush ruleset"
on_node nft flush ruleset || fail "flush"
until_true 2 "the Service responds" on_node curl -sf -m "$((patience * 2))e-1" "$address"
until_true 2 "127.0.0.1 is guarded" on_node nft list table ip kube-proxy-localnet

step "a client stays with its endpoint"
from_pod loyal "$(asks "$sticky" 20)"
[ "$(sort -u <<<"$seen" | grep -c 'keelson demo')" = 1 ] || fail "one endpoint wanted: $seen"

step "it is remembered while it asks, forgotten after its time, and not moved because others come or go"
remembered() { on_node nft list map ip kube-proxy affinity | grep "$sticky . tcp . 80"; } # no -q: it would break the pipe
forgotten() { ! remembered; }
forgets=5
if [ "$mode" = iptables ]; then # its lists keep who is too old, and pass over him
    remembered() { on_node sh -c 'cat /proc/net/xt_recent/KUBE-SEP-*' | grep src=; }
    forgotten() { ! read -rt "$((patience > 1 ? 10 : 2)).2" <> <(:); }
fi
if [ "$mode" = ipvs ]; then
    remembered() { on_node ipvsadm -Lnc | grep -E "(NONE|ASSURED) .*$sticky:80"; } # what connections of his show is a state of TCP
    forgets=200 # he is remembered, too, until his last connection is: two minutes after its end
fi
if [ "$mode" = userspace ]; then # the proxy itself remembers, and shows nobody
    remembered() { :; }
    forgotten() { ! read -rt "$((patience > 1 ? 10 : 2)).2" <> <(:); }
fi
first=$(on_node curl -s -m 3 "$sticky")
for _ in $(seq 10); do
    expect "still there" "^$first\$" "$(on_node curl -s -m 3 "$sticky")"
    read -rt 0.35 <> <(:) || true
done
remembered || fail "the client is not in the map: $(on_node sh -c "$([ "$mode" = ipvs ] && echo 'ipvsadm -Ln; ipvsadm -Lnc' || echo 'nft list map ip kube-proxy affinity')" 2>&1)"
for _ in $(seq 30); do
    until_true "$forgets" "forgotten" forgotten
    other=$(on_node curl -s -m 3 "$sticky")
    [ "$other" != "$first" ] && break
done
[ "$other" != "$first" ] || fail "thirty times new and always sent to $first"
its() { for pod in "${pods[@]}"; do on_node curl -s -m 3 "${pod%@*}:8080" | grep -qxF "$1" && echo "$pod"; done; }
slice sticky 8080 "$(its "$other")"
alone() { [ "$(on_node nft list map ip kube-proxy sticky-slots | grep -c "$sticky . tcp . 80")" = 1 ]; }
[ "$mode" != iptables ] || alone() { leads_to sticky "$sticky" 2; } # a rule for who is known, and one for who is new
[ "$mode" != ipvs ] || alone() { leads_to sticky "$sticky" 1; }
[ "$mode" != userspace ] || alone() { :; }
until_true 5 "the other endpoint is gone" alone
expect "it stays" "^$other\$" "$(on_node curl -s -m 3 "$sticky")"
slice sticky 8080 "$(its "$first")"
moved() { [ "$(on_node curl -s -m 3 "$sticky")" = "$first" ]; }
until_true 5 "its own endpoint is gone: it is sent to the other" moved

step "no endpoints: refused at once"
seconds=$(on_node curl -s -m 5 -w '%{time_total}' "$empty") && fail "somebody answered at $empty"
[ "$(awk "BEGIN{print ($seconds < 0.5 * $patience)}")" = 1 ] || fail "a refusal within 0.5 s wanted, not after $seconds s"

step "an endpoint that left gets nothing"
slice web 8080 "${pods[0]}"
until_true 2 "the rules follow" leads_to web "$address" 1
out=$(on_node sh -c "$(asks "$address" 20)")
[ "$(sort -u <<<"$out" | wc -l)" = 1 ] && [ "$(wc -l <<<"$out")" = 20 ] || fail "20 answers of one pod wanted: $out"

step "externalTrafficPolicy Local: only the node that has an endpoint answers"
slice near 8080 "${pods[0]}"
here=1
[ "${pods[0]#*@}" = node-1 ] || here=2
until_true 5 "it answers there" curl -sf -m 1 "$network.10$here:30081"
curl -s -m 1 "$network.10$((3 - here)):30081" && fail "the other node answered"

step "an address of a load balancer: for some clients only; its health port tells which nodes have endpoints"
kubectl create -f - >/dev/null <<'BALANCED' || fail "create a balanced service"
{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "balanced"}, "spec": {"type": "LoadBalancer", "externalTrafficPolicy": "Local",
  "loadBalancerSourceRanges": ["198.51.100.0/24", "192.0.2.0/30"], "ports": [{"name": "http", "port": 80}]}}
BALANCED
slice balanced 8080 "${pods[0]}"
kubectl patch service balanced --subresource=status -p '{"status": {"loadBalancer": {"ingress": [{"ip": "203.0.113.9"}]}}}' >/dev/null || fail "patch"
health=$(kubectl get service balanced -o 'jsonpath={.spec.healthCheckNodePort}')
health_of() { curl -s -m 1 -w ' %{http_code}' "$network.10$1:$health"; }
has_one() { health_of "$here" | grep '"name":"balanced"},"localEndpoints":1,.* 200$'; }
until_true 5 "its node has one" has_one
has_none() { health_of $((3 - here)) | grep '"localEndpoints":0,.* 503$'; }
until_true 5 "the other node has none" has_none
from_neighbour ip route add 203.0.113.9 via 192.0.2.1 || fail "route"
slice balanced 8080 "${pods[@]}"
until_true 5 "a client that may" from_neighbour curl -sf -m 1 203.0.113.9
on_node curl -s -m 1 203.0.113.9 && fail "a client that may not was answered"
kubectl patch service balanced -p '{"spec": {"loadBalancerSourceRanges": ["198.51.100.0/24"]}}' >/dev/null || fail "patch"
shut_out() { ! from_neighbour curl -s -m 1 203.0.113.9; }
until_true 5 "it may not any more" shut_out
kubectl patch service balanced -p '{"spec": {"loadBalancerSourceRanges": null}}' >/dev/null || fail "patch"
until_true 5 "everybody may" on_node curl -sf -m 1 203.0.113.9
closed() { ! health_of "$here" >/dev/null; }
kubectl label service balanced service.kubernetes.io/service-proxy-name=other >/dev/null || fail "label"
until_true 5 "its port is left to another proxy" closed
kubectl label service balanced service.kubernetes.io/service-proxy-name- >/dev/null || fail "unlabel"
until_true 5 "its port is open again" has_one
kubectl delete service balanced >/dev/null || fail "delete"
until_true 5 "its port is closed" closed

sctp_too() { # userspace carries none, and says so
    if [ "$mode" = userspace ]; then
        grep 'userspace mode does not support SCTP' "$CLUSTER_DIR/logs/node-1.netproxy.log"
    else
        on_node python3 tests/support/sctp.py send 10.96.200.7 7000 && grep '^from 192.0.2.1' "$work/sctp"
    fi
}
step "SCTP"
kubectl create -f - >/dev/null <<'SCTP' || fail "create an SCTP service"
{"apiVersion": "v1", "kind": "List", "items": [
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "sctp"}, "spec": {"clusterIP": "10.96.200.7", "ports": [{"port": 7000, "protocol": "SCTP"}]}},
  {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": {"name": "sctp-1", "labels": {"kubernetes.io/service-name": "sctp"}},
    "addressType": "IPv4", "ports": [{"name": "", "port": 7001, "protocol": "SCTP"}], "endpoints": [{"addresses": ["192.0.2.2"]}]}]}
SCTP
from_neighbour python3 tests/support/sctp.py await 7001 $((20 * patience)) >"$work/sctp" &
helpers+=($!)
until_true 10 "a packet finds its endpoint" sctp_too

step "names"
zone=default.svc.cluster.local
from_pod names "for n in web.$zone heads.$zone nope.$zone ${pods[0]%@*}; do nslookup \$n 10.96.0.10; done 2>&1; true"
expect "cluster address" "Address: *$address" "$seen"
for pod in "${pods[@]}"; do expect "headless" "Address: *${pod%@*}" "$seen"; done
expect "no such name" "can't find nope.$zone: NXDOMAIN" "$seen"
expect "reverse" "name = $(tr . - <<<"${pods[0]%@*}").heads.$zone" "$seen"

step "short names, by the pod's own resolver"
from_pod short "curl -s -m 10 http://web; curl -s -m 10 http://heads.default:8080"
[ "$(grep -c 'keelson demo' <<<"$seen")" = 2 ] || fail "short names from a pod: $seen"

step "a UDP service, also for those who have sent there since before it was one"
udp=10.96.200.53
on_node ip route add "$udp" via 192.0.2.2 || fail "a way that ends at the neighbour" # until there is a service
keeps_asking() { # address, port: from one socket, until something comes back
    ip netns exec "$node_1" bash -c 'exec 3<>"/dev/udp/$1/$2"
        while [ "$SECONDS" -lt "$4" ]; do
            printf "\x12\x34\x01\0\0\x01\0\0\0\0\0\0\x01x\0\0\x01\0\x01" >&3
            echo >"$3/asked-$2"
            LC_ALL=C read -r -t 0.2 -N 1 <&3 && exec echo >"$3/answered-$2"
            read -rt 0.1 <> <(:)
        done' keeps_asking "$1" "$2" "$work" $((60 * patience)) 2>/dev/null & # refusals
    helpers+=($!)
    until_true 5 "somebody asks $1:$2" test -e "$work/asked-$2"
}
keeps_asking "$udp" 53
keeps_asking "$network.101" 30053
kubectl create -f - >/dev/null <<'UDP' || fail "create a pod that answers by UDP"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "udp", "labels": {"app": "udp"}}, "spec": {"containers": [
  {"name": "dns", "image": "keelson/demo:1", "command": ["demo", "dns", "0.0.0.0:5353"],
   "ports": [{"name": "questions", "containerPort": 5353, "protocol": "UDP"}]}]}}
UDP
until_true 20 "its pod runs" phase_is udp Running
kubectl create -f - >/dev/null <<UDP || fail "create a UDP service"
{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "udp"}, "spec": {"selector": {"app": "udp"}, "type": "NodePort",
  "clusterIP": "$udp", "ports": [{"port": 53, "protocol": "UDP", "targetPort": "questions", "nodePort": 30053}]}}
UDP
until_true 10 "who asked the address is answered" test -e "$work/answered-53"
until_true 10 "who asked the node port is answered" test -e "$work/answered-30053"
look_up() { on_node busybox nslookup -type=a "$@" 2>&1; }
elsewhere() { look_up "$@" | grep 'Address: *192\.0\.2\.53'; }
until_true 10 "it answers" elsewhere any.name "$udp"

if [ "$mode" = nftables ]; then # DNS is the same in every mode
    step "names of outside: the servers that are configured; dead ones cost five seconds at first, then one"
    took() { # what, most seconds: the last command's time
        [ "$(awk "BEGIN{print ($EPOCHREALTIME - $begin < $2 * $patience)}")" = 1 ] || fail "$1 took longer than $2 s"
    }
    restart_proxy() { # the servers it shall ask
        local pid
        pid=$(cut -d' ' -f1 "$CLUSTER_DIR/pids/node-1.netproxy")
        kill -9 "$pid" || fail "kill netproxy"
        KEELSON_DNS_UPSTREAM=$1 keelson start node-1 >/dev/null || fail "keelson start node-1"
        until_true 10 "it is ready" curl -sf -m 1 "http://$network.101:10256/readyz"
        expect "names of the cluster" "Address: *$address" "$(look_up "web.$zone" 10.96.0.10)"
    }
    node_2=${node_1%1}2
    ip netns exec "$node_2" "$PWD/build/images/demo" dns "$network.102:5353" &
    helpers+=($!)
    restart_proxy "$network.102:5353"
    until_true 5 "forwarded" elsewhere www.example.org 10.96.0.10
    kubectl create service externalname away --external-name=www.example.org >/dev/null || fail "create service externalname"
    until_true 5 "an alias that leads out" elsewhere "away.$zone" 10.96.0.10
    restart_proxy "$network.102:5399,$network.102:5398" # nobody is there
    for i in 1 2 3; do
        look_up "www$i.example.org" 10.96.0.10 >/dev/null &
        asking[i]=$!
    done
    wait "${asking[@]}"
    begin=$EPOCHREALTIME
    # One query, where nslookup would repeat it. The fourth byte of the response is RA and the code 2, SERVFAIL.
    expect "servers known as dead" " 82$" "$(on_node bash -c 'exec 3<>/dev/udp/10.96.0.10/53
        printf "\x12\x34\x01\0\0\x01\0\0\0\0\0\0\x01x\0\0\x01\0\x01" >&3; timeout 10 head -c 4 <&3 | od -An -tx1')"
    took "a failure that was foreseen" 2
    expect "an alias is answered all the same" "canonical name = www.example.org" "$(look_up "away.$zone" 10.96.0.10)"

    step "the ConfigMap kube-dns forwards a domain, or all names; an invalid one is reported and changes nothing"
    configure() { kubectl create configmap -n kube-system kube-dns --from-literal="$1" --dry-run=client -o json | kubectl apply -f - >/dev/null || fail "apply"; }
    configure "stubDomains={\"corp.example\": [\"$network.102:5353\"]}"
    until_true 5 "the domain is forwarded" elsewhere db.corp.example 10.96.0.10
    configure 'stubDomains={"corp.example": ["10.0.0.256"]}'
    has_event() { kubectl describe configmap -n kube-system kube-dns | grep "InvalidDNSConfig.*stubDomains: 'corp.example': '10.0.0.256' is not an address"; }
    until_true 5 "an Event names the mistake" has_event
    is_counted() { curl -sf "http://$network.101:10256/metrics" | grep -x 'keelson_dns_config_invalid 1'; }
    until_true 5 "so does a metric" is_counted
    elsewhere other.corp.example 10.96.0.10 >/dev/null || fail "the last valid configuration is not in effect"
    configure "upstreamNameservers=[\"$network.102:5353\"]"
    until_true 5 "all names are forwarded" elsewhere www.example.org 10.96.0.10

    step "the ConfigMap adds records; an invalid line is reported and stops no other"
    kubectl patch configmap -n kube-system kube-dns -p "{\"data\": {\"hosts\": \"nas 192.0.2.9\\n192.0.2.10 nas.own.example\", \"aliases\": \"shop.own.example web.$zone\"}}" >/dev/null ||
        fail "patch"
    until_output 5 "a host" 'Address: *192.0.2.10' look_up nas.own.example 10.96.0.10
    expect "an alias" "Address: *$address" "$(look_up shop.own.example 10.96.0.10)"
    until_output 5 "the Event" "InvalidDNSConfig.*hosts, line 1: 'nas' is not an IP address" kubectl describe configmap -n kube-system kube-dns

    step "queries are parsed by a process without capabilities, which netproxy starts again"
    dns_pids() { on_node ss -Hlntup 'sport = :53' | grep -o 'pid=[0-9]*' | cut -d= -f2 | sort -u; }
    pid=$(dns_pids)
    expect "one process has the DNS sockets" '^[0-9]+$' "${pid//$'\n'/ }"
    expect "its privileges" '^Uid: 65534 CapInh: 0+ CapPrm: 0+ CapEff: 0+ CapAmb: 0+ NoNewPrivs: 1 $' \
        "$(awk '/^(Uid|Cap(Inh|Prm|Eff|Amb)|NoNewPrivs):/ {printf "%s %s ", $1, $2}' "/proc/$pid/status")"
    kill -9 "$pid" || fail "kill the DNS process"
    until_output 10 "another one knows the Services" "Address: *$address" look_up "web.$zone" 10.96.0.10
    elsewhere www.example.net 10.96.0.10 >/dev/null || fail "the new DNS process does not forward as configured"
    until_output 10 "its metrics" '^keelson_dns_questions_total [1-9]' curl -sf "http://$network.101:10256/metrics"
    until_output 10 "they count more than netproxy's own queries" '^keelson_dns_answers_total.from="upstream". [1-9]' \
        curl -sf "http://$network.101:10256/metrics"
    kubectl delete configmap -n kube-system kube-dns >/dev/null || fail "delete"
fi

step "kubectl expose: a selector finds its pods, a rollout moves it to the new ones"
kubectl expose deployment web --name=exposed --port=80 --target-port=8080 >/dev/null || fail "kubectl expose"
exposed=$(kubectl get service exposed -o 'jsonpath={.spec.clusterIP}')
until_true 10 "it answers" on_node curl -sf -m 1 "$exposed"
kubectl set image deployment/web demo=keelson/demo:2 >/dev/null || fail "kubectl set image"
kubectl rollout status deployment/web --timeout=60s >/dev/null || fail "kubectl rollout status"
only_new() { [ "$(on_node sh -c "$(asks "$exposed" 10)" | grep -c 'keelson demo 2')" = 10 ]; }
until_true 10 "only new pods answer" only_new
until_true 30 "the old pods are gone" running app=web 2
mapfile -t pods < <(kubectl get pods -l app=web -o 'jsonpath={range .items[*]}{.status.podIP}@{.spec.nodeName}{"\n"}{end}')

step "trafficDistribution: each zone is served by its own endpoints"
kubectl label node node-1 topology.kubernetes.io/zone=a >/dev/null && kubectl label node node-2 topology.kubernetes.io/zone=b >/dev/null || fail "label"
kubectl patch service exposed -p '{"spec": {"trafficDistribution": "PreferClose"}}' >/dev/null || fail "patch"
own_pod=$(printf '%s\n' "${pods[@]}" | grep '@node-1$')
[ "$(wc -l <<<"$own_pod")" = 1 ] && [ -n "$own_pod" ] || fail "one pod on each node wanted: ${pods[*]}"
own_pod=$(on_node curl -s -m 20 "${own_pod%@*}:8080")
only_own() { [ "$(on_node sh -c "$(asks "$exposed" 10)" | sort -u)" = "$own_pod" ]; }
until_true 5 "only the zone's own pod answers" only_own
kubectl patch service exposed -p '{"spec": {"trafficDistribution": null}}' >/dev/null || fail "patch"
both() { [ "$(on_node sh -c "$(asks "$exposed" 20)" | sort -u | wc -l)" = 2 ]; }
until_true 5 "both answer again" both

if [ "$mode" = nftables ]; then # what hints do is the same by every mode
    step "topology-mode Auto: hints for both zones, each node keeps to its own; none once a zone has lost its endpoint"
    kubectl label pods -l app=web zoned=yes >/dev/null && kubectl expose deployment web --name=zoned --selector=zoned=yes --port=80 --target-port=8080 >/dev/null &&
        kubectl annotate service zoned service.kubernetes.io/topology-mode=Auto >/dev/null || fail "a Service for zones"
    zoned=$(kubectl get service zoned -o 'jsonpath={.spec.clusterIP}')
    hints_are() { # of node-1's endpoint and node-2's
        [ "$(kubectl get endpointslices -l kubernetes.io/service-name=zoned -o json |
            jq -r '[.items[].endpoints[]? | "\(.nodeName):\([.hints.forZones[]?.name] | join(","))"] | sort | join(" ")')" = "$1" ]
    }
    answers() { ip netns exec "${node_1%1}$1" sh -c "$(asks "$zoned" 10)" | sort -u; } # on that node
    keep_apart() {
        local near far
        near=$(answers 1) far=$(answers 2)
        [ "$near" = "$own_pod" ] && [ "$(grep -c 'keelson demo' <<<"$far")" = 1 ] && [ "$far" != "$own_pod" ]
    }
    until_true 10 "a hint for each zone" hints_are "node-1:a node-2:b"
    until_true 5 "each node is served by its own zone" keep_apart
    kubectl label "$(kubectl get pods -l zoned=yes --field-selector spec.nodeName=node-2 -o name)" zoned- >/dev/null || fail "take node-2's pod away"
    until_true 10 "no hint" hints_are "node-1:"
    served_from_afar() { [ "$(answers 2)" = "$own_pod" ]; }
    until_true 5 "the zone without endpoints is served by the other" served_from_afar
fi

step "a killed proxy: traffic flows on, and it takes the rules over when it is back"
kill -9 "$(cut -d' ' -f1 "$CLUSTER_DIR/pids/node-1.netproxy")" || fail "kill netproxy"
[ "$mode" = userspace ] || expect "without the proxy" "keelson demo" "$(on_node curl -s -m 3 "$exposed")"
keelson start node-1 >/dev/null || fail "keelson start node-1"
slice web 8080 "${pods[@]}"
until_true 5 "it follows again" leads_to web "$address" 2
balanced "after the restart" "$(on_node sh -c "$(asks "$address" 120)")"

step "a proxy of the other mode takes over, and the old rules go"
pid=$(cut -d' ' -f1 "$CLUSTER_DIR/pids/node-1.netproxy")
kill -9 "$pid" || fail "kill netproxy"
has_ended() { ! kill -0 "$pid"; }
until_true 5 "it has ended" has_ended
if [ "$mode" = userspace ]; then
    mode=iptables
    old_rules() { on_node iptables-save | grep KUBE-PORTALS; }
elif [ "$mode" = ipvs ]; then
    mode=iptables
    old_rules() { on_node ip link show kube-ipvs0; }
elif [ "$mode" = iptables ]; then
    mode=nftables
    old_rules() { on_node iptables-save | grep KUBE-; }
else
    mode=iptables
    old_rules() { on_node nft list tables | grep -x 'table ip kube-proxy'; }
fi
KEELSON_PROXY_MODE=$mode keelson start node-1 >/dev/null || fail "keelson start node-1"
until_true 10 "it has rules of its own" leads_to web "$address" 2
no_old_rules() { ! old_rules; }
until_true 5 "the old ones are gone" no_old_rules
balanced "after the change" "$(on_node sh -c "$(asks "$address" 120)")"

step "down leaves nothing"
keelson down >/dev/null || fail "keelson down"
