#!/usr/bin/env bash
# What a person reads when a deletion does not happen, and who changed an object: warnings of kubectl delete, conditions of a
# namespace, and kubectl get --raw, against one master without nodes.
. tests/e2e/lib/lib.sh
step "up"
one_master
gone() { ! kubectl get "$@" >/dev/null 2>&1; }
deletion() { kubectl delete --wait=false "$@" 2>&1; }
blockers=/keelson.io/v1/blockers changes=/keelson.io/v1/changes

step "a finalizer of somebody else"
kubectl create configmap kept --from-literal=a=1 >/dev/null
kubectl patch configmap kept --field-manager=backup-tool -p '{"metadata":{"finalizers":["example.com/backup"]}}' >/dev/null || fail "patch"
out=$(deletion configmap kept)
expect "who set it" 'Warning: finalizer example.com/backup: set by backup-tool at 20.*Z, which must remove it' "$out"
path=$(sed -nE 's/^Warning: .*kubectl get --raw //p' <<<"$out")
out=$(kubectl get --raw "$path")
expect "the same later" '^ +"removedBy": "backup-tool"' "$out"
expect "since when" '"deletionTimestamp": "20' "$out"
kubectl patch configmap kept -p '{"metadata":{"finalizers":null}}' >/dev/null
until_true 5 "it goes" gone configmap kept

step "a finalizer that a user has set is not kubectl's to remove"
for side in false true; do
    kubectl apply --server-side="$side" -f - >/dev/null <<<'{"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "asked", "finalizers": ["example.com/prune"]}}' || fail "apply"
    expect "the warning" 'set by kubectl[a-z-]* at 20.*Z; the controller that handles it must remove it' \
        "$(deletion configmap asked)"
    refuse_output "the report" removedBy kubectl get --raw "$blockers/api/v1/namespaces/$ns/configmaps/asked"
    kubectl patch configmap asked -p '{"metadata":{"finalizers":null}}' >/dev/null
    until_true 5 "it goes" gone configmap asked
done

step "what goes by itself is not told"
kubectl create deployment web --image=x:1 --replicas=2 >/dev/null && kubectl create job once --image=x:1 >/dev/null || fail "workloads"
two() { [ "$(kubectl get pods -l app=web -o name | grep -c .)" = 2 ]; }
until_true 10 "pods" two
refuse "a deletion in the foreground" Warning "$(deletion deployment web --cascade=foreground)"
refuse "a Job's" Warning "$(deletion job once)"
until_true 20 "both go" gone deployment/web job/once

step "a claim in use"
kubectl apply -f - >/dev/null 2>&1 <<'YAML' || fail "claim"
apiVersion: v1
kind: Node
metadata: {name: explain-node}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: database}
spec:
  nodeName: explain-node
  containers: [{name: c, image: "x:1"}]
  volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]
YAML
expect "by whom" 'Warning: finalizer kubernetes.io/pvc-protection: .* when no scheduled pod uses the claim; remaining: pods 1 \(database\)' "$(deletion pvc data)"
kubectl delete pod database --force --grace-period=0 >/dev/null 2>&1
until_true 10 "the claim goes" gone pvc data
kubectl delete node explain-node >/dev/null

step "a namespace"
kubectl apply -f - >/dev/null <<'YAML' || fail "definition"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.explain.example.com}
spec:
  group: explain.example.com
  scope: Namespaced
  names: {plural: gadgets, singular: gadget, kind: Gadget}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {size: {type: integer}}}}}}
YAML
kubectl wait --for=condition=Established --timeout=10s crd/gadgets.explain.example.com >/dev/null || fail "not established"
kubectl create namespace explain-shop >/dev/null
gadget() { printf '{"apiVersion":"explain.example.com/v1","kind":"Gadget","metadata":{"name":"g","namespace":"explain-shop","finalizers":["example.com/stock"]},"spec":{"size":%s}}' "$1"; }
gadget 1 | kubectl apply --server-side --field-manager=shop-operator -f - >/dev/null || fail "gadget"
kubectl create configmap -n explain-shop plain >/dev/null
out=$(deletion namespace explain-shop)
expect "what holds it" 'Warning: finalizer example.com/stock of gadgets.explain.example.com g: set by shop-operator' "$out"
condition() { kubectl get namespace explain-shop -o "jsonpath={.status.conditions[?(@.type==\"$1\")].message}"; }
says() { [ "$(condition "$1")" = "$2" ]; }
until_true 10 "its conditions" says NamespaceContentRemaining "Some resources are remaining: gadgets.explain.example.com has 1 resource instances"
says NamespaceFinalizersRemaining "Some content in the namespace has finalizers remaining: example.com/stock in 1 resource instances" ||
    fail "finalizers: $(condition NamespaceFinalizersRemaining)"
