#!/usr/bin/env bash
# Kinds by kubectl 1.27 and 1.32 (JSON and protobuf bodies) against one master without nodes: what is created by name and by
# manifest, columns, versions of one kind with their warnings, scale, explain, and how the control plane's parts are told. Needs no root.
. tests/e2e/lib/lib.sh
step "up"
one_master
old_program=$(dirname "$kubectl_program")/kubectl.1.27
[ -x "$old_program" ] || { echo "  kubectl 1.27 is not installed beside $found: $kubectl_program runs in its place" && old_program=$kubectl_program; }
old_kubectl() { "$old_program" "$@"; }

step "created by name"
for program in kubectl old_kubectl; do
    space=kinds-${program//_/-}
    kubectl create namespace "$space" >/dev/null || fail "namespace"
    $program -n "$space" create job j --image=x:1 >/dev/null || fail "$program create job"
    $program -n "$space" create cronjob c --image=x:1 --schedule='0 0 1 1 *' >/dev/null || fail "$program create cronjob"
    $program -n "$space" create quota q --hard=pods=10,limits.cpu=4 >/dev/null || fail "$program create quota"
    $program -n "$space" create pdb b --selector=app=web --min-available=50% >/dev/null || fail "$program create pdb"
    $program -n "$space" create deployment web --image=x:1 >/dev/null || fail "$program create deployment"
    $program -n "$space" autoscale deployment web --min=2 --max=5 --cpu-percent=70 >/dev/null || fail "$program autoscale"
    $program -n "$space" create job from-cron --from=cronjob/c >/dev/null || fail "$program create job --from"
    expect "$program: a job's labels" '^j$' "$($program -n "$space" get job j -o 'jsonpath={.spec.template.metadata.labels.batch\.kubernetes\.io/job-name}')"
done
expect "a cron job's row" '^c +0 0 1 1 \* +<none> +False +0 +<none> ' "$(kubectl -n kinds-kubectl get cronjob --no-headers)"
expect "a budget's row" '^b +50% +N/A +0 ' "$(kubectl -n kinds-kubectl get pdb --no-headers)"
expect "a job's row" '^j +Running +0/1 ' "$(kubectl -n kinds-kubectl get job j --no-headers)"
expect "an autoscaler's row" '^web +Deployment/web +cpu: <unknown>/70% +2 +5 +[012] ' "$(kubectl -n kinds-kubectl get hpa --no-headers)"
expect "all of them" 'cronjob.batch/c' "$(kubectl -n kinds-kubectl get all 2>&1)"

step "by manifest"
cat >"$work/kinds.yaml" <<'YAML'
apiVersion: v1
kind: PersistentVolume
metadata: {name: kinds}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: slow
  hostPath: {path: /tmp/v}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: c}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 500Mi}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: l}
