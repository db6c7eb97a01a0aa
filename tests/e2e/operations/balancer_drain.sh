#!/usr/bin/env bash
# While an upgrade drains a master, the load balancer keeps an HTTP/2 connection that is silent but has a request in flight.
. tests/e2e/lib/lib.sh
out=$(keelson up --masters 1 --nodes 0 2>&1) || fail "keelson up: $out"
pki=$CLUSTER_DIR/pki
master=$(jq -r '.members[0].address' "$CLUSTER_DIR/cluster.json"):6443
server=$(kubectl config view -o 'jsonpath={.clusters[0].cluster.server}')
log=$CLUSTER_DIR/logs/balance.balance.log
state_is() { grep ' state=' "$log" | tail -n 1 | grep "state=$1$"; }

step "a watch follows other requests on its connection"
kubectl create configmap before >/dev/null || fail "create a ConfigMap"
curl -sSN --http2 --cacert "$pki/ca.crt" --cert "$pki/admin.crt" --key "$pki/admin.key" \
    "$server"/{livez,livez,livez,'api/v1/namespaces/default/configmaps?watch=1'} >"$work/watch.log" 2>&1 &
helpers+=("$!")
until_true 10 "the watch is open" grep '"before"' "$work/watch.log"
until_true 10 "the master is ready" state_is ready

step "it outlasts the drain"
for _ in 1 2; do # by the second round, the connection has been silent for several probes
    printf %s "$master" >"$CLUSTER_DIR/pids/resting"
    until_true 10 "the master drains" state_is "not ready"
    rm "$CLUSTER_DIR/pids/resting"
    until_true 10 "the master is ready" state_is ready
done
kubectl create configmap after >/dev/null || fail "create a ConfigMap"
until_true 10 "the watch reports a new object" grep '"after"' "$work/watch.log"
