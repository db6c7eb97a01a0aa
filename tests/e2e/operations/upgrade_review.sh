#!/usr/bin/env bash
# A cluster of 1.2.0 has the record of an older one, so it is lenient. keelson upgrade names what would break, and
# stops. After the upgrade the cluster is strict and has lost nothing, also after a rollback.
# A release before 1.2.0 is simulated by a changed version in its programs.
old=$(tests/released/build.sh) || exit # before the home directory changes
. tests/e2e/lib/lib.sh

start_old() {
    out=$("${1:-$old}/keelson" up --masters 1 --nodes 0 --keep=false --dir "$CLUSTER_DIR" "${@:2}" 2>&1) ||
        fail "keelson up: $out"
}
restart_old() {
    { "$old/keelson" stop master-1 --dir "$CLUSTER_DIR" &&
        "$old/keelson" start master-1 --dir "$CLUSTER_DIR"; } >/dev/null || fail "restart"
}
providers() { # those of Secrets
    echo "{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration," \
        "resources: [{resources: [secrets], providers: [$1]}]}" >"$work/keys"
}
create() { kubectl create -f - 2>&1 <<<"---"$'\n'"$1"; }
ambiguous() { # name
    create "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: $1},
        spec: {podSelector: {}, ingress: [{from: [{ipBlock: {cidr: 10.0.0.1/8}}]}]}}"
}
exec_as_rita() { kubectl get --raw '/api/v1/namespaces/default/pods/p/exec' --as rita 2>&1; }
secret() { kubectl get secret "$1" -o 'jsonpath={.data.a}' 2>&1; }
record() { rsctl get --print-value-only /registry/release; }
pids() { cat "$CLUSTER_DIR"/pids/{master-1.{raftstore,apiserver},balance.balance} "$CLUSTER_DIR/cluster.json"; }
is_refused() { # wanted message, arguments of keelson upgrade; sets `out`
    local before
    before=$(pids)
    out=$(keelson upgrade "${@:2}" 2>&1) && fail "keelson upgrade ${*:2} succeeds: $out"
    expect "keelson upgrade ${*:2}" "$1" "$out"
    [ "$(pids)" = "$before" ] || fail "keelson upgrade ${*:2} has changed the cluster"
}
is_strict_and_whole() { # when
    expect "exec $1" 'cannot create resource "pods/exec"' "$(exec_as_rita)"
    expect "an address $1" "must not have bits set" "$(ambiguous new)"
    expect "the Secrets $1" '^Yg== Yg==$' "$(secret plain) $(secret fixed)"
    kubectl label networkpolicy kept "$1=yes" >/dev/null || fail "the stored policy cannot be changed $1"
}

step "a cluster of 1.2.0 that is strict already"
providers '{identity: {}}'
start_old "$old" --apiserver-arguments "--encryption-provider-config=$work/keys --feature-gates=HPAScaleToZero=false"
is_refused "arguments.apiserver: .* HPAScaleToZero cannot be turned off" --dry-run
sed -i 's/ --feature-gates=HPAScaleToZero=false//' "$CLUSTER_DIR/cluster.json"
. "$CLUSTER_DIR/rsctl.env"
{ kubectl create clusterrole reader --verb get --resource '*' &&
    kubectl create rolebinding reader --clusterrole reader --user rita &&
    kubectl create rolebinding editor --clusterrole edit --user eddy &&
    kubectl create secret generic plain --from-literal a=b &&
    kubectl create secret generic fixed --from-literal a=b; } >/dev/null || fail "the objects"
out=$(keelson upgrade --dry-run 2>&1) || fail "the dry run: $out"
refuse "the dry run" rita "$out"

step "it names a template without an image volume's reference only if its controller would be refused"
template='template: {metadata: {labels: {a: b}},
    spec: {containers: [{name: c, image: i}], volumes: [{name: v, image: {}}]'
for kind in Deployment DaemonSet; do
    expect "a $kind" created "$(create "{apiVersion: apps/v1, kind: $kind, metadata: {name: bare},
        spec: {selector: {matchLabels: {a: b}}, $template}}}}")"
done
expect "a CronJob" created "$(create "{apiVersion: batch/v1, kind: CronJob, metadata: {name: bare},
    spec: {schedule: '@yearly', jobTemplate: {spec: {$template, restartPolicy: Never}}}}}}")"
is_refused "CronJob default/bare: an image volume has no reference" --dry-run
expect "the dry run" "Deployment default/bare: " "$out"
refuse "the dry run" DaemonSet "$out"
kubectl delete deployment,daemonset,cronjob bare >/dev/null || fail "delete the workloads"

step "it names the hosts and egress policies that the new defaults affect, until they are changed"
jq 'del(.policiesCoverNode)' "$CLUSTER_DIR/cluster.json" >"$work/json" && mv "$work/json" "$CLUSTER_DIR/cluster.json"
{ create '{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: own},
    spec: {controller: keelson.io/ingress}}' &&
    create '{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny},
        spec: {podSelector: {}, policyTypes: [Egress]}}' &&
    kubectl create ingress shop --class own --rule 'shop.test/=web:80' &&
    kubectl create ingress blog --class own --rule 'shop.test/blog=web:80' -n kube-public; } >/dev/null ||
    fail "the network's objects"
is_refused "Ingress kube-public/blog: after the upgrade, shop.test is not served: .* default/shop"
expect "the upgrade" "NetworkPolicy default/deny: its pods would lose the cluster DNS" "$out"
{ kubectl annotate ingress shop keelson.io/share-hosts=kube-public &&
    kubectl patch networkpolicy deny --type merge \
        -p '{"spec": {"egress": [{"ports": [{"protocol": "UDP", "port": 53}]}]}}'; } >/dev/null ||
    fail "the upgrade steps"
