#!/usr/bin/env bash
# A StorageVersionMigration moves every Secret to a new key while clients write, and a CRD's objects to a new version.
# It waits while the masters' keys differ, follows a change of the keys, and fails if an object is refused.
. tests/e2e/lib/lib.sh
count=1100 # three pages
declare -A secrets
for name in old new last; do secrets[$name]=$(head -c 32 /dev/urandom | base64); done
keys() { # master, the keys' names with the one that encrypts first
    local name list=
    for name in "${@:2}"; do list+="{name: $name, secret: '${secrets[$name]}'},"; done
    echo "{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration,
        resources: [{resources: [secrets, events], providers: [{aesgcm: {keys: [$list]}}]}]}" >"$work/new"
    mv "$work/new" "$work/master-$1.yaml"
}
all_keys() { for i in 1 2 3; do keys "$i" "$@"; done; }
stored_keys() { rsctl get -k "${1:-secrets}" -A | grep -ao '^k8s:enc:aesgcm:v1:[^:]*' | sort | uniq -c; }
migrate() { # name, group, resource
    kubectl create -f - >/dev/null <<YAML || fail "the migration $1"
apiVersion: storagemigration.k8s.io/v1
kind: StorageVersionMigration
metadata: {name: $1}
spec: {resource: {group: "$2", resource: $3}}
YAML
}
signal_controllers() { # signal, masters
    local master
    for master in "${@:2}"; do kill "-$1" "$(awk 'NR == 1 {print $1}' "$CLUSTER_DIR/pids/$master.controllers")"; done
}
state() {
    kubectl get storageversionmigration "$1" -o json |
        jq -r '.status.conditions[]? | select(.status == "True") | "\(.type): \(.message)"'
}

step "three masters, and Secrets under the old key"
all_keys old
out=$(keelson up --masters 3 --nodes 0 --apiserver-arguments "--encryption-provider-config=$work/{master}.yaml" 2>&1) ||
    fail "keelson up: $out"
# shellcheck disable=SC1091 # written by keelson up
. "$CLUSTER_DIR/rsctl.env"
jq -n "{apiVersion: \"v1\", kind: \"List\", items: [range($count) | {apiVersion: \"v1\", kind: \"Secret\",
    metadata: {name: \"s\\(.)\"}, stringData: {n: \"\\(.)\"}}]}" | kubectl create --validate=false -f - >/dev/null ||
    fail "the Secrets"
kubectl create configmap bystander >/dev/null || fail "a ConfigMap"
bystander=$(kubectl get configmap bystander -o json)

step "one master still encrypts with the old key"
all_keys old new
keys 1 new old && keys 2 new old
migrate first "" secrets && migrate second "" secrets
until_output 60 "it says why it waits" "^Running: $count/$count not yet migrated.*encryption configurations differ" \
    state first
expect "no Secret has moved" "^ *$count k8s:enc:aesgcm:v1:old$" "$(stored_keys)"
[ -z "$(state second)" ] || fail "the younger one does not wait: $(state second)"

step "all masters have the new key, and clients write meanwhile"
keys 3 new old
until_output 60 "it has begun" ':new$' stored_keys
kubectl delete secret s999 s998 >/dev/null || fail "delete"
kubectl patch secret s997 -p '{"stringData":{"n":"changed"}}' >/dev/null || fail "patch"
until_output 120 "the first" '^Succeeded' state first
[ "$(stored_keys | xargs)" = "$((count - 2)) k8s:enc:aesgcm:v1:new" ] || fail "the keys in the store: $(stored_keys)"
until_output 120 "the second" '^Succeeded' state second

step "the keys change while it runs; one Secret is being deleted, and one is immutable"
kubectl patch secret s0 -p '{"metadata":{"finalizers":["example.com/keep"]}}' >/dev/null &&
    kubectl delete secret s0 --wait=false >/dev/null && kubectl patch secret s1 -p '{"immutable":true}' >/dev/null ||
    fail "the special Secrets"
kubectl create -f - >/dev/null <<<'{"apiVersion": "v1", "kind": "Event", "metadata": {"name": "e"},
    "involvedObject": {"namespace": "default"}}' || fail "an Event"
