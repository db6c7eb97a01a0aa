#!/usr/bin/env bash
# Autoscalers follow Pods, Object and External metrics of an aggregated server, which accepts only the front proxy's certificate.
# One of them scales a custom resource, as KEDA's do. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
apply() { kubectl apply -f - >/dev/null <<<"# YAML, although it begins like JSON"$'\n'"$1" || fail "apply: $1"; }
get() { kubectl get "$1" -o "jsonpath={$2}"; }

step "up"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
host=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1).254
until_true 20 "the default account" kubectl get serviceaccount default

step "the adapter"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=adapter -addext "subjectAltName=DNS:adapter.default.svc" \
    -keyout "$work/adapter.key" -out "$work/adapter.crt" 2>/dev/null || fail "certificate"
kubectl get configmap -n kube-system extension-apiserver-authentication -o "jsonpath={.data['requestheader-client-ca-file']}" >"$work/front.crt"
cat >"$work/adapter.py" <<'PYTHON'
import json, os, sys, urllib.parse
from https_server import Handler, serve

WORK = os.path.dirname(sys.argv[0])

class Adapter(Handler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        parts = urllib.parse.unquote(self.path).split("/", 4)
        if len(parts) == 4 and parts[1] == "apis":
            return self.answer_json(200, {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "/".join(parts[2:]), "resources": []})
        with open(WORK + "/metrics.json") as f:
            items = json.load(f).get("/".join(parts[2:]))
        if items is None or self.headers["X-Remote-User"] != "system:kube-controller-manager":
            return self.answer_json(404, {"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound", "code": 404, "message": "no such series"})
        self.answer_json(200, {"kind": "MetricValueList", "apiVersion": "/".join(parts[2:4]), "metadata": {}, "items": items})

serve(Adapter, clients=WORK + "/front.crt")
PYTHON
series() { # the version of the custom API, and the values of the pod, the Service and the queue
    local custom=custom.metrics.k8s.io/$1/namespaces/default
    cat >"$work/next.json" <<JSON
{"$custom/pods/*/requests?labelSelector=app=pods&metricLabelSelector=verb=GET": [{"describedObject": {"name": "pods-0"}, "value": "$2"}],
 "$custom/services/adapter/hits": [{"describedObject": {"name": "adapter"}, "value": "$3"}],
 "external.metrics.k8s.io/v1beta1/namespaces/default/s0-queue?labelSelector=scaledobject.keda.sh/name=herd": [{"value": "$4"}, {"value": "$4"}]}
JSON
    mv "$work/next.json" "$work/metrics.json"
}
register() { # version, group, priority
    apply "{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: $1.$2}, spec: {group: $2, version: $1,
        groupPriorityMinimum: 100, versionPriority: ${3:-100}, service: {name: adapter, namespace: default}, caBundle: $(base64 -w0 "$work/adapter.crt")}}"
}
series v1beta1 20 30 20
serve_https adapter 0
apply "{apiVersion: v1, kind: Service, metadata: {name: adapter}, spec: {ports: [{name: https, port: 443, targetPort: $port}]}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: adapter, labels: {kubernetes.io/service-name: adapter}}, addressType: IPv4,
 ports: [{name: https, port: $port}], endpoints: [{addresses: ['$host'], conditions: {ready: true}}]}"
register v1beta1 custom.metrics.k8s.io
register v1beta1 external.metrics.k8s.io

step "workloads and their autoscalers"
apply "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: herds.example.com}, spec: {group: example.com, scope: Namespaced,
    names: {kind: Herd, plural: herds}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}},
    subresources: {scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas, labelSelectorPath: .status.selector}}}]}}"
kubectl wait --for=condition=Established crd/herds.example.com >/dev/null || fail "the CRD"
apply "{apiVersion: example.com/v1, kind: Herd, metadata: {name: herd}, spec: {replicas: 1}, status: {replicas: 1, selector: app=herd}}"
for name in pods object; do
    apply "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: $name}, spec: {selector: {matchLabels: {app: $name}},
        template: {metadata: {labels: {app: $name}}, spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: 'keelson/demo:1'}]}}}}"
