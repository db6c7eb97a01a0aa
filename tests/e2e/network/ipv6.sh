#!/usr/bin/env bash
# A cluster without IPv4: masters, nodes, pods and Services have addresses of IPv6 alone. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"

step "up, and reached by IPv6"
expect "not with IPv4" '--ipv6 cannot be combined with --dual-stack' "$(keelson up --ipv6 --dual-stack 2>&1)"
out=$(keelson up --masters 1 --nodes 2 --ipv6 --ingress 2>&1) || fail "keelson up: $out"
expect "the kubeconfig" '^https://\[fd00:172:30:[0-9]+::254\]:6443$' "$(kubectl config view -o 'jsonpath={.clusters[0].cluster.server}')"
until_true 20 "the default account" kubectl get serviceaccount default
network=$(kubectl get node node-1 -o json | jq -r '.status.addresses[] | select(.type == "InternalIP").address')
expect "a node has one address" '^fd00:172:30:[0-9]+::101$' "$network"
network=${network%::*}
expect "and its pods one network" '^\["fd00:10:244:1::/64"\]$' "$(kubectl get node node-1 -o json | jq -c .spec.podCIDRs)"

kubectl apply -f - >/dev/null <<END || fail "the pods and Services"
{"apiVersion": "v1", "kind": "List", "items": [
  {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "labels": {"app": "web"}}, "spec": {"nodeName": "node-2", "containers": [
    {"name": "web", "image": "keelson/demo:1", "ports": [{"containerPort": 8080, "hostPort": 8088}],
     "readinessProbe": {"httpGet": {"port": 8080, "path": "/"}, "periodSeconds": 1}, "livenessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1}}]}},
  {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "asks"}, "spec": {"nodeName": "node-1", "terminationGracePeriodSeconds": 0, "containers": [
    {"name": "asks", "image": "keelson/demo:1", "command": ["sleep", "1000"],
     "env": [{"name": "IPS", "valueFrom": {"fieldRef": {"fieldPath": "status.podIPs"}}}, {"name": "HOST", "valueFrom": {"fieldRef": {"fieldPath": "status.hostIP"}}}]}]}},
  {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "host"}, "spec": {"nodeName": "node-1", "hostNetwork": true, "terminationGracePeriodSeconds": 0, "containers": [
    {"name": "host", "image": "keelson/demo:1", "command": ["sleep", "1000"]}]}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": {"type": "NodePort", "ipFamilyPolicy": "PreferDualStack", "selector": {"app": "web"},
    "ports": [{"port": 80, "targetPort": 8080, "nodePort": 30080}]}},
  {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "web"}, "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "pods"}, "spec": {"clusterIP": "None", "selector": {"app": "web"}, "ports": [{"port": 80}]}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "nobody"}, "spec": {"selector": {"app": "none"}, "ports": [{"port": 80}]}}]}
END
kubectl wait --for=condition=Ready pod/web pod/asks pod/host --timeout=30s >/dev/null || fail "the pods: $(kubectl get pods -o wide)"
in_pod() { kubectl exec asks -- "$@" 2>&1; }
get() { in_pod timeout 5 wget -qO- "http://$1/"; } # address in brackets, or name
answers() { get "$1" | grep -q 'keelson demo 1 on web'; }
address() { kubectl get service "$1" -o 'jsonpath={.spec.clusterIP}'; }
asks=$(kubectl get pod asks -o 'jsonpath={.status.podIP}') web=$(kubectl get pod web -o 'jsonpath={.status.podIP}')

step "there is no address of IPv4 but that of loopback"
four() { kubectl exec "$1" -- ip -4 -o addr | awk '{ print $4 }'; }
expect "in a pod" '^127.0.0.1/8$' "$(four asks | xargs)"
expect "on a node" '^127.0.0.1/8$' "$(four host | xargs)"
expect "what a pod is told" "^fd00:10:244:1::[0-9a-f]+ $network::101\$" "$(in_pod sh -c 'echo $IPS $HOST')"
expect "its status" "^\[{\"ip\":\"$asks\"}\] \[{\"ip\":\"$network::101\"}\]\$" "$(kubectl get pod asks -o json | jq -rc '"\(.status.podIPs) \(.status.hostIPs)"')"
expect "a pod on the node's network" "^$network::101\$" "$(kubectl get pod host -o 'jsonpath={.status.podIP}')"
expect "in /etc/hosts" "^$asks\$" "$(in_pod awk '$2 == "asks" { print $1 }' /etc/hosts)"
expect "who answers names" '^fd00:10:96::a$' "$(in_pod awk '$1 == "nameserver" { print $2 }' /etc/resolv.conf)"

step "Services: by address, by name, at the nodes' ports"
until_true 10 "by address" answers "[$(address web)]"
until_true 10 "by name" answers web
expect "a Service without endpoints refuses at once" 'Connection refused' "$(get nobody)"
expect "slices and Endpoints" "^IPv6 $web $web\$" "$(kubectl get endpointslices -l kubernetes.io/service-name=web -o 'jsonpath={.items[*].addressType} {.items[*].endpoints[*].addresses[*]}') $(
    kubectl get endpoints web -o 'jsonpath={.subsets[*].addresses[*].ip}'
)"
in_node() { nsenter -n -t "$(cut -d' ' -f1 "$CLUSTER_DIR/pids/node-2.netproxy")" "$@"; }
in_node nft flush ruleset || fail "flush"
for port in 30080 8088; do until_true 2 "port $port is back after nft flush ruleset" curl -gsf -m 0.2 "http://[$network::102]:$port/"; done
in_node nft list ruleset >"$work/saved.nft" && in_node nft "flush ruleset; include \"$work/saved.nft\"" || fail "load"
until_true 10 "the node port responds after a saved ruleset was loaded" curl -gsf -m 0.2 "http://[$network::102]:30080/"
until_true 5 "and the host port" curl -gsf -m 0.2 "http://[$network::102]:8088/"
for at in "$network::101]:30080" "$network::102]:30080" "$network::102]:8088"; do
    expect "at $at" 'keelson demo' "$(curl -gsS -m 5 "http://[$at/" 2>&1)"
done
from_outside() { curl -gsS -m 5 "http://[$network::101]/" | grep 'keelson demo 1 on web'; }
until_true 10 "by an Ingress" from_outside
expect "one that asks for IPv4 is refused" 'spec.ipFamilies\[0\]: Invalid value: "IPv4": not configured on this cluster' "$(kubectl create -f - 2>&1 <<<'{"apiVersion": "v1",
    "kind": "Service", "metadata": {"name": "bad"}, "spec": {"ipFamilies": ["IPv4"], "ports": [{"port": 80}]}}')"