spec:
  limits: [{type: PersistentVolumeClaim, max: {storage: 10Gi}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: s}
spec:
  serviceName: s
  replicas: 0
  selector: {matchLabels: {app: s}}
  template:
    metadata: {labels: {app: s}}
    spec: {containers: [{name: a, image: "x:1"}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: d}
spec:
  selector: {matchLabels: {app: d}}
  template:
    metadata: {labels: {app: d}}
    spec: {containers: [{name: a, image: "x:1"}]}
YAML
kubectl apply -f "$work/kinds.yaml" >/dev/null || fail "apply"
out=$(kubectl apply -f "$work/kinds.yaml" 2>&1)
expect "applied again" '^statefulset.apps/s unchanged$' "$out"
refuse "nothing changes" 'configured|created|error' "$out"
kubectl diff -f "$work/kinds.yaml" || fail "kubectl diff sees what is not there"
expect "a volume's row" '^kinds +1Gi +RWO +Retain +(Pending|Available) +slow +<unset> ' "$(kubectl get pv kinds --no-headers | tr -s ' ')"
expect "a claim's row" '^c +Pending ' "$(kubectl get pvc --no-headers)"
expect "a daemon set's row" '^d +0 +0 +0 +0 +0 +<none> ' "$(kubectl get ds --no-headers)"
kubectl scale statefulset s --replicas=2 >/dev/null || fail "scale"
expect "a stateful set's row" '^s +0/2 ' "$(kubectl get sts --no-headers)"
expect "what must not change" 'spec.serviceName: Invalid value: "t": field is immutable' "$(kubectl patch sts s -p '{"spec":{"serviceName":"t"}}' 2>&1)"

step "versions"
out=$(kubectl apply -f - 2>&1 <<'YAML'
apiVersion: batch/v1beta1
kind: CronJob
metadata: {name: old}
spec:
  schedule: "@daily"
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: "x:1"}]}}}}
YAML
)
expect "a deprecated version" 'Warning: batch/v1beta1 CronJob is deprecated in v1.21\+, unavailable in v1.25\+; use batch/v1 CronJob' "$out"
expect "is created" 'cronjob.batch/old created' "$out"
expect "the preferred version" '^batch/v1$' "$(kubectl get cronjob old -o 'jsonpath={.apiVersion}')"
expect "an autoscaler of v1" '^70$' "$(kubectl -n kinds-kubectl get horizontalpodautoscalers.v1.autoscaling web -o 'jsonpath={.spec.targetCPUUtilizationPercentage}' 2>&1)"
kubectl -n kinds-kubectl patch horizontalpodautoscalers.v2.autoscaling web --type=merge -p '{"spec":{"behavior":{"scaleDown":{"selectPolicy":"Disabled"}}}}' >/dev/null || fail "patch v2"
kubectl -n kinds-kubectl patch horizontalpodautoscalers.v1.autoscaling web -p '{"spec":{"maxReplicas":9}}' >/dev/null || fail "patch v1"
expect "what v1 lacks survives it" '^9 Disabled$' "$(kubectl -n kinds-kubectl get hpa web -o 'jsonpath={.spec.maxReplicas} {.spec.behavior.scaleDown.selectPolicy}')"
expect "explained" 'maxReplicas' "$(kubectl explain hpa.spec 2>&1)"
expect "explained by version" 'targetCPUUtilizationPercentage' "$(kubectl explain hpa.spec --api-version=autoscaling/v1 2>&1)"
expect "explained as deprecated" 'timeZone' "$(kubectl explain cronjob.spec --api-version=batch/v1beta1 2>&1)"

step "what controllers make of them"
kubectl apply -f - >/dev/null <<'YAML' || fail "apply"
apiVersion: v1
kind: ReplicationController
metadata: {name: old}
spec:
  replicas: 2
  selector: {app: old}
  template:
    metadata: {labels: {app: old}}
    spec: {containers: [{name: a, image: "x:1"}]}
---
apiVersion: v1
kind: Service
metadata: {name: outside}
spec: {ports: [{port: 80}]}
---
apiVersion: v1
kind: Endpoints
metadata: {name: outside}
subsets: [{addresses: [{ip: 192.0.2.1}], ports: [{port: 8080}]}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: brief}
spec:
  ttlSecondsAfterFinished: 1
  template: {spec: {restartPolicy: Never, containers: [{name: a, image: "x:1"}]}}
YAML
until_prints() { # what, wanted, command…
    local what=$1 wanted=$2
    shift 2
    prints() { [ "$("$@")" = "$wanted" ]; }
    until_true 20 "$what" prints "$@"
}
until_prints "a replication controller has its pods" 2 kubectl get rc old -o 'jsonpath={.status.replicas}'
kubectl scale rc old --replicas=1 >/dev/null || fail "scale"
until_prints "and one after it was scaled" 1 kubectl get rc old -o 'jsonpath={.status.replicas}'
until_prints "Endpoints are mirrored" "192.0.2.1 8080" kubectl get endpointslices -l kubernetes.io/service-name=outside \
    -o 'jsonpath={.items[*].endpoints[*].addresses[0]} {.items[*].ports[*].port}'