done
autoscaler() { # name, the target's type, metrics
    apply "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: $1}, spec: {scaleTargetRef: {$2, name: $1}, maxReplicas: 5,
        behavior: {scaleDown: {stabilizationWindowSeconds: 0}}, metrics: [$3]}}"
}
ten='target: {type: AverageValue, averageValue: 10}'
autoscaler pods 'apiVersion: apps/v1, kind: StatefulSet' "{type: Pods, pods: {metric: {name: requests, selector: {matchLabels: {verb: GET}}}, $ten}}"
autoscaler object 'apiVersion: apps/v1, kind: StatefulSet' "{type: External, external: {metric: {name: absent}, $ten}},
    {type: Object, object: {describedObject: {apiVersion: v1, kind: Service, name: adapter}, metric: {name: hits}, $ten}}"
autoscaler herd 'apiVersion: example.com/v1, kind: Herd' \
    "{type: External, external: {metric: {name: s0-queue, selector: {matchLabels: {scaledobject.keda.sh/name: herd}}}, $ten}}"

step "they scale up"
until_output 60 "by the pods' metric" '^2$' get statefulset/pods .spec.replicas
until_output 60 "by a Service's, although another metric fails" '^3$' get statefulset/object .spec.replicas
until_output 60 "by the sum of an external one" '^4$' get herd/herd .spec.replicas
until_output 10 "the figures" '^object +StatefulSet/object +<unknown>/10 \(avg\), (30|15|10)/10 \(avg\) ' kubectl get hpa object
until_output 10 "the event" 'SuccessfulRescale .*New size: 2; reason: pods metric requests above target' kubectl describe hpa pods
until_output 10 "the adapter's error" 'FailedGetExternalMetric .*default/absent/nil: unable to fetch metrics from external metrics API: no such series' kubectl describe hpa object

step "with a newer version of the API, they scale down unless a metric fails"
register v1beta2 custom.metrics.k8s.io 200
series v1beta2 0 1 7
until_output 60 "a pod without a value counts as fully used" '^1$' get statefulset/pods .spec.replicas
until_output 60 "the custom resource" '^2$' get herd/herd .spec.replicas
until_output 60 "the failed metric might need more" '^FailedGetExternalMetric 33[34]m$' \
    kubectl get hpa object -o 'jsonpath={.status.conditions[?(@.type=="ScalingActive")].reason} {.status.currentMetrics[1].object.current.averageValue}'
expect "so its replicas stay" '^3$' "$(get statefulset/object .spec.replicas)"

step "to zero and back"
series v1beta2 0 1 0
kubectl patch hpa herd -p '{"spec":{"minReplicas":0}}' >/dev/null || fail "minReplicas"
until_output 60 "no load" '^0$' get herd/herd .spec.replicas
expect "the condition" '^True$' "$(get hpa/herd '.status.conditions[?(@.type=="ScaledToZero")].status')"
kubectl scale statefulset object --replicas=0 >/dev/null || fail "scale"
series v1beta2 0 90 15
until_output 60 "new load" '^3$' get herd/herd .spec.replicas
until_output 60 "a user's zero" ScalingDisabled get hpa/object .status.conditions
expect "stays" '^0$' "$(get statefulset/object .spec.replicas)"

step "a changed autoscaler does not wait for its period"
began=$SECONDS
for least in 2 3 4 5; do
    kubectl patch hpa pods -p "{\"spec\":{\"minReplicas\":$least}}" >/dev/null || fail "minReplicas"
    until_output 60 "$least replicas" "^$least\$" get statefulset/pods .spec.replicas
done
((SECONDS - began < 30)) || fail "four changes took $((SECONDS - began)) s"
until_output 10 "the generation" '^5$' get hpa/pods .status.observedGeneration
echo "custom_metrics: ok"
