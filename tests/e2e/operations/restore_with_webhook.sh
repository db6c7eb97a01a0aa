#!/usr/bin/env bash
# The only host of a cluster is lost with the pod of a webhook that sees all writes outside its own namespace. A restore
# on another host succeeds, and the pod returns. Other writes and a node's join are refused meanwhile. Needs root.
. tests/e2e/lib/lib.sh
hosts=3
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash
down='failed calling webhook "guard.example.com"'

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=hook \
    -addext "subjectAltName=DNS:hook.guard.svc" -keyout "$work/hook.key" -out "$work/hook.crt" 2>/dev/null ||
    fail "the certificate"
cp tests/support/https_server.py "$work" || fail "copy"
cat >"$work/hook.py" <<'PYTHON'
import json
from https_server import Handler, serve

class Hook(Handler):
    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["request"]
        response = {"uid": request["uid"], "allowed": request.get("name") != "denied"}
        self.answer_json(200, {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response})

serve(Hook)
PYTHON

try() { kubectl "$@" --dry-run=server 2>&1 || true; }
new_node() { try create -f - "${@:2}" <<<"---"$'\n'"{apiVersion: v1, kind: Node, metadata: {name: '$1'}}"; }
request_certificate() { # flags
    openssl req -new -key "$work/hook.key" -subj /O=system:nodes/CN=system:node:h2 |
        jq -Rs '{apiVersion: "certificates.k8s.io/v1", kind: "CertificateSigningRequest",
            metadata: {generateName: "keelson-node-"}, spec: {usages: ["digital signature", "client auth"],
            request: @base64, signerName: "kubernetes.io/kube-apiserver-client-kubelet"}}' | try create -f - "$@"
}
put_status() { # jq filter, flags; of h2
    kubectl get node h2 -o json | jq "del(.metadata.resourceVersion) | $1" >"$work/node" || fail "get the Node"
    kubectl replace --raw '/api/v1/nodes/h2/status?dryRun=All' -f "$work/node" "${@:2}" 2>&1
}

step "a cluster whose webhook runs in its own pod"
succeeds 1 init --host h1 --pods
take_lines "$out"
use 1
kubectl create namespace guard >/dev/null || fail "the namespace"
kubectl create clusterrolebinding ann --clusterrole cluster-admin --user ann >/dev/null || fail "the user"
kubectl create -f - >/dev/null <<END || fail "the webhook"
apiVersion: apps/v1
kind: Deployment
metadata: {name: hook, namespace: guard}
spec:
  selector: {matchLabels: {app: hook}}
  template:
    metadata: {labels: {app: hook}}
    spec:
      tolerations: [{key: node.kubernetes.io/unreachable, effect: NoExecute, operator: Exists, tolerationSeconds: 0}]
      containers:
      - name: hook
        image: keelson/demo:1
        command: [chroot, /host, /usr/bin/python3, -B, /test/hook.py, 0.0.0.0, "8443", /test/port]
        volumeMounts:
        - {name: usr, mountPath: /host/usr, readOnly: true}
        - {name: lib, mountPath: /host/lib, readOnly: true}
        - {name: lib64, mountPath: /host/lib64, readOnly: true}
        - {name: work, mountPath: /host/test}
      volumes:
      - {name: usr, hostPath: {path: /usr}}
      - {name: lib, hostPath: {path: /usr/lib}}
      - {name: lib64, hostPath: {path: $([ -d /usr/lib64 ] && echo /usr/lib64 || echo /usr/lib)}}
      - {name: work, hostPath: {path: $work}}
---
apiVersion: v1
kind: Service
metadata: {name: hook, namespace: guard}
spec: {selector: {app: hook}, ports: [{port: 443, targetPort: 8443}]}
END
until_true 90 "its pod listens" test -s "$work/port"
kubectl create -f - >/dev/null <<END || fail "its configuration"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: guard}
webhooks:
- name: guard.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  timeoutSeconds: ${TIMEOUT:-2}
  clientConfig: {caBundle: $(base64 -w0 "$work/hook.crt"), service: {namespace: guard, name: hook}}
  namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [guard]}]}
  rules: [{apiGroups: ["*"], apiVersions: ["*"], operations: ["*"], resources: ["*/*"]}]
END
until_output 60 "a webhook that runs decides on a master's Node" "denied the request" new_node denied
succeeds 1 snapshot save "$work/saved"
cp "$work/1/backup.key" "$work/key" || fail "copy the key"
succeeds 1 down --break-quorum

step "a restore on another host"
mv "$work/hook.py" "$work/hook.held" && echo 'import os, time
for _ in range(6000):
    if os.path.exists("/test/go"): break
    time.sleep(0.1)
exec(open("/test/hook.held").read())' >"$work/hook.py" || fail "hold the webhook"
succeeds 2 snapshot restore "$work/saved" --key "$work/key" --host h2 --take-over
use 2
expect "the Endpoints" "^$network.2$" "$(kubectl get endpoints kubernetes -o 'jsonpath={.subsets[*].addresses[*].ip}')"
until_output 120 "the webhook's pod moves" "Running .* h2 " kubectl get pods -n guard -o wide

step "other writes are refused while it does not respond"
as_node=(--as system:node:h2 --as-group system:nodes)
expect "a ConfigMap" "$down" "$(try create configmap c)"
expect "an administrator's label" "$down" "$(try label node h2 a=b)"
expect "the deletion of a Node" "$down" "$(try delete node h1)"
expect "a user's Node" "$down" "$(new_node new --as ann)"
expect "a user's status" "$down" "$(put_status . --as ann)"
expect "a user's Endpoints" "$down" "$(try annotate endpoints kubernetes a=b --as ann)"
expect "a user's reserved name" "$down" "$(try -n kube-system annotate configmap keelson-reserved-names a=b --as ann)"
expect "a node's registration" "$down" "$(new_node new --as system:node:new --as-group system:nodes)"
expect "a node's CSR" "$down" "$(request_certificate "${as_node[@]}")"
expect "a node's label" "$down" "$(put_status '.metadata.labels.a = "b"' "${as_node[@]}")"
expect "its annotation" "$down" "$(put_status '.metadata.annotations.a = "b"' "${as_node[@]}")"
expect "its finalizer" "$down" "$(put_status '.metadata.finalizers = ["example.com/a"]' "${as_node[@]}")"
expect "its status alone passes" '"kind":"Node"' "$(put_status . "${as_node[@]}")"
is_gone -n kube-node-lease lease h2 || fail "its Lease has passed, although its status stands in for it"
join=("${node[@]/$network.1:/$network.2:}" --host n1)
is_refused "$down" 3 "${join[@]}"

step "the webhook returns, and the supervisor completes the restore"
touch "$work/go"
until_output 60 "it decides again" "denied the request" try create configmap denied
until_output 120 "cluster-info" "server: https://$network.2:6443" \
    kubectl -n kube-public get configmap cluster-info -o yaml
succeeds 3 "${join[@]}"
