#!/usr/bin/env bash
# Pods that a node runs by itself: from its folder of manifests, sent to its agent, and from a URL; what the API shows of them, and that
# they go on without it. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
manifest() { # name, what it says
    cat <<YAML
apiVersion: v1
kind: Pod
metadata:
  name: $1
  labels: {app: $1}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - {name: main, image: "keelson/demo:1", command: [sh, -c, "echo $2; exec sleep 1000"]}
YAML
}
shown() { kubectl get pod "$1-node-1" -o 'jsonpath={.status.phase} {.metadata.uid} {.metadata.annotations.kubernetes\.io/config\.mirror}'; }
runs() { [[ "$(shown "$1")" == "Running "* ]]; }
says() { [ "$(kubectl logs "$1-node-1" 2>/dev/null)" = "$2" ]; }
gone() { ! kubectl get pod "$1-node-1" 2>/dev/null; }
node=$CLUSTER_DIR/data/node-1

step "up, with a manifest in the node's folder"
mkdir -p "$node/manifests" && manifest first hello >"$node/manifests/first.yaml"
manifest broken "" | head -n 4 >"$node/manifests/broken.yaml"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
until_true 20 "it runs, and the API shows it" runs first
until_true 5 "kubectl logs reads it" says first hello
[ "$(kubectl get pod first-node-1 -o 'jsonpath={.metadata.ownerReferences[0].kind} {.spec.nodeName} {.metadata.annotations.kubernetes\.io/config\.source}')" = "Node node-1 file" ] ||
    fail "the mirror: $(kubectl get pod first-node-1 -o yaml)"
expect "the broken one is told" "ignoring an invalid static pod manifest.*broken.yaml" "$(cat "$CLUSTER_DIR"/logs/node-1.nodeagent.log)"

step "a mirror that the control plane has marked unready becomes Ready again"
unready='{"status": {"conditions": [{"type": "Ready", "status": "False"}]}}'
kubectl patch pod first-node-1 --subresource status -p "$unready" >/dev/null || fail "patch"
until_output 20 "it is Ready" True kubectl get pod first-node-1 -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}'

step "deleting the mirror ends nothing"
read -r _ uid runs <<<"$(shown first)"
started=$(kubectl get pod first-node-1 -o 'jsonpath={.status.containerStatuses[0].containerID}')
kubectl delete pod first-node-1 --wait=false >/dev/null || fail "delete"
back() { [[ "$(shown first)" == "Running "* ]] && [[ "$(shown first)" != *" $uid "* ]]; }
until_true 15 "another one comes" back
[ "$(shown first | cut -d" " -f3)" = "$runs" ] || fail "another pod runs"
[ "$(kubectl get pod first-node-1 -o 'jsonpath={.status.containerStatuses[0].containerID}')" = "$started" ] || fail "its container was started anew"

step "an ordinary pod that gets a mirror's annotation ends with its object"
# Older apiservers allow that update. This one refuses it, so the store is edited.
kubectl run posing --image=keelson/demo:1 --labels=app=posing --overrides='{"spec": {"terminationGracePeriodSeconds": 1}}' >/dev/null || fail "run"
until_true 20 "it runs" running app=posing 1
posing=$(kubectl get pod posing -o json | jq -c '.metadata.annotations["kubernetes.io/config.mirror"] = "x" | del(.metadata.resourceVersion)')
(. "$CLUSTER_DIR/rsctl.env" && rsctl put /registry/pods/default/posing "$posing" >/dev/null) || fail "rsctl put"
kubectl delete pod posing --force --ignore-not-found >/dev/null 2>&1 || fail "delete"
until_true 30 "the node has removed it" test ! -e "$node/run/$(jq -r .metadata.uid <<<"$posing")"

step "one is sent to the agent, and taken back"
address=$(jq -r '.members[] | select(.name == "node-1") | .address' "$CLUSTER_DIR/cluster.json")
agent() { curl -sS --cacert "$CLUSTER_DIR/pki/ca.crt" --cert "$CLUSTER_DIR/pki/admin.crt" --key "$CLUSTER_DIR/pki/admin.key" "$@"; }
out=$(manifest sent "from afar" | agent --data-binary @- "https://$address:10250/pods") && [ "$out" = ok ] || fail "POST: $out"
until_true 15 "it runs" runs sent
expect "the API's Service" '^10\.96\.0\.1$' "$(kubectl exec sent-node-1 -- sh -c 'echo $KUBERNETES_SERVICE_HOST')"
expect "no manifest" "the object is not a v1 Pod" "$(agent --data-binary '{"kind": "Service"}' "https://$address:10250/pods")"
expect "without a certificate" Unauthorized "$(curl -sS --cacert "$CLUSTER_DIR/pki/ca.crt" --data-binary x "https://$address:10250/pods")"
for name in node-1 https:node-1:10250; do
    expect "POST through the API server" Forbidden "$(manifest hidden x | kubectl create --raw "/api/v1/nodes/$name/proxy/pods" -f - 2>&1)"
    expect "DELETE through the API server" Forbidden "$(kubectl delete --raw "/api/v1/nodes/$name/proxy/pods/default/sent" 2>&1)"
done
out=$(agent -X DELETE "https://$address:10250/pods/default/sent") && [ "$out" = ok ] || fail "DELETE: $out"
until_true 15 "it is gone" gone sent

step "without the API: another manifest in its place, after the agent was killed"
keelson kill master-1 >/dev/null || fail "kill"
manifest first "hello again" >"$node/manifests/first.yaml"
read -r pid _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
kill -9 "$pid"
keelson start node-1 >/dev/null || fail "start"
logged() { cat "$node"/logs/pods/default_first-node-1_*/main/0.log 2>/dev/null | grep "hello again"; }
until_true 30 "the new one runs" logged
one_left() { [ "$(find "$node/run" -mindepth 1 -maxdepth 1 | grep -c .)" = 1 ]; }
until_true 20 "the old one is taken down" one_left
keelson start master-1 >/dev/null || fail "start"
until_true 60 "the API shows it" says first "hello again"

step "a manifest that is gone"
rm "$node/manifests/first.yaml"
until_true 40 "its pod is gone" gone first
