#!/usr/bin/env bash
# Without privileges, keelson up gives simulated nodes: as an ordinary user, as root with Docker's defaults, and in a
# user namespace. A Deployment lives its whole life on them.
. tests/e2e/lib/lib.sh

chmod 711 "$work" && mkdir -m 777 "$CLUSTER_DIR"
as() { tests/restricted "$1" "$bin/keelson" "${@:2}" --dir "$CLUSTER_DIR" 2>&1; }
sentence='^the nodes are simulated and no container runs \(cannot .*\); for real nodes, .* privileged container$'
placed() { kubectl get pods -o 'jsonpath={range .items[*]}{.spec.nodeName}={.spec.containers[0].image} {end}'; }

step "an ordinary user"
expect "--ingress" "ingress needs privileges" "$(as user up --ingress)"
out=$(as user up --masters 1 --nodes 2 --keep=false) || fail "keelson up: $out"
expect "keelson up" "$sentence" "$out"
expect "a second keelson up" "^the nodes are simulated .* create a new cluster" "$(as user up)"
expect "the label" "^node/node-1 node/node-2$" "$(kubectl get nodes -l keelson.io/simulated -o name | xargs)"
out=$(as user status) || fail "keelson status: $out"
expect "keelson status" "1 master, 2 simulated nodes" "$out"
refuse "keelson doctor" "forwarding|is missing" "$(as user doctor)"
expect "keelson logs" "hollow nodes have started" "$(as user logs node-1.simulator)"
expect "keelson image" "nodes are simulated" "$(as user image list)"

step "a Deployment rolls out, scales, updates and is drained"
kubectl create deployment web --image web:1 >/dev/null || fail "create"
until_true 60 "one pod" running app=web 1
expect "logs" "is simulated and runs no containers" "$(kubectl logs deployment/web 2>&1)"
expect "exec" "is simulated and runs no containers" "$(kubectl exec deployment/web -- true 2>&1)"
{ kubectl scale deployment web --replicas 3 && kubectl set image deployment/web web=web:2; } >/dev/null ||
    fail "scale and update"
# A drain misses a pod whose node the scheduler has chosen, but whose binding has not arrived.
until_output 60 "three updated pods are bound" '^(node-[12]=web:2 ){3}$' placed
kubectl drain node-2 --timeout 120s >/dev/null || fail "drain"
until_output 60 "all on node-1" '^(node-1=web:2 ){3}$' placed
until_true 60 "three pods" running app=web 3

step "a node that was killed makes its pods ready again"
pod=$(kubectl get pods -o name | head -n 1)
expect "kill" "node-1 is killed" "$(as user kill node-1)"
# The node controller does this after 50 seconds.
kubectl patch "$pod" --subresource status -p '{"status": {"conditions": [{"type": "Ready", "status": "False"}]}}' \
    >/dev/null || fail "patch"
expect "start" "node-1 is started" "$(as user start node-1)"
kubectl wait "$pod" --for condition=Ready --timeout 120s >/dev/null || fail "$pod is not ready"
kubectl delete deployment web >/dev/null || fail "delete"
until_true 60 "no pod" is_gone pods
refuse "the API server's log" "status=422" "$(<"$CLUSTER_DIR/logs/master-1.apiserver.log")"
expect "down" "nothing is left" "$(as user down)"

step "root with Docker's defaults"
out=$(as docker up --masters 1 --nodes 1 --keep=false) || fail "keelson up: $out"
expect "keelson up" "$sentence" "$out"

step "another program takes a port of the stopped cluster"
listen='import socket, subprocess, sys
with socket.create_server(("127.0.0.1", int(sys.argv[1]))): subprocess.run(sys.argv[2:])'
if can_check "a port that no other test takes" namespaces; then
    port=$(jq '.members[0].portBase' "$CLUSTER_DIR/cluster.json")
    for member in node-1 master-1 balance; do as docker kill "$member" >/dev/null || fail "kill $member"; done
    expect "keelson up" "127.0.0.1:$port of master-1 is in use" \
        "$(python3 -c "$listen" "$port" "$bin/keelson" up --dir "$CLUSTER_DIR" 2>&1)"
fi

step "a new cluster leaves the ports of the stopped one"
for member in node-1 master-1 balance; do as docker kill "$member" >/dev/null; done
ports() { jq '.members[0].portBase' "$CLUSTER_DIR/cluster.json"; }
for other in "$work"/other-{1,2,3,4}; do # one directory in 32 gets the same ports
    mkdir -m 777 "$other"
    out=$(CLUSTER_DIR=$other as docker up --masters 1 --nodes 0 --keep=false) || fail "keelson up: $out"
    taken=$(CLUSTER_DIR=$other ports)
    expect "down" "nothing is left" "$(CLUSTER_DIR=$other as docker down)"
    [ "$taken" = "$(ports)" ] || break
done
[ "$taken" != "$(ports)" ] || fail "each new cluster takes the port $taken"

step "a stopped cluster names the flags that it cannot follow"
for member in node-1 master-1 balance; do as docker kill "$member" >/dev/null; done
out=$(as docker up --masters 1 --nodes 2 --keep=false --apiserver-arguments "--event-ttl 10m") ||
    fail "keelson up: $out"
expect "keelson up" "warning: .* ignored: --nodes --apiserver-arguments\. " "$out"
expect "down" "nothing is left" "$(as docker down)"

step "root of a user namespace, whose loopback interface is down"
if unshare -Urnm true 2>/dev/null; then
    out=$(unshare -Urnm "$bin/keelson" up --masters 1 --nodes 1 --dir "$CLUSTER_DIR" 2>&1) || fail "keelson up: $out"
    expect "keelson up" "$sentence" "$out"
else
    echo "  left out: this machine permits no user namespaces"
fi
