#!/usr/bin/env bash
# `kubectl top` shows what pods and nodes use, and an autoscaler follows the load on a deployment, up and down. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
out=$(keelson up --masters 1 2>&1) || fail "keelson up: $out"
kubectl create deployment web --image=keelson/demo:1 >/dev/null &&
    kubectl set resources deployment web --requests=cpu=50m --limits=cpu=200m >/dev/null || fail "create deployment"
kubectl rollout status deployment web --timeout=40s >/dev/null || fail "rollout"
until_true 40 "1 of 1 Running" running app=web 1
pods() { kubectl get deployment web -o 'jsonpath={.status.readyReplicas}'; }
has_pods() { [ "$(pods)" -ge "$1" ] && [ "$(pods)" -le "$2" ]; }

step "kubectl top"
use='[0-9]+m +[0-9]+Mi'
until_output 20 "top pods" "^web-[^ ]+ +$use" kubectl top pods -l app=web --no-headers
expect "containers" "^web-[^ ]+ +demo +$use" "$(kubectl top pods --containers 2>&1)"
expect "everywhere" "^default +web-[^ ]+ +$use" "$(kubectl top pods -A --sort-by=cpu 2>&1)"
expect "no other labels" "^No resources found" "$(kubectl top pods -l app=none 2>&1)"
expect "a pod by name" "^web-[^ ]+ +$use" "$(kubectl top pod "$(kubectl get pods -o 'jsonpath={.items[0].metadata.name}')" 2>&1)"
until_output 20 "top nodes" '^node-2 +[0-9]+m +[0-9]+% +[0-9]+Mi +[0-9]+%' kubectl top nodes --sort-by=memory
until_output 20 "a table" '^node-1 +[0-9]+' kubectl get nodemetrics
expect "discovery" '^pods +metrics.k8s.io/v1 +true +PodMetrics' "$(kubectl api-resources --api-group=metrics.k8s.io 2>&1)"
raw=$(kubectl get --raw /apis/metrics.k8s.io/v1beta1/namespaces/default/pods 2>&1)
expect "as metrics-server tells it" '"timestamp":"[-0-9]+T[0-9:]+Z","window":"[0-9.]+s","containers":\[\{"name":"demo","usage":\{"cpu":"[0-9]+n","memory":"[0-9]+Ki"' "$raw"
kubectl create rolebinding looks --clusterrole=view --user=ann >/dev/null || fail "rolebinding"
expect "who may view a namespace" "^web-" "$(kubectl top pods --no-headers --as=ann 2>&1)"
expect "sees no other" 'pods.metrics.k8s.io is forbidden: User "ann" cannot list resource "pods" in API group "metrics.k8s.io"' "$(kubectl top pods -A --as=ann 2>&1)"
expect "as a kubelet tells it" '^node_cpu_usage_seconds_total [0-9.]+ [0-9]+$' "$(kubectl get --raw /api/v1/nodes/node-1/proxy/metrics/resource)"

step "load on it: pods come"
out=$(kubectl autoscale deployment web --min=1 --max=5 --cpu-percent=50 2>&1) || fail "autoscale: $out"
refuse "it works" Warning "$out"
kubectl patch hpa web --type=merge -p '{"spec":{"behavior":{"scaleDown":{"stabilizationWindowSeconds":5}}}}' >/dev/null || fail "patch hpa"
first=$(kubectl get pods -o 'jsonpath={.items[0].metadata.name}')
kubectl exec "$first" -- sh -c 'touch /load; while [ -e /load ]; do :; done' >/dev/null 2>&1 &
helpers+=($!)
until_true 120 "more pods" has_pods 3 5
until_output 10 "the event" 'SuccessfulRescale .*New size: [2-5]; reason: cpu resource utilization \(percentage of request\) above target' \
    kubectl describe hpa web
expect "the figures" '^web +Deployment/web +cpu: [0-9]+%/50% +1 +5 +[1-5]' "$(kubectl get hpa web 2>&1)"

step "a metric that nobody serves"
kubectl create deployment odd --image=keelson/demo:1 >/dev/null && kubectl apply -f - >/dev/null <<'END' || fail "odd"
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: odd}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: odd}
  maxReplicas: 2
  metrics: [{type: Pods, pods: {metric: {name: packets}, target: {type: AverageValue, averageValue: 1k}}}]
END

step "no more load: they go"
kubectl exec "$first" -- rm /load || fail "end the load"
until_true 150 "one pod again" has_pods 1 1
until_output 10 "the event" 'All metrics below target' kubectl describe hpa web
until_output 30 "the other one" 'ScalingActive +False +FailedGetPodsMetric +.*no custom metrics API' kubectl describe hpa odd
step "an agent that does not answer"
keelson kill node-2 >/dev/null || fail "kill node-2"
until_output 10 "its row is empty" '^node-2 +<unknown>' kubectl top nodes
expect "the other is told" '^node-1 +[0-9]+m' "$(kubectl top nodes 2>&1)"
echo "autoscale: ok"
