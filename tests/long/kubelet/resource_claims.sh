#!/usr/bin/env bash
# Dynamic resource allocation without node agents: claims from kubectl to bound pods, and back to free devices. The
# same allocations are expected of keelson's scheduler and of the unmodified kube-scheduler 1.37 on the same master.
peer=$(tests/support/kube_apiserver.sh 1.37.3) || { echo "$peer" && exit 1; } # downloads, so before lib.sh
. tests/e2e/lib/lib.sh
apply() { kubectl apply -f - >/dev/null <<<"# YAML, although it begins like JSON"$'\n'"$1" || fail "apply: $1"; }
object() { printf '{apiVersion: resource.k8s.io/v1, kind: %s, metadata: {name: %s}, spec: {%s}}\n---\n' "$@"; }
slice() { object ResourceSlice "$1" "driver: example.com, pool: {name: $1, generation: ${3:-1}, resourceSliceCount: 1}, $2"; }
claim() { object ResourceClaim "$1" "devices: {requests: [$2], constraints: [${3:-}]}"; }
pod() { # name, more of the spec, resources. It tolerates that the nodes have no heartbeat.
    printf '{apiVersion: v1, kind: Pod, metadata: {name: %s}, spec: {schedulerName: %s, tolerations: [{operator: Exists}], %s containers: [{name: c, image: x, resources: {%s}}]}}\n---\n' "$1" "$scheduler" "$2" "${3:-}"
}
user() { pod "$1" "resourceClaims: [{name: a, resourceClaimName: ${2:-$1}}],"; }
get() { kubectl get "$1" -o "jsonpath={$2}"; }
on() { until_output 20 "$1 is on $2" "^$2\$" get "pod/$1" .spec.nodeName; }
has() { expect "the devices of $1" "^$2\$" "$(get "resourceclaim/$1" '.status.allocation.devices.results[*].device')"; }
remove() { kubectl delete pod --force "$@" >/dev/null 2>&1 || fail "delete $*"; }
none_left() { remove --all && kubectl delete resourceclaims --all --timeout=20s >/dev/null || fail "the claims stay"; }
gpu() { echo "{name: $1, attributes: {numa: {int: $2}, model: {string: $3}}${4:-}}"; }
model() { echo "deviceClassName: gpu, selectors: [{cel: {expression: \"device.attributes['example.com'].model == '$1'\"}}]"; }

step "up"
out=$(keelson up --masters 1 --nodes 0 2>&1) || fail "keelson up: $out"
until_true 20 "the default account" kubectl get serviceaccount default
scheduler=default-scheduler
for node in n1 n2; do
    apply "{apiVersion: v1, kind: Node, metadata: {name: $node}, status: {allocatable: {cpu: 4, memory: 8Gi, pods: 99}, conditions: [{type: Ready, status: 'True'}]}}"
done
apply "$(
    object DeviceClass gpu "extendedResourceName: example.com/gpu, selectors: [{cel: {expression: \"device.driver == 'example.com'\"}}]"
    slice n1 "nodeName: n1, devices: [$(gpu a0 0 small), $(gpu a1 1 small), $(gpu a2 1 small)]"
    slice n2 "nodeName: n2, devices: [$(gpu b0 0 large), $(gpu b1 1 large)]"
    object ResourceClaimTemplate large "spec: {devices: {requests: [{name: r, exactly: {$(model large), allocationMode: All}}]}}"
)"

both_can() {
    apply "$(
        claim pair '{name: r, exactly: {deviceClassName: gpu, count: 2}}' '{matchAttribute: example.com/numa}'
        user pair && user sharer pair
        pod first 'resourceClaims: [{name: a, resourceClaimTemplateName: large}],'
    )"
    on pair n1 && on sharer n1 && on first n2
    has pair 'a1 a2'
    generated=$(get pod/first '.status.resourceClaimStatuses[0].resourceClaimName')
    has "$generated" 'b0 b1'
    apply "$(claim second "{name: r, firstAvailable: [{name: big, $(model large)}, {name: little, $(model small)}]}" && user second)"
    on second n1 && has second a0
    apply "$(claim large "{name: r, exactly: {$(model large)}}" && user large)"
    until_output 20 "no device is left" '2 cannot allocate all claims' get pod/large '.status.conditions[0].message'
    [ "$scheduler" = real ] || until_output 20 "the explanation" \
        'n2 +request r of claim large needs 1 device of class gpu: 2 on the node, 2 of the class, 2 selected, 2 in use, 0 free' keelson why resourceclaim/large
    kubectl patch pod first --subresource=status -p '{"status":{"phase":"Succeeded"}}' >/dev/null || fail "the pod's end"
    on large n2 && has large b0
    until_true 20 "the generated claim is deleted" is_gone resourceclaim "$generated"
    remove pair sharer
    until_output 20 "the claim is free" '^\{\}$' kubectl get resourceclaim pair -o 'jsonpath={.status}{.metadata.finalizers}'
    none_left
}

