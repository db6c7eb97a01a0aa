#!/usr/bin/env bash
# Services, pods, names and policies with both IP families, on two nodes. Needs root.
. tests/e2e/lib/saved_ruleset.bash
. tests/e2e/lib/lib.sh
. tests/e2e/lib/frames.bash
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"

step "up"
out=$(keelson up --masters 1 --nodes 2 --dual-stack 2>&1) || fail "keelson up: $out"
until_true 20 "the default account" kubectl get serviceaccount default
expect "a network of each family for the pods of a node" '^\["10.244.1.0/24","fd00:10:244:1::/64"\]$' "$(kubectl get node node-1 -o json | jq -c .spec.podCIDRs)"
node_2=$(kubectl get node node-2 -o json | jq -r '.status.addresses[1].address')
expect "the node's own" '^fd00:172:30:' "$node_2"

kubectl apply -f - >/dev/null <<END || fail "the pods and Services"
{"apiVersion": "v1", "kind": "List", "items": [
  {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "labels": {"app": "web"}}, "spec": {"nodeName": "node-2", "containers": [
    {"name": "web", "image": "keelson/demo:1", "ports": [{"containerPort": 8080, "hostPort": 8088}],
     "readinessProbe": {"httpGet": {"port": 8080, "path": "/"}, "periodSeconds": 1}}]}},
  {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "asks"}, "spec": {"nodeName": "node-1", "terminationGracePeriodSeconds": 0, "containers": [
    {"name": "asks", "image": "keelson/demo:1", "command": ["sleep", "1000"],
     "env": [{"name": "IPS", "valueFrom": {"fieldRef": {"fieldPath": "status.podIPs"}}}, {"name": "IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}]}]}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "both"}, "spec": {"type": "NodePort", "ipFamilyPolicy": "RequireDualStack",
    "selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080, "nodePort": 30080}]}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "six"}, "spec": {"ipFamilies": ["IPv6"], "sessionAffinity": "ClientIP",
    "selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "pods"}, "spec": {"clusterIP": "None", "ipFamilyPolicy": "PreferDualStack",
    "selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]}},
  {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "nobody"}, "spec": {"ipFamilies": ["IPv6"], "selector": {"app": "none"}, "ports": [{"port": 80}]}}]}
END
kubectl wait --for=condition=Ready pod/web pod/asks --timeout=30s >/dev/null || fail "the pods: $(kubectl get pods -o wide)"
in_pod() { kubectl exec asks -- "$@" 2>&1; }
get() { in_pod timeout 5 wget -qO- "http://$1/"; } # address of IPv6 in brackets, or name
answers() { get "$1" | grep -q 'keelson demo 1 on web'; }
address() { kubectl get service "$1" -o "jsonpath={.spec.clusterIPs[$2]}"; }

step "pods know both of their addresses"
read -r four six < <(kubectl get pod asks -o 'jsonpath={.status.podIPs[*].ip}')
expect "one of each" '^10\.244\.1\.[0-9]+ fd00:10:244:1::[0-9a-f]+$' "$four $six"
expect "by the downward API" "^$four,$six $four\$" "$(in_pod sh -c 'echo $IPS $IP')"
expect "in /etc/hosts" "^$four asks $six asks \$" "$(in_pod awk '$2 == "asks" { printf "%s %s ", $1, $2 }' /etc/hosts)"

step "a pod of the other node reaches Services by both addresses, and by name"
until_true 10 "IPv4" answers "$(address both 0)"
until_true 10 "IPv6" answers "[$(address both 1)]"
until_true 10 "a Service of IPv6 alone" answers six
expect "a Service without endpoints refuses at once" 'Connection refused' "$(get nobody)"
expect "slices of one family each" '^IPv4 IPv6 $' "$(kubectl get endpointslices -l kubernetes.io/service-name=both -o json | jq -r '.items[].addressType' | sort | tr '\n' ' ')"

step "names have A, AAAA and their way back"
look() { in_pod nslookup "$@" | sed -n 's/^Address: //p' | sort | tr '\n' ' '; }
expect "of a Service" "^$(address both 0) $(address both 1) \$" "$(look both.default.svc.cluster.local)"
expect "of its pods" "^$(kubectl get pod web -o 'jsonpath={.status.podIPs[0].ip} {.status.podIPs[1].ip}') \$" "$(look pods.default.svc.cluster.local)"
expect "back" 'name = both.default.svc.cluster.local' "$(in_pod nslookup "$(address both 1)")"

step "node ports"
for host in "$node_2" "$(kubectl get node node-1 -o json | jq -r '.status.addresses[1].address')"; do
    until_output 10 "at $host" 'keelson demo' curl -gsS -m 5 "http://[$host]:30080/"
done

step "the saved ruleset of a node with a host port and a firewall loads"
read -r netproxy _ <"$CLUSTER_DIR/pids/node-2.netproxy"
close_forwarding "$netproxy"
expect_saved_ruleset_to_load "$netproxy"
for host in "[$node_2]" "$(kubectl get pod web -o 'jsonpath={.status.hostIP}')"; do
    expect "the host port at $host" 'keelson demo 1 on web' "$(curl -gsS -m 20 "http://$host:8088/" 2>&1)"
done

step "a policy counts for IPv6, too"
policy() { # who may, as a list of peers
    kubectl apply -f - >/dev/null <<<'{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "guard"},
        "spec": {"podSelector": {"matchLabels": {"app": "web"}}, "policyTypes": ["Ingress"], "ingress": [{"from": ['"$1"']}]}}' || fail "a policy"
}
blocked() { ! in_pod timeout 1 wget -qO- "http://$1/" | grep -q .; }
policy '{"podSelector": {"matchLabels": {"may": "yes"}}}'
until_true 10 "nobody gets in by IPv6" blocked "[$(address both 1)]"
until_true 10 "nor by IPv4" blocked "$(address both 0)"
kubectl label pod asks may=yes >/dev/null
until_true 10 "who may does" answers "[$(address both 1)]"
policy '{"ipBlock": {"cidr": "fd00:10:244::/48"}}'
until_true 10 "a network of IPv6 lets nobody in by IPv4" blocked "$(address both 0)"
until_true 10 "but by IPv6" answers "[$(address both 1)]"
policy '{"ipBlock": {"cidr": "::/0", "except": ["fd00:10:244:1::/64"]}}'
until_true 10 "except" blocked "[$(address both 1)]"

step "on one node, neighbor discovery works beside a policy, and no other frame passes it"
kubectl run near --image=keelson/demo:1 --overrides '{"spec": {"nodeName": "node-2", "terminationGracePeriodSeconds": 0}}' >/dev/null &&
    kubectl wait --for=condition=Ready pod/near --timeout=30s >/dev/null || fail "a pod beside web"
web_6=$(kubectl get pod web -o 'jsonpath={.status.podIPs[1].ip}')
expect "an allowed neighbor" 'keelson demo 1 on web' "$(kubectl exec near -- curl -sgm 20 "[$web_6]:8080")"
enter_pod default/web && enter_pod default/near
send_frames default/near default/web "$web_6" multicast link-local all-nodes own-ipv6 other-source other-target vlan router \
    other-neighbor neighbor plain
expect_frames "web gets only its neighbor's own address" default/web near-neighbor near-plain
expect_loadable_ports_table "$(cut -d' ' -f1 "$CLUSTER_DIR/pids/node-2.netproxy")"
kubectl delete pod near >/dev/null && kubectl delete networkpolicy guard >/dev/null || fail "delete"

step "the second address comes and goes with the policy"
second=$(address both 1)
expect "it is not given up by mistake" "must be 'SingleStack' to release the secondary IP family" "$(kubectl patch service both --type=merge -p '{"spec":{"ipFamilies":["IPv4"]}}' 2>&1)"
kubectl patch service both --type=merge -p '{"spec":{"ipFamilyPolicy":"SingleStack"}}' >/dev/null || fail "SingleStack"
expect "IPv4 alone" '^\["IPv4"\] 1$' "$(kubectl get service both -o json | jq -rc '"\(.spec.ipFamilies) \(.spec.clusterIPs | length)"')"
gone() { blocked "[$second]" && [ "$(kubectl get endpointslices -l kubernetes.io/service-name=both -o name | wc -l)" = 1 ]; }
until_true 10 "its rules and its slice went" gone
until_true 10 "IPv4 goes on" answers both

step "what cannot be"
refused() { # what, spec, wanted
    expect "$1" "$3" "$(kubectl create -f - 2>&1 <<<'{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "bad"}, "spec": {'"$2"', "ports": [{"port": 80}]}}')"
}
refused "one family twice" '"ipFamilies": ["IPv6", "IPv6"]' 'spec.ipFamilies\[1\]: Duplicate value: "IPv6"'
refused "two families on a single stack" '"ipFamilies": ["IPv6", "IPv4"], "ipFamilyPolicy": "SingleStack"' "must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families are specified"
refused "an address of the other family" '"ipFamilies": ["IPv4"], "clusterIP": "fd00:10:96::99"' 'expected an IPv4 value as indicated by `ipFamilies\[0\]`'
refused "one that is taken" "\"clusterIP\": \"$(address six 0)\"" 'provided IP is already allocated'
echo "dual_stack: all of it holds"
