#!/usr/bin/env bash
# Masters whose programs are static pods of their own node agents (`make up STATIC=1`): the API shows them, what dies is started again, a
# killed master comes back, and the cluster starts again with its data. Needs root.
# release build: it puts the programs into images
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null && tools/images_master.sh build/release/bin build/images >/dev/null || fail "images"

step "three masters and a node"
out=$(keelson up --static-masters --masters 3 --nodes 1 2>&1) || fail "keelson up: $out"
export KUBECONFIG=$CLUSTER_DIR/admin.kubeconfig
all_run() { [ "$(kubectl -n kube-system get pods --no-headers 2>/dev/null | grep -c '1/1 *Running')" = 12 ]; }
until_true 30 "the API shows all twelve parts" all_run
[ "$(kubectl get nodes -l node-role.kubernetes.io/control-plane --no-headers | grep -cw Ready)" = 3 ] || fail "nodes: $(kubectl get nodes --show-labels)"
kubectl create deployment web --image=keelson/demo:1 --replicas=2 >/dev/null && kubectl rollout status deployment/web --timeout=60s >/dev/null || fail "a Deployment"
[ "$(kubectl get pods -l app=web -o 'jsonpath={.items[*].spec.nodeName}')" = "node-1 node-1" ] || fail "pods run on masters"
# The pod has no readiness probe, so it is ready before its program has written a line.
until_output 30 "logs of an apiserver" 'bootstrap complete' kubectl -n kube-system logs apiserver-master-2

step "an apiserver that dies is started again"
read -r agent _ <"$CLUSTER_DIR/pids/master-1.nodeagent"
pid=$(nsenter -t "$agent" -n ss -Hltnp 'sport = :6443' | grep -oE 'pid=[0-9]+' | cut -d= -f2)
kill -9 "$pid" || fail "kill the apiserver of master-1"
started_again() { [[ "$(kubectl -n kube-system get pod "$1" -o 'jsonpath={.status.containerStatuses[0].restartCount} {.status.containerStatuses[0].ready}')" == [1-9]*" true" ]]; }
until_true 40 "it serves again" started_again apiserver-master-1

step "a master is killed, and comes back"
keelson kill master-2 >/dev/null || fail "kill"
kubectl scale deployment/web --replicas=3 >/dev/null && kubectl rollout status deployment/web --timeout=60s >/dev/null || fail "two masters of three"
keelson start master-2 >/dev/null || fail "start"
until_true 40 "its parts run anew" started_again scheduler-master-2

step "everybody is killed, and it starts again with its data"
for member in master-1 master-2 master-3 node-1 balance; do keelson kill "$member" >/dev/null || fail "kill $member"; done
out=$(keelson up 2>&1) || fail "keelson up: $out"
back() { [ "$(kubectl get deployment web -o 'jsonpath={.status.readyReplicas}')" = 3 ]; }
until_true 40 "the Deployment is there" back
until_true 40 "all run" all_run