all_keys old new last
leader=$(kubectl -n kube-system get lease kube-controller-manager -o 'jsonpath={.spec.holderIdentity}')
migrate third "" secrets
until_output 60 "it has begun" ':old$' stored_keys
signal_controllers STOP master-{1,2,3} # so that they meet no moment at which the masters differ
all_keys last new old
sleep 10
signal_controllers CONT "$leader"
until_output 120 "the third" '^Succeeded' state third
signal_controllers CONT master-{1,2,3}
[ "$(stored_keys | xargs)" = "$((count - 2)) k8s:enc:aesgcm:v1:last" ] || fail "the keys in the store: $(stored_keys)"
migrate events events.k8s.io events
until_output 60 "the Events" '^Succeeded' state events
[[ $(stored_keys events | xargs) =~ ^[0-9]+\ k8s:enc:aesgcm:v1:last$ ]] || fail "Events' keys: $(stored_keys events)"

step "new processes without the old keys read everything"
all_keys last
for i in 1 2 3; do
    keelson kill "master-$i" >/dev/null && keelson start "master-$i" >/dev/null || fail "restart master-$i"
done
changed() {
    kubectl get secrets -o json |
        jq -c '[(.items | length), (.items[] | [.metadata.name, (.data.n | @base64d)] | select(.[0] != "s" + .[1]))]'
}
until_output 60 "the Secrets" "^\[$((count - 2)),\[\"s997\",\"changed\"\]\]$" changed
[ "$(kubectl get configmap bystander -o json)" = "$bystander" ] || fail "the ConfigMap has changed"

step "a CRD gets a new storage version"
define() { # the storage version
    jq -n --arg stored "$1" '{apiVersion: "apiextensions.k8s.io/v1", kind: "CustomResourceDefinition",
        metadata: {name: "notes.example.com"},
        spec: {group: "example.com", scope: "Namespaced", names: {plural: "notes", kind: "Note"},
            versions: [("v1", "v2") | {name: ., served: true, storage: (. == $stored),
                schema: {openAPIV3Schema: {type: "object"}}}]}}' | kubectl apply -f - >/dev/null || fail "the CRD"
}
crd() {
    kubectl get crd notes.example.com -o json |
        jq -c '.status | [.storedVersions, (.conditions[] | select(.type == "StorageMigrating") | .status, .reason)]'
}
stored_versions() { rsctl get --prefix /registry/example.com/notes/ | grep -ao 'example.com/v[12]"' | sort -u; }
define v1
for name in a b; do
    printf '%s\n' "apiVersion: example.com/v1" "kind: Note" "metadata: {name: $name}" >"$work/note.yaml"
    until_true 20 "the Note $name" kubectl create -f "$work/note.yaml"
done
define v2
kubectl create -f - >/dev/null <<'YAML' || fail "a policy"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [example.com], apiVersions: ["*"], operations: [UPDATE], resources: [notes]}]
  validations: [{expression: "object.metadata.name != 'b'", message: b is frozen}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen}
spec: {policyName: frozen, validationActions: [Deny]}
YAML
migrate refused example.com notes
until_output 90 "a refused object" '^Failed: 1/2 not yet migrated.*b is frozen' state refused
expect "both versions stay" '^\[\["v1","v2"\],"False","MigrationFailed"\]$' "$(crd)"
expect "b has not moved" v1 "$(stored_versions)"
kubectl delete validatingadmissionpolicybinding frozen >/dev/null || fail "delete the binding"
migrate notes example.com notes
until_output 60 "the Notes" '^Succeeded' state notes
expect "one version is left" '^\[\["v2"\],"False","MigrationSucceeded"\]$' "$(crd)"
[ "$(stored_versions)" = 'example.com/v2"' ] || fail "the versions in the store: $(stored_versions)"