until_true 20 "the job's pod" kubectl wait --for=create --timeout=1s pod -l job-name=brief
kubectl patch pod "$(kubectl get pod -l job-name=brief -o 'jsonpath={.items[0].metadata.name}')" --subresource=status \
    -p '{"status":{"phase":"Succeeded"}}' >/dev/null || fail "the pod's end"
until_true 20 "a job that is over goes" bash -c "! '$kubectl_program' get job brief"
kubectl create -f - >/dev/null <<<'{"apiVersion":"v1","kind":"Node","metadata":{"name":"kinds-lost"}}' &&
    kubectl run lost --image=x:1 --overrides='{"spec":{"nodeName":"kinds-lost"}}' >/dev/null && kubectl delete pod lost --wait=false >/dev/null || fail "a pod on a node"
expect "a pod whose node says nothing stays" '.' "$(kubectl get pod lost -o 'jsonpath={.metadata.deletionTimestamp}')"
kubectl taint node kinds-lost node.kubernetes.io/out-of-service=nodeshutdown:NoExecute >/dev/null || fail "taint"
until_true 20 "until somebody says that the node is out of service" bash -c "! '$kubectl_program' get pod lost"
kubectl delete node kinds-lost >/dev/null || fail "delete the node"

step "what goes with its namespace, and by itself"
kubectl create namespace kinds-leaving >/dev/null || fail "namespace"
kubectl create job j -n kinds-leaving --image=x:1 >/dev/null && kubectl create cronjob c -n kinds-leaving --image=x:1 --schedule='0 0 1 1 *' >/dev/null &&
    kubectl create poddisruptionbudget b -n kinds-leaving --selector=a=b --min-available=1 >/dev/null &&
    kubectl create quota q -n kinds-leaving --hard=pods=1000 >/dev/null && kubectl create ingress i -n kinds-leaving --rule=a.b/=s:80 >/dev/null || fail "content"
kubectl delete --raw /apis/batch/v1/namespaces/kinds-leaving/jobs/j >/dev/null || fail "delete the job" # leaves its pods, by a finalizer
until_true 20 "the job's finalizer is carried out" bash -c "! '$kubectl_program' get job j -n kinds-leaving"
out=$(timeout 60 "$kubectl_program" delete namespace kinds-leaving 2>&1) || fail "delete the namespace: $out"
kubectl create namespace kinds-leaving >/dev/null || fail "namespace again"
out=$(kubectl get cronjobs,poddisruptionbudgets,resourcequotas,ingresses,jobs -n kinds-leaving -o name)
[ -z "$out" ] || fail "left behind by a namespace: $out"

step "kubectl deletes the objects of a manifest before their namespace's controller does"
cat >"$work/manifest.yaml" <<YAML
---
{apiVersion: v1, kind: Namespace, metadata: {name: kinds-manifest}}
$(for i in {1..20}; do printf -- '---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: m%d}}\n' "$i"; done)
YAML
kubectl create -n kinds-manifest -f "$work/manifest.yaml" >/dev/null || fail "kubectl create -f"
out=$(kubectl delete -n kinds-manifest -f "$work/manifest.yaml" --wait=false 2>&1) || fail "kubectl delete -f: $out"
until_true 20 "the namespace is gone" is_gone namespace kinds-manifest

step "the control plane"
healthy() { [ "$(kubectl get cs --no-headers 2>/dev/null | grep -cE ' Healthy ')" = 3 ]; }
until_true 20 "all parts are well" healthy
out=$(kubectl get cs 2>&1)
expect "deprecated, as it is" 'Warning: v1 ComponentStatus is deprecated in v1.19\+' "$out"
expect "scheduler" '^scheduler +Healthy +ok' "$out"
expect "controllers" '^controller-manager +Healthy +ok' "$out"
expect "a member of the store" '^etcd-0 +Healthy +\{"health":"true"\}' "$out"
echo "kinds: all of it holds"
