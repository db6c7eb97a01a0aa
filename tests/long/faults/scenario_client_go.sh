#!/usr/bin/env bash
# The real kube-controller-manager as the program of a scenario: client-go with protobuf, HTTP/2 and streaming lists.
#   tests/long/faults/scenario_client_go.sh [VERSION]
kubernetes=$(tests/support/kube_apiserver.sh "$@") || { echo "$kubernetes" && exit 1; }
. tests/e2e/lib/lib.sh
. tests/e2e/lib/scenario.bash

operator_reset
manager() { # true or false for streaming lists, faults
    cat >"$operator/manager.yaml" <<END
setup: {run: 'kill -STOP "\$(cut -d " " -f 1 "\$KEELSON_DIR"/pids/*controllers)"'}
program: >-
  exec $kubernetes/kube-controller-manager --kubeconfig \$KUBECONFIG --secure-port 0 --leader-elect=false -v 4
  --controllers replicaset-controller --feature-gates WatchListClient=$1
objects: [replicasets, pods]
ignore: [pods.status]
workload:
  - apply: {apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: web}, spec: {replicas: 2,
      selector: {matchLabels: {a: b}},
      template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}}}
  - {patch: replicasets/web, with: {spec: {replicas: 3}}}
  - {patch: replicasets/web, with: {spec: {replicas: 1}}}
eventually: pods.size() == 1
settle: 3s
timeout: 60s
faults: $2
END
    chaos_exits 0 run --scenario "$operator/manager.yaml"
    log=$(grep reflector.go "$report"/run-*/program-1.log)
}

step "with streaming lists"
manager true '[{fault: lost-response, write: 1}, {fault: missed-state, step: 2}, {fault: stale, step: 3, write: 1}]'
expect "client-go has decoded the end of its watch" "too old resource version" "$log"
expect "it has used streaming lists" "end of initial events stream" "$log"

step "with ordinary lists"
manager false '[{fault: crash, write: 1}, {fault: stale-restart, step: 2, write: 1, resource: replicasets}]'
echo "ok"
