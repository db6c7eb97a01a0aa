#!/usr/bin/env bash
# DRA drivers on a node: claims are prepared before the sandbox and unprepared after their last pod, also across a restart of the
# agent. It also runs with E2E_RUNTIME=containerd, and with E2E_AGENT=kubelet, where containerd 1.6 ignores CDI devices. Needs root.
. tests/e2e/lib/devices.bash
disks_make
up
object() { apply "{apiVersion: resource.k8s.io/v1, kind: $1, metadata: {name: $2}, spec: {$3}}"; }
request() { echo "{name: $1, exactly: {deviceClassName: disk, selectors: [{cel: {expression: \"device.attributes['disk.example.com'].id == '$2'\"}}]}}"; }
prepared() { echo '{"requests": ["'"$1"'"], "pool": "p", "device": "'"$2"'", "cdi": ["example.com/disk='"$2"'"]}'; }
sees() { on_kubelet || expect "the devices of $1" "^$2\$" "$(inside "$1" 'echo $(for d in /dev/disk-*; do [ ! -e $d ] || head -n 1 $d; done)')"; }
count() { calls dra "$1" | grep -c "\"name\":\"$2\""; } # method, claim
slices() { kubectl get resourceslices -o name | xargs; }

step "two drivers register, and one leaves"
for name in a b c; do
    echo '{"cdiVersion": "0.5.0", "kind": "example.com/disk", "devices": [{"name": "'$name'",
        "containerEdits": {"deviceNodes": [{"path": "/dev/disk-'$name'", "hostPath": "'"${disk[$name]}"'"}]}}]}' >"/run/cdi/$name.json"
    devices+="{name: $name, attributes: {id: {string: $name}}}, "
done
health() { put dra/devices '{"devices": [{"device": {"pool": "p", "name": "a"}, "health": '"$1"', "timeout": 3600, "message": "'"${2:-}"'"}]}'; }
health 1
put old/devices '{}'
driver old v1beta1.DRAPlugin old.example.com
until_output 30 "the driver of v1beta1" '"registered":true' calls old NotifyRegistrationStatus
object ResourceSlice old "driver: old.example.com, nodeName: node-1, pool: {name: p, resourceSliceCount: 1}, devices: [{name: x}]"
object DeviceClass old "selectors: [{cel: {expression: \"device.driver == 'old.example.com'\"}}]"
object ResourceClaim old "devices: {requests: [{name: r, exactly: {deviceClassName: old}}]}"
put old/old '{}'
pod brief "$(container main '' true)" "restartPolicy: Never, resourceClaims: [{name: c, resourceClaimName: old}]"
until_output 30 "a pod finishes" '^Succeeded$' get pod/brief .status.phase
expect "its claim was unprepared before that" '^/k8s.io.kubelet.pkg.apis.dra.v1beta1.DRAPlugin/NodeUnprepareResources ' "$(calls old NodeUnprepareResources)"
driver dra v1.DRAPlugin disk.example.com
until_output 30 "the driver of v1" '"registered":true' calls dra NotifyRegistrationStatus
remove old
object ResourceSlice disks "driver: disk.example.com, nodeName: node-1, pool: {name: p, resourceSliceCount: 1}, devices: [$devices]"
object DeviceClass disk "extendedResourceName: example.com/disk, selectors: [{cel: {expression: \"device.driver == 'disk.example.com'\"}}]"

step "a pod waits until its claim is prepared"
object ResourceClaim pair "devices: {requests: [$(request first a), $(request second b)]}"
uses="resourceClaims: [{name: c, resourceClaimName: pair}]"
pod one "$(container all 'resources: {claims: [{name: c}]}'), $(container part 'resources: {claims: [{name: c, request: first}]}'), $(container none)" "$uses"
until_output 30 "the driver's error" \
    '^FailedPrepareDynamicResources Failed to prepare dynamic resources: prepare dynamic resources: NodePrepareResources failed for ResourceClaim pair: the device is warming up$' events one
expect "its sandbox" '^$' "$(get pod/one .status.podIP)"
put dra/pair "{\"devices\": [$(prepared first a), $(prepared second b)]}"
on_kubelet && kubectl annotate pod one retry=now >/dev/null # instead of in 90 seconds
runs one
sees one/all 'disk a disk b'
sees one/part 'disk a'
sees one/none ''
cannot_open one/none a
cannot_open one/part b
expect "the pod resources API" '^\["pair","default","disk.example.com","p","a","example.com/disk=a"\]$' \
    "$(pod_resources dra Get one | jq -c '.pods[0].containers[0].claims[] | [.claim, .namespace, (.resources[0] | .driver, .pool, .device, .cdi[].name)]')"

