#!/usr/bin/env bash
# Webhooks that hang, are slow or are down stop neither the controllers nor any Lease. Needs root.
#   tests/long/faults/slow_webhooks.sh [pods] [scheduler] [node]
. tests/e2e/lib/lib.sh
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default

host=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1).254
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=hook \
    -addext "subjectAltName=IP:$host" -keyout "$work/hook.key" -out "$work/hook.crt" 2>/dev/null || fail "certificate"
cat >"$work/hook.py" <<'PYTHON'
import json, socketserver, time
from https_server import Handler, serve

class Hook(Handler):
    """Allows a request after as many seconds as its path says."""
    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        time.sleep(int(self.path[1:].partition("?")[0]))
        review["response"] = {"uid": review.pop("request")["uid"], "allowed": True}
        self.answer_json(200, review)

socketserver.TCPServer.request_queue_size = 128
serve(Hook)
PYTHON
serve_https hook 0

webhook() { # its name and namespace, port and path, failure policy, operations, resources
    kubectl create namespace "$1" >/dev/null || fail "namespace $1"
    until_true 20 "the ServiceAccount of $1" kubectl -n "$1" get serviceaccount default
    kubectl create -f - >/dev/null <<YAML || fail "webhook $1"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: $1}
webhooks:
- name: $1.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: $3
  timeoutSeconds: 30
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: $1}}
  clientConfig: {url: "https://$host:$2", caBundle: $(base64 -w0 "$work/hook.crt")}
  rules: [{apiGroups: ["*"], apiVersions: [v1], operations: [$4], resources: [$5]}]
YAML
}

deploy() { # namespace, name, replicas, node selector
    kubectl -n "$1" create deployment "$2" --image=keelson/demo:1 --replicas="$3" --dry-run=client -o json |
        jq ".spec.template.spec.nodeSelector = $4" | kubectl create -f - >/dev/null || fail "Deployment $2"
}

check_pods() {
    step "a webhook with the policy Ignore hangs for its 30 seconds"
    webhook hanging "$port/3600" Ignore CREATE pods
    deploy hanging web 1 null
    deploy default beside-hanging 1 null

    until_true 20 "a pod of another namespace runs" running app=beside-hanging 1
    until_output 45 "the pod is created" '^pod/web-' kubectl -n hanging get pods -o name
}

# A late renewal can resume the same term, so the Lease itself may not show a loss.
has_lost_lease() { grep 'no longer leading\|pausing until the Lease' "$CLUSTER_DIR/logs/master-1.scheduler.log"; }
all_reported() { [ "$(kubectl get --raw /api/v1/namespaces/slow/pods | grep -o '"Unschedulable"' | wc -l)" = 150 ]; }
reported_or_lost() { has_lost_lease || all_reported; }

check_scheduler() {
    step "a webhook takes two seconds for each status and Event of 150 unschedulable pods"
    webhook slow "$port/2" Ignore 'CREATE, UPDATE' 'pods/status, events'
    jq -n '{kind: "List", apiVersion: "v1", items: [range(150) | {kind: "Pod", apiVersion: "v1",
        metadata: {name: "p\(.)"}, spec: {nodeSelector: {no: "node"}, containers: [{name: "c", image: "i"}]}}]}' |
        kubectl -n slow create -f - >/dev/null || fail "the pods"

    until_true 60 "all pods have their condition" reported_or_lost
    ! has_lost_lease || fail "the scheduler has lost its Lease"
}

renewal() { kubectl -n kube-node-lease get lease node-1 -o 'jsonpath={.spec.renewTime}'; }
renewed_since() { [[ $(renewal) > $1 ]]; }

check_node() {
    step "the node agent restarts while a webhook for its Node and its status is down"
    webhook down 1 Fail UPDATE 'nodes, nodes/status'
    expect "a change of the Node" down.example.com "$(kubectl label node node-1 a=b 2>&1)"
    kill_agent

    until_true 15 "it renews its Lease" renewed_since "$(renewal)"
    until_true 15 "it renews it again" renewed_since "$(renewal)"
}

[ $# -gt 0 ] || set -- pods scheduler node
for check in "$@"; do
    "check_$check"
done
