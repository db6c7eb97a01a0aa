#!/usr/bin/env bash
# The directory of manifests takes what kubectl takes, and a further pass writes nothing. Needs root.
# With KEELSON_GUIDES, it also gets the manifests and charts of ten projects of tests/cases/guides.
# No pod runs, so projects whose own webhooks or policies would refuse their objects are left out.
programs=$(tools/deps_kube.sh folder) # before HOME changes
. tests/e2e/lib/lib.sh
hosts=2
. tests/e2e/lib/hosts.bash
files=$work/1/manifests
mkdir -p "$files"
projects=(metallb cloudnative-pg cert-manager ingress-nginx kube-prometheus keda-charts flux-charts crossplane
    velero-charts flannel)

render() { # release, namespace, chart, arguments…
    kubectl create namespace "$2" --dry-run=client -o yaml
    "$programs/helm-4.2.0" template "$1" "$work/clone/$3" -n "$2" --include-crds --kube-version 1.37.0 "${@:4}"
}
add_projects() {
    local words one clone=""
    while read -ra words; do
        if [ "${words[0]:-}" = project ]; then
            one=${words[1]} clone=""
            [[ " ${projects[*]} " == *" $one "* ]] || continue
            clone=$KEELSON_GUIDES/$one
            rm -rf "$work/clone" && mkdir "$work/clone" "$files/$one"
            git -C "$clone" archive "${words[2]}" | tar -x -C "$work/clone" || fail "$one lacks its commit"
            echo "  with $one"
        elif [ -d "$clone" ] && [ "${words[0]:-}" = apply ]; then
            cp -r "$work/clone/${words[1]}" "$files/$one" || fail "the files of $one"
        elif [ -d "$clone" ] && [ "${words[0]:-}" = chart ]; then
            render "${words[@]:1}" >"$files/$one/${words[1]}.yaml" || fail "the chart of $one"
        fi
    done <tests/cases/guides
}

state() { jq -r "$2" "$work/$1/data/master/manifests.json"; } # master, filter
has_passed() { [ "$(state "$1" .full)" -gt "$2" ]; }          # master, time
full_pass() {                                                 # master
    until_true 150 "a full pass on master $1" has_passed "$1" "$EPOCHSECONDS"
    expect "its problems" '^$' "$(state "$1" '.report.problems[]')"
}
applied() {
    kubectl get "$kinds" -A --show-managed-fields -o json | jq -r '.items[] | .kind as $kind | .metadata |
        select(any(.managedFields[]?; .manager == "keelson-manifests")) | "\($kind) \(.name) \(.resourceVersion)"'
}
secret() { echo "{apiVersion: v1, kind: Secret, metadata: {name: users}, stringData: {$1}}" >"$files/secret.yaml"; }
job() { # version
    echo "{apiVersion: batch/v1, kind: Job, metadata: {name: seed}, spec: {completions: 0, ttlSecondsAfterFinished: 0,
        template: {spec: {restartPolicy: Never, containers: [{name: c, image: 'seed:$1'}]}}}}" >"$files/job.yaml"
}
runs() {
    kubectl get events --field-selector involvedObject.name=seed -o json |
        jq '[.items[].involvedObject.uid] | unique | length'
}

step "files as kubectl writes them"
out=$(host 1 init --host alpha 2>&1) || fail "init: $out"
take_lines "$out"
export KUBECONFIG=$work/1/admin.kubeconfig
host 2 "${master[@]}" --host bravo >/dev/null || fail "join"
for one in kept deleted; do
    kubectl create deployment $one --image=web --replicas=0 >/dev/null || fail "create"
    kubectl rollout status deployment $one >/dev/null || fail "rollout"
    kubectl get deployment $one -o yaml --show-managed-fields >"$work/$one.yaml"
    kubectl create configmap $one --from-literal=a=b --dry-run=client -o json >>"$files/stream.json"
done
kubectl delete deployment deleted >/dev/null && mv "$work"/{kept,deleted}.yaml "$files" || fail "delete"
cat >"$files/others.yaml" <<'YAML'
{apiVersion: v1, kind: ConfigMapList, items: [{metadata: {name: item, labels: {a: b, a: c}, annotations: null}}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: sum, namespace: ignored}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}}]}
rules: []
---
apiVersion: v1
kind: PodTemplate
metadata: {name: repeats}
template: {spec: {containers: [{name: c, image: web, env: [{name: A, value: a}, {name: A, value: $(A)b}]}]}}
YAML
secret "ann: a, bob: b"
job 1
[ -z "${KEELSON_GUIDES:-}" ] || add_projects
until_output 120 "the Job has run" '^1$' runs
until_true 120 "all exist" kubectl get deployment/deleted configmap/{kept,deleted,item} secret/users podtemplate/repeats

step "a key that leaves stringData leaves the Secret"
secret "ann: a"
until_output 60 "it is gone" '^\{"ann":"YQ=="\}$' kubectl get secret users -o 'jsonpath={.data}'

step "further passes write nothing, also on another master"
full_pass 1
kinds=$(kubectl api-resources --verbs=patch,list -o name 2>/dev/null | grep -v ^events | paste -sd ,)
applied >"$work/before"
expect "the list" 'ClusterRole sum' "$(cat "$work/before")"
cp -a "$files" "$work/2/.manifests" && mv "$work/2/"{.,}manifests || fail "copy"
full_pass 2
full_pass 1
diff "$work/before" <(applied) || fail "objects were written again"
expect "runs of the Job" '^1$' "$(runs)"
echo "  $(wc -l <"$work/before") objects have kept their versions"

step "a changed Job runs again"
job 2
until_output 60 "it has" '^2$' runs
