# KEDA scales a Deployment from zero and back, through its external metrics API and an autoscaler, and starts Jobs.
# It stops writing, goes on without any one master, and uninstalls.
# needs: keda.yaml
kubectl --namespace= apply --server-side -f "$addons/keda.yaml" >/dev/null || fail "the installation"
rolled_out keda deployment/keda-{operator,metrics-apiserver,admission}

scaled_object() { # name
    cat <<YAML
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: $1}
spec:
  scaleTargetRef: {name: worker}
  maxReplicaCount: 3
  pollingInterval: 2
  cooldownPeriod: 2
  triggers: [{type: kubernetes-workload, metadata: {podSelector: app=order, value: "1"}}]
YAML
}

# The trigger counts the pods of `order`. Their gate keeps them off the nodes.
apply <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: order}
spec:
  replicas: 0
  selector: {matchLabels: {app: order}}
  template:
    metadata: {labels: {app: order}}
    spec: {schedulingGates: [{name: example.com/never}], containers: [{name: main, image: "keelson/demo:1"}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker}}
    spec: {terminationGracePeriodSeconds: 1, containers: [{name: main, image: "keelson/demo:1"}]}
---
$(scaled_object worker)
YAML
order() { kubectl scale deployment order --replicas "$1" >/dev/null || fail "kubectl scale"; } # number of pods
metrics=/apis/external.metrics.k8s.io/v1beta1/namespaces/$ns
refuses_a_rival() { scaled_object rival | kubectl create --dry-run=server -f -; }

# The operator scales between zero and one. The second pod comes from the autoscaler, which asks KEDA's API server.
# The operator exits if a silent master keeps it from renewing its Lease, so this may include its restart.
scales() {
    order 2
    until_output 180 "two workers run" '^2 2$' field deployment/worker '.spec.replicas} {.status.readyReplicas'
    until_output 60 "the external metric" '"value":"2"' kubectl get --raw \
        "$metrics/s0-workload-$ns?labelSelector=scaledobject.keda.sh/name=worker"
    until_output 60 "its webhook refuses a second ScaledObject" "already managed by the ScaledObject 'worker'" \
        refuses_a_rival
    order 0
    until_true 180 "no worker runs" is_gone pods -l app=worker
}
until_output 60 "an idle Deployment is scaled to zero" '^0$' field deployment/worker .spec.replicas
scales

apply <<YAML
apiVersion: keda.sh/v1alpha1
kind: ScaledJob
metadata: {name: batch}
spec:
  pollingInterval: 2
  jobTargetRef:
    template: {spec: {restartPolicy: Never, containers: [{name: main, image: "keelson/demo:1", command: ["true"]}]}}
  triggers: [{type: kubernetes-workload, metadata: {podSelector: app=order, value: "1"}}]
YAML
order 1
until_output 60 "a Job of the ScaledJob completes" '^batch-.* Complete ' kubectl get jobs
order 0
until_true 60 "no worker runs" is_gone pods -l app=worker
stops_writing
kubectl delete scaledjob batch --timeout "$((60 * patience))s" >/dev/null || fail "the ScaledJob stays"
until_true 60 "its Jobs are deleted" is_gone jobs

without_each_master scales

kubectl delete scaledobject worker --timeout "$((120 * patience))s" >/dev/null || fail "the ScaledObject stays"
until_true 60 "its autoscaler is deleted" is_gone hpa
uninstall keda.yaml keda
refuse_output "the API groups" 'keda|external.metrics' kubectl api-versions