step "keelson's scheduler"
both_can

step "extended resources, quota, selector errors, shares and counters"
apply "$(
    echo '{apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {gpu.deviceclass.resource.k8s.io/devices: 50}}}' && echo ---
    object DeviceClass other "selectors: [{cel: {expression: \"device.driver == 'other.com'\"}}]"
    object ResourceSlice counters "driver: other.com, allNodes: true, pool: {name: p, generation: 1, resourceSliceCount: 2}, sharedCounters: [{name: s, counters: {m: {value: 8}}}]"
    takes='consumesCounters: [{counterSet: s, counters: {m: {value: 5}}}]'
    object ResourceSlice parts "driver: other.com, allNodes: true, pool: {name: p, generation: 1, resourceSliceCount: 2}, devices: [{name: x, $takes}, {name: z, $takes},
        {name: nic, allowMultipleAllocations: true, capacity: {rate: {value: 10, requestPolicy: {default: 4, validValues: [4, 8]}}}}]"
)"
until_output 20 "the quota counts" 'devices":"0"' get resourcequota/q .status.used
apply "$(
    pod extended '' 'limits: {example.com/gpu: 3}'
    claim broken "{name: r, exactly: {deviceClassName: other, selectors: [{cel: {expression: \"device.attributes['a.com'].b\"}}]}}" && user broken
    claim parts '{name: r, exactly: {deviceClassName: other, count: 2}}, {name: s, exactly: {deviceClassName: other, capacity: {requests: {rate: 3}}}}' && user parts
)"
on extended n1 && on parts 'n[12]' && has parts 'x nic nic'
has "$(get pod/extended .status.extendedResourceClaimStatus.resourceClaimName)" 'a0 a1 a2'
expect "the shares" '^4 4$' "$(get resourceclaim/parts '.status.allocation.devices.results[*].consumedCapacity.rate')"
until_output 20 "the error" 'CEL runtime error.*"observedGeneration":1,"reason":"SchedulerError"' get pod/broken .status.conditions
until_output 20 "the quota is charged" 'devices":"3"' get resourcequota/q .status.used

step "a NoExecute taint evicts"
apply "$(slice n1 "nodeName: n1, devices: [$(gpu a0 0 small ', taints: [{key: hot, effect: NoExecute}]'), $(gpu a1 1 small), $(gpu a2 1 small)]" 2)"
until_output 20 "the eviction" DeletionByDeviceTaintManager get pod/extended .status.conditions
none_left
until_output 20 "the quota is released" 'devices":"0"' get resourcequota/q .status.used

step "binding conditions: a failure moves the claim, and success binds the pod"
conditions=', bindingConditions: [Attached], bindingFailureConditions: [Broken]'
report() { kubectl patch resourceclaim slow --subresource=status --type=merge -p "{\"status\":{\"devices\":[{\"driver\":\"example.com\",\"pool\":\"slow\",\"device\":\"$1\",
    \"conditions\":[{\"type\":\"$2\",\"status\":\"True\",\"reason\":\"Test\",\"message\":\"\",\"lastTransitionTime\":\"2026-01-01T00:00:00Z\"}]}]}}" >/dev/null || fail "$2"; }
apply "$(slice slow "nodeName: n1, devices: [$(gpu s0 0 slow "$conditions")]" && claim slow "{name: r, exactly: {$(model slow)}}" && user slow)"
until_output 20 "the nomination" '^n1$' get pod/slow .status.nominatedNodeName
apply "$(slice slow "nodeName: n1, devices: [$(gpu s1 0 slow "$conditions")]" 2)"
report s0 Broken
until_output 20 "another device" '^s1$' get resourceclaim/slow '.status.allocation.devices.results[0].device'
expect "the pod waits" '^$' "$(get pod/slow .spec.nodeName)"
report s1 Attached
on slow n1
none_left

step "kube-scheduler 1.37"
kubectl delete resourceslices slow counters parts >/dev/null || fail "the slices"
apply "$(slice n1 "nodeName: n1, devices: [$(gpu a0 0 small), $(gpu a1 1 small), $(gpu a2 1 small)]" 3)"
scheduler=real
kubectl config view --raw -o json | sed 's/"user": {/"user": {"as": "system:kube-scheduler",/' >"$work/real.kubeconfig"
cat >"$work/real.yaml" <<END
# YAML
{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration, profiles: [{schedulerName: real}],
 leaderElection: {leaderElect: false}, clientConnection: {kubeconfig: $work/real.kubeconfig}}
END
"$peer/kube-scheduler" --config "$work/real.yaml" --secure-port 0 >"$work/kube-scheduler.log" 2>&1 &
helpers+=("$!")
both_can
