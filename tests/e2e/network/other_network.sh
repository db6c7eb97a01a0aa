#!/usr/bin/env bash
# Pods in a network that the node's owner has chosen: as flannel and its like do it, a DaemonSet writes its configuration onto the node. Here
# it names CNI's ptp, with a subnet of its own. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
export KEELSON_CNI_CONF_DIR=$work/net.d
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
network=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1)
phase_is() { [ "$(kubectl get pod "$1" -o 'jsonpath={.status.phase}')" = "$2" ]; }

step "nobody has configured it: pods wait, and say for what"
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "labels": {"app": "web"}}, "spec": {"terminationGracePeriodSeconds": 0,
 "nodeName": "node-1", "containers": [{"name": "web", "image": "keelson/demo:1", "ports": [{"containerPort": 8080, "hostPort": 8085}]}]}}
JSON
waits() { kubectl get events | grep "NetworkNotReady.*pod/web.*cni plugin not initialized"; }
until_true 10 "it waits" waits

step "a DaemonSet brings the configuration"
kubectl create -f - >/dev/null <<YAML || fail "create"
apiVersion: v1
kind: ConfigMap
metadata: {name: mine}
data:
  net.conflist: |
    {"cniVersion": "0.4.0", "name": "mine", "plugins": [
      {"type": "ptp", "ipam": {"type": "host-local", "dataDir": "$work/addresses", "ranges": [[{"subnet": "10.99.7.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}},
      {"type": "portmap", "capabilities": {"portMappings": true}}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: mine}
spec:
  selector: {matchLabels: {app: mine}}
  template:
    metadata: {labels: {app: mine}}
    spec:
      hostNetwork: true
      terminationGracePeriodSeconds: 0
      tolerations: [{operator: Exists}]
      volumes: [{name: conf, configMap: {name: mine}}, {name: node, hostPath: {path: "$KEELSON_CNI_CONF_DIR", type: DirectoryOrCreate}}]
      initContainers:
      - {name: install, image: "keelson/demo:1", command: [cp, /conf/net.conflist, /node/10-mine.conflist],
         volumeMounts: [{name: conf, mountPath: /conf}, {name: node, mountPath: /node}]}
      containers: [{name: stay, image: "keelson/demo:1", command: [sleep, "100000"]}]
YAML
until_true 40 "the pod runs" phase_is web Running
expect "its address" "^10\.99\.7\." "$(kubectl get pod web -o 'jsonpath={.status.podIP}')"
on_host_port() { curl -sf -m 1 "$network.101:8085" | grep "keelson demo 1 on web"; }
until_true 5 "its host port" on_host_port
ip netns exec "$(tag)-node-1" nft flush ruleset || fail "flush"
until_true 2 "it is back after nft flush ruleset" curl -sf -m 0.2 "$network.101:8085"
kubectl expose pod web --port 80 --target-port 8080 >/dev/null || fail "expose"
service=$(kubectl get service web -o 'jsonpath={.spec.clusterIP}')
kubectl run client --image=keelson/demo:1 --restart=Never --command -- sh -c "until curl -sf -m 1 $service; do sleep 0.1; done" >/dev/null || fail "run"
until_true 20 "another pod reaches it by its Service" phase_is client Succeeded

step "a NetworkPolicy counts there, too"
reaches() { kubectl delete pod client --ignore-not-found >/dev/null && kubectl run client --image=keelson/demo:1 --restart=Never --command -- curl -sf -m 1 "$service" >/dev/null; }
kubectl create -f - >/dev/null <<'JSON' || fail "create"
{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "shut"}, "spec": {"podSelector": {"matchLabels": {"app": "web"}}, "ingress": []}}
JSON
has_asked() { phase_is client Failed || phase_is client Succeeded; }
shut() { reaches && until_true 10 "it has asked" has_asked >/dev/null && phase_is client Failed; }
until_true 20 "nobody gets in" shut

step "its configuration goes, the agent is killed: pods are taken away by what they were told"
rm "$KEELSON_CNI_CONF_DIR"/*
kill_agent
kubectl delete pod web client >/dev/null || fail "delete"
held() { find "$work/addresses" -name '10.99.*' | grep .; }
free() { ! held && ! curl -s -m 1 "$network.101:8085"; }
until_true 20 "address and host port are free" free