says NamespaceDeletionContentFailure "All content successfully deleted, may be waiting on finalization" || fail "content"
says NamespaceDeletionDiscoveryFailure "All resources successfully discovered" || fail "discovery"
says NamespaceDeletionGroupVersionParsingFailure "All legacy kube types successfully parsed" || fail "parsing"
expect "the same later" '"gadgets.explain.example.com": 1$' "$(kubectl get --raw $blockers/api/v1/namespaces/explain-shop)"
expect "and when it is deleted again" 'remaining: gadgets.explain.example.com 1 \(g\)' "$(deletion namespace explain-shop)"

step "what may not be deleted"
kubectl apply -f - >/dev/null <<'YAML' || fail "policy"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: explain-keep}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [configmaps]}]
  validations: [{expression: "oldObject.metadata.name != 'ledger'", message: the ledger stays}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: explain-keep}
spec:
  policyName: explain-keep
  validationActions: [Deny]
  matchResources: {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: explain-books}}}
YAML
kubectl create namespace explain-books >/dev/null && kubectl create configmap -n explain-books ledger >/dev/null &&
    kubectl create secret generic -n explain-books s >/dev/null || fail "books"
until_true 5 "the policy is in force" sh -c "! '$kubectl_program' delete configmap -n explain-books ledger --dry-run=server"
deletion namespace explain-books >/dev/null
refused() { kubectl get namespace explain-books -o 'jsonpath={.status.conditions[?(@.type=="NamespaceDeletionContentFailure")].message}' | grep -q 'Failed to delete all resource types, 1 remaining: .*the ledger stays'; }
until_true 10 "the condition" refused
gone secret -n explain-books s || fail "what may go stays"
expect "the same later" 'Failed to delete all resource types' "$(kubectl get --raw $blockers/api/v1/namespaces/explain-books)"
kubectl delete validatingadmissionpolicybinding/explain-keep validatingadmissionpolicy/explain-keep >/dev/null
until_true 30 "it goes" gone namespace explain-books

step "who changed it"
object=/apis/explain.example.com/v1/namespaces/explain-shop/gadgets/g
gadget 3 | kubectl apply --server-side --field-manager=shop-operator -f - >/dev/null || fail "gadget"
kubectl patch gadgets.explain.example.com -n explain-shop g --type=merge --field-manager=ann -p '{"metadata":{"finalizers":null}}' >/dev/null || fail "patch"
until_true 20 "the namespace goes" gone namespace explain-shop
out=$(kubectl get --raw "$changes$object" | tr -d '\n' | tr -s ' ') || fail "changes"
expect "of an object that is gone" '"event": "gone"' "$out"
expect "by whom" '"manager": "shop-operator", "operation": "Apply", "event": "changed"' "$out"
expect "from what to what" '"field": ".spec.size", "change": "changed", "from": 1, "to": 3' "$out"
kubectl create secret generic s --from-literal=password=hunter2 >/dev/null
kubectl patch secret s -p '{"stringData":{"password":"correct-horse"}}' >/dev/null
out=$(kubectl get --raw "$changes/api/v1/namespaces/$ns/secrets/s")
expect "a secret's field" '"field": ".data.password"' "$out"
refuse "its values" "$(printf hunter2 | base64)|$(printf correct-horse | base64)|\"(from|to)\"" "$out"
expect "who may not read it" 'forbidden: User "jane" cannot get resource "secrets"' "$(kubectl get --raw "$changes/api/v1/namespaces/$ns/secrets/s" --as=jane 2>&1)"

step "a quota on custom resources"
kubectl create quota q --hard=count/gadgets.explain.example.com=1 >/dev/null || fail "quota"
counted() { [ "$(kubectl get quota q -o 'jsonpath={.status.used.count/gadgets\.explain\.example\.com}')" = "$1" ]; }
until_true 10 "it is counted" counted 0
make() { printf '{"apiVersion":"explain.example.com/v1","kind":"Gadget","metadata":{"name":"%s"}}' "$1" | kubectl create -f - 2>&1; }
expect "the first" created "$(make a)"
expect "the second" 'exceeded quota: q, requested: count/gadgets.explain.example.com=1, used: count/gadgets.explain.example.com=1' "$(make b)"
kubectl delete gadgets.explain.example.com a >/dev/null
until_true 10 "it is given back" counted 0
kubectl delete crd gadgets.explain.example.com >/dev/null || fail "delete"
echo "ok"