out=$(keelson upgrade --dry-run 2>&1) || fail "the dry run after the upgrade steps: $out"

step "it names a global guard of ingress-nginx if that class is served"
kubectl create configmap global --from-literal block-cidrs=192.0.2.0/24 >/dev/null || fail "the ConfigMap"
out=$(keelson upgrade --dry-run 2>&1) || fail "the dry run without ingress.nginx: $out"
create '{apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {controller: k8s.io/ingress-nginx},
    metadata: {name: nginx, annotations: {keelson.io/serve: "true"}}}' >/dev/null || fail "the class"
kubectl create configmap global -n kube-system --from-literal server-snippet=x >/dev/null || fail "a second ConfigMap"
is_refused "block-cidrs in the ConfigMap default/global "
expect "a ConfigMap behind an unrelated one" "server-snippet in the ConfigMap kube-system/global " "$out"
kubectl annotate ingressclass nginx keelson.io/nginx-configmap=kube-system/global >/dev/null || fail "name one"
is_refused "server-snippet in the ConfigMap kube-system/global "
refuse "an unrelated ConfigMap" default/global "$out"

step "with the record of an older cluster, the dry run names what would break"
rsctl put /registry/release '{"minor":36,"created":0,"imported":32}' >/dev/null || fail "rsctl put"
rsctl put /registry/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com '{
    "kind":"CustomResourceDefinition",
    "apiVersion":"apiextensions.k8s.io/v1","metadata":{"uid":"u","name":"widgets.example.com"},
    "spec":{"group":"example.com","scope":"Cluster",
    "names":{"plural":"widgets","singular":"widget","kind":"Widget","listKind":"WidgetList"},
    "versions":[{"name":"v1","served":true,"storage":true,
    "schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-validations":[
        {"rule":"novel(self)"}]}}}]}}' >/dev/null ||
    fail "an imported CRD"
providers '{aesgcm: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}}'
restart_old
until_output 60 "1.2.0 reads plaintext" '^Yg==$' secret plain
refuse "exec under 1.2.0" "cannot create" "$(exec_as_rita)"
expect "an address under 1.2.0" created "$(ambiguous kept)"
expect "a policy" created "$(create '{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy,
    metadata: {name: p}, spec: {
    validations: [{expression: "true"}],
    matchConstraints: {resourceRules: [{apiGroups: ["*"], apiVersions: ["*"], operations: [CREATE],
    resources: [pods/binding, validatingwebhookconfigurations]}]}}}')"
is_refused "Change these objects, or accept the result with --force" --dry-run
for line in "RoleBinding default/reader: the User rita would need the verb create on pods/exec" \
    "secrets/default/plain: it is stored unencrypted" \
    "NetworkPolicy default/kept: the address 10.0.0.1/8 is ambiguous" "Policy p: it could deny writes of webhook" \
    "Policy p: .* the resource bindings" \
    "widgets.example.com: a validation rule does not compile" secrets/default/fixed; do
    expect "the dry run" "$line" "$out"
done
refuse "the dry run" eddy "$out"

step "an upgrade stops for what is not fixed"
kubectl get secret fixed -o json | kubectl replace -f - >/dev/null || fail "rewrite a Secret"
is_refused "secrets/default/plain"
refuse "the rewritten Secret" secrets/default/fixed "$out"

step "--force upgrades, and the cluster is strict"
out=$(keelson upgrade --force 2>&1) || fail "keelson upgrade --force: $out"
is_strict_and_whole upgraded
{ kubectl -n kube-system label configmap global a=b && kubectl label ingressclass nginx a=b; } >/dev/null ||
    fail "a stored guard and its class cannot be changed"
expect "a changed guard" "forbidden: server-snippet" \
    "$(kubectl -n kube-system patch configmap global -p '{"data": {"server-snippet": "y"}}' 2>&1)"
kubectl -n kube-system delete configmap global >/dev/null || fail "delete the guard"
until_output 60 "the migration" '"strictData":true' record
expect "the stored Secret" '^k8s:enc:$' "$(rsctl get --print-value-only /registry/secrets/default/plain | head -c 8)"

step "it does not roll back to a release before 1.2.0"
mkdir "$work/early" && cp "$old"/* "$work/early" || fail "copy the programs"
LC_ALL=C sed -i 's/1\.2\.0\x00/1.1.9\x00/g' "$work/early/keelson"
expect "the simulated release" '^keelson 1.1.9' "$("$work/early/keelson" --version)"
is_refused "rolls back only to 1.2.0 or later, not to 1.1.9" --to "$work/early"

step "1.2.0 is strict after a rollback"
out=$(keelson upgrade --to "$old" 2>&1) || fail "keelson upgrade --to: $out"
is_strict_and_whole rolled-back
expect "its metric" '^apiserver_strict_rules 1' "$(kubectl get --raw /metrics)"

step "a release before 1.2.0 is upgraded only while it is stopped"
stop_all() { { keelson stop balance && keelson stop master-1; } >/dev/null || fail "keelson stop"; }
stop_all
jq --arg to "$work/early" '.programs = $to' "$CLUSTER_DIR/cluster.json" >"$work/json" &&
    mv "$work/json" "$CLUSTER_DIR/cluster.json"
start_old "$work/early"
is_refused "runs keelson 1.1.9.*Upgrade to 1.2.0 first, or stop all hosts" --force
stop_all
out=$(keelson upgrade 2>&1 && keelson up --nodes 0 2>&1) || fail "the upgrade of the stopped cluster: $out"
expect "the programs" "nothing to do" "$(keelson upgrade 2>&1)"
is_strict_and_whole restarted
