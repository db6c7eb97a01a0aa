#!/usr/bin/env bash
# An extender over HTTP, beside the scheduler: it chooses nodes and victims, and binds.
. tests/e2e/lib/lib.sh
step "up, with a scheduler that asks an extender"
export KEELSON_NODE_GRACE_PERIOD=30m # nothing renews the Leases of these Nodes
out=$(keelson up --masters 1 --nodes 0 2>&1) || fail "keelson up: $out"
pki=$CLUSTER_DIR/pki
server=$(kubectl config view --minify -o 'jsonpath={.clusters[0].cluster.server}')
read -r apiserver _ <"$CLUSTER_DIR/pids/master-1.apiserver"
exec_beside "$apiserver" node tests/e2e/lib/extender_server.js 10777 "$server" "$pki/ca.crt" "$pki/admin.crt" "$pki/admin.key" >"$work/asked" 2>&1 &
helpers+=($!)
until_true 10 "the extender" grep -q listening "$work/asked"
cat >"$work/scheduler.yaml" <<END
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
extenders:
- {urlPrefix: "http://127.0.0.1:10777/", nodeCacheCapable: true, httpTimeout: 30s, weight: 100,
   filterVerb: filter, prioritizeVerb: prioritize, preemptVerb: preempt, bindVerb: bind}
END
restart_with scheduler --config "$work/scheduler.yaml"

node() {
    kubectl create -f - <<<"{\"apiVersion\":\"v1\",\"kind\":\"Node\",\"metadata\":{\"name\":\"$1\"},\"status\":{\"allocatable\":{\"cpu\":\"4\",\"memory\":\"4Gi\",\"pods\":\"9\"}}}"
}
pod() { # name, processors, priority class
    kubectl create -f - <<<"{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"$1\"},\"spec\":{\"priorityClassName\":\"$3\",\"tolerations\":[{\"operator\":\"Exists\"}],
        \"containers\":[{\"name\":\"c\",\"image\":\"i:1\",\"resources\":{\"requests\":{\"cpu\":\"$2\"}}}]}}"
}
is_on() { [ "$(kubectl get pod "$1" -o 'jsonpath={.spec.nodeName}')" = "$2" ]; }
until_true 20 "the default account" kubectl get serviceaccount default
for name in node-a node-b node-c; do node "$name" >/dev/null || fail "$name"; done
kubectl create priorityclass low --value 1 >/dev/null && kubectl create priorityclass high --value 100 >/dev/null || fail "classes"

step "it chooses, and binds"
pod first 3 low >/dev/null
until_true 20 "the node that it likes" is_on first node-c
pod second 3 low >/dev/null
until_true 10 "the node that is left" is_on second node-b
expect "the binding" '^bind \{"PodName":"second","PodNamespace":"default","PodUID":"[0-9a-f-]{36}","Node":"node-b"\}$' "$(cat "$work/asked")"
until_output 10 "the event" 'Successfully assigned default/second to node-b' kubectl get events --field-selector involvedObject.name=second

step "it refuses the node that has room"
pod third 3 low >/dev/null
says() { [[ $(kubectl get pod "$1" -o 'jsonpath={.status.conditions[?(@.type=="PodScheduled")].message}') == *"$2"* ]]; }
until_true 10 "its reason" says third "1 too hot"

step "it chooses who goes"
pod important 3 high >/dev/null
until_true 10 "the promise" eval '[ "$(kubectl get pod important -o "jsonpath={.status.nominatedNodeName}")" = node-b ]'
until_true 10 "the victim's end" eval '[ -n "$(kubectl get pod second -o "jsonpath={.metadata.deletionTimestamp}")" ]'
expect "the other one stays" '^first:$' "$(kubectl get pod first -o 'jsonpath={.metadata.name}:{.metadata.deletionTimestamp}')"
expect "both were offered" '^preempt .*"NodeNameToMetaVictims":\{.*"node-(b|c)":\{"Pods":\[\{"UID":"[^"]*"\}\],"NumPDBViolations":0\},"node-(b|c)"' "$(cat "$work/asked")"
kubectl delete pod second --grace-period=0 --force >/dev/null 2>&1
until_true 20 "its place" is_on important node-b