if ! on_kubelet; then # 1.34 does not report it
    step "the health of devices"
    status() { get pod/one ".status.containerStatuses[?(@.name==\"$1\")].allocatedResourcesStatus" | jq -r '[.[] | .name, (.resources[] | .resourceID, .health, .message // empty)] | join(" ")'; }
    until_output 20 "as reported" '^claim:c example.com/disk=a Healthy example.com/disk=b Unknown$' status all
    health 2 "too hot"
    until_output 20 "a failure" '^claim:c/first example.com/disk=a Unhealthy too hot$' status part
    expect "each driver's version" '^/v1alpha1.DRAResourceHealth/.* /v1.DRAResourceHealth/' \
        "$(calls old NodeWatchResources | head -n 1) $(calls dra NodeWatchResources)"
fi

step "a second pod shares the claim"
before=$(count NodePrepareResources pair)
pod two "$(container main 'resources: {claims: [{name: c, request: second}]}')" "$uses"
runs two
sees two/main 'disk b'
expect "it is prepared once" "^$before\$" "$(count NodePrepareResources pair)"

if ! on_kubelet; then
    step "an extended resource, whose claim the scheduler creates"
    pod extended "$(container main 'resources: {limits: {example.com/disk: 1}}'), $(container none)"
    until_output 20 "the claim" . get pod/extended .status.extendedResourceClaimStatus.resourceClaimName
    claim=$(get pod/extended .status.extendedResourceClaimStatus.resourceClaimName)
    put "dra/$claim" "{\"devices\": [$(prepared "$(get pod/extended '.status.extendedResourceClaimStatus.requestMappings[0].requestName')" c)]}"
    runs extended
    sees extended/main 'disk c'
    sees extended/none ''

    step "that pod is deleted by force while no agent runs"
    read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
    kill -STOP "$agent" && kubectl delete pod extended --force >/dev/null 2>&1 || fail "delete"
    kill_agent
    until_output 30 "its claim is unprepared" '^1$' count NodeUnprepareResources "$claim"
fi

step "the last pod unprepares the claim"
remove one
expect "while a pod uses it" '^0$' "$(count NodeUnprepareResources pair)"
expect "restarts" '^0$' "$(get pod/two '.status.containerStatuses[0].restartCount')"
remove two
expect "afterwards" '^1$' "$(count NodeUnprepareResources pair)"

if ! on_kubelet; then
    step "a new agent prepares the claim again for a new sandbox"
    pod again "$(container main 'resources: {claims: [{name: c, request: first}]}')" "$uses"
    runs again
    before=$(count NodePrepareResources pair)
    kill_agent
    until_output 30 "the agent has the pod" '^disk a$' inside again/main 'head -n 1 /dev/disk-a'
    kill -9 "$(<"$CLUSTER_DIR/data/node-1/run/$(get pod/again .metadata.uid)/sandbox/pid")" || fail "end the sandbox"
    until_output 60 "the container restarts" '^1 true$' get pod/again '..restartCount} {..containerStatuses[0].ready'
    expect "the calls" "^$((before + 1))\$" "$(count NodePrepareResources pair)"
    remove again
fi

step "a claim from a template"
object ResourceClaimTemplate own "spec: {devices: {requests: [$(request r a)]}}"
pod three "$(container main 'resources: {claims: [{name: c}]}')" "resourceClaims: [{name: c, resourceClaimTemplateName: own}]"
until_output 20 "the claim" . get pod/three '.status.resourceClaimStatuses[0].resourceClaimName'
claim=$(get pod/three '.status.resourceClaimStatuses[0].resourceClaimName')
put "dra/$claim" "{\"devices\": [$(prepared r a)]}"
on_kubelet && kubectl annotate pod three retry=now >/dev/null
runs three
sees three/main 'disk a'
remove three
until_true 20 "the claim is deleted" is_gone resourceclaim "$claim"

step "a pod is deleted while its driver hangs"
put dra/hang-NodePrepareResources ''
before=$(count NodePrepareResources pair) unprepared=$(count NodeUnprepareResources pair)
pod stuck "$(container main)" "$uses"
until_output 20 "the call" "^$((before + 1))\$" count NodePrepareResources pair
remove stuck
until_output 60 "what it may have prepared is unprepared" "^$((unprepared + 1))\$" count NodeUnprepareResources pair

step "the slices of the driver that has left are removed"
until_output 60 "the slices" '^resourceslice.resource.k8s.io/disks$' slices
echo "dra_drivers: all of it holds"