step "names have AAAA and their way back, and no A"
look() { in_pod nslookup "$@" | sed -n 's/^Address: //p' | xargs; }
expect "of a Service" "^$(address web)\$" "$(look web.default.svc.cluster.local)"
expect "of its pods" "^$web\$" "$(look pods.default.svc.cluster.local)"
expect "no A" '^$' "$(look -type=a web.default.svc.cluster.local)"
expect "back" 'name = web.default.svc.cluster.local' "$(in_pod nslookup "$(address web)")"

step "the API: from a pod, and from here to one"
expect "by its Service" '^ok$' "$(in_pod curl -sS -m 5 --cacert /var/run/secrets/kubernetes.io/serviceaccount/ca.crt https://kubernetes.default.svc/readyz)"
expect "logs" 'GET|listen|demo' "$(kubectl logs web 2>&1)"
expect "the API's proxy to a Service" 'keelson demo 1 on web' "$(kubectl get --raw /api/v1/namespaces/default/services/web:80/proxy/ 2>&1)"
expect "and to a pod" 'keelson demo 1 on web' "$(kubectl get --raw /api/v1/namespaces/default/pods/web:8080/proxy/ 2>&1)"
kubectl port-forward web :8080 >"$work/ports" 2>&1 &
helpers+=("$!")
until_true 10 "port-forward" grep -q '^Forwarding from 127' "$work/ports"
expect "port-forward" 'keelson demo 1 on web' "$(curl -sS -m 5 "http://127.0.0.1:$(sed -n 's/^Forwarding from 127.0.0.1:\([0-9]*\) .*/\1/p' "$work/ports")/" 2>&1)"

step "network policies"
policy() { # who may, as a list of peers
    kubectl apply -f - >/dev/null <<<'{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "guard"},
        "spec": {"podSelector": {"matchLabels": {"app": "web"}}, "policyTypes": ["Ingress"], "ingress": [{"from": ['"$1"']}]}}' || fail "a policy"
}
blocked() { ! in_pod timeout 1 wget -qO- "http://$1/" | grep -q .; }
policy '{"podSelector": {"matchLabels": {"may": "yes"}}}'
until_true 10 "nobody gets in" blocked web
kubectl label pod asks may=yes >/dev/null
until_true 10 "who may does" answers web
policy '{"ipBlock": {"cidr": "::/0", "except": ["fd00:10:244:1::/64"]}}'
until_true 10 "a network is left out" blocked web
expect "its own node still asks it" '^True$' "$(kubectl get pod web -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}')"
echo "ipv6: all of it holds"
