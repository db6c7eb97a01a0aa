#!/usr/bin/env bash
# Device plugins, from their registration to device nodes in containers; CDI; the pod resources API; restarts of the agent and of the
# plugin. It also runs with E2E_RUNTIME=containerd and with E2E_AGENT=kubelet. Needs root.
. tests/e2e/lib/devices.bash
disks_make
mount --mkdir -t tmpfs guarded /run/guarded && mount -o remount,bind,ro,nosuid /run/guarded || fail "mount"
up
health() { put plugin/devices '{"devices": [{"id": "a", "health": "'"$1"'"}, {"id": "b", "health": "'"$2"'", "topology": {"nodes": [{"id": 1}]}}, {"id": "c", "health": "Unhealthy"}]}'; }
amounts() { kubectl get node node-1 -o json | jq -r --arg r "example.com/$1" '.status | "\(.capacity[$r]) \(.allocatable[$r])"'; }
wants() { echo "resources: {limits: {example.com/${2:-disk}: $1}}"; }
held() { pod_resources plugin List | jq -r '[.pods[] | .name as $p | .containers[] | .name as $c | .devices[]? | "\($p)/\($c)=\(.ids[])"] | sort | join(" ")'; }

step "a plugin registers at kubelet.sock"
health Healthy Healthy
put plugin/preferred '{"container": {"ids": ["b"]}}'
put tools/version 7
inert=' /opt/inert tmpfs ro,nosuid,noexec'
# The CRI has no mount options, and only runc 1.1 keeps those of the host.
! on_containerd || [[ $(runc --version) == 'runc version 1.1.'* ]] || inert=' /opt/inert tmpfs ro,relatime'
for name in a b; do
    put "plugin/$name" '{"envs": {"DISK": "'$name'", "OWN": "plugin"},
        "mounts": [{"container": "/opt/tools", "host": "'"$work/tools"'", "read_only": true},
        {"container": "/opt/inert", "host": "/run/inert"}, {"container": "/opt/guarded", "host": "/run/guarded"},
        {"container": "/opt/programs", "host": "/run/inert", "read_only": true}],
        "devices": [{"container": "/dev/disk", "host": "'"${disk[$name]}"'", "permissions": "r"}, {"container": "/dev/control", "host": "/dev/zero", "permissions": "rw"}]}'
done
driver plugin plugin example.com/disk
until_output 30 "capacity and allocatable" '^3 2$' amounts disk
expect "GetAllocatableResources" '^\[\["a",null\],\["b",1\]\]$' "$(pod_resources plugin GetAllocatableResources | jq -c '[.devices[] | [.ids[], .topology.nodes[0].id]] | sort')"

step "a container gets the preferred device, which its init container had before"
pod one "$(container main "$(wants 1), env: [{name: OWN, value: pod}]"), $(container other)" "initContainers: [$(container init "$(wants 1)" 'head -n 1 /dev/disk')]"
runs one
expect "the init container's device" '^disk b$' "$(kubectl logs one -c init)"
expect "device, variables and mount" '^disk b b pod 7$' "$(inside one/main 'test -c /dev/control && echo $(head -n 1 /dev/disk) $DISK $OWN $(cat /opt/tools/version)')"
expect "a write to the device" 'Operation not permitted' "$(inside one/main 'echo >/dev/disk')"
expect "a write to the mount" 'Read-only file system' "$(inside one/main 'touch /opt/tools/new')"
expect "a mount keeps the host's options" "$inert" "$(inside one/main 'cat /proc/mounts')"
expect "but not one that asks to be read-only" ' /opt/programs tmpfs ro,relatime' "$(inside one/main 'cat /proc/mounts')"
if on_containerd; then
    id=$(get pod/one '.status.containerStatuses[0].containerID')
    expect "a read-only mount of the host, for any version of runc" '"ro"' "$(containerd_ask node-1 containers info \
        "${id#*//}" | jq '.Spec.mounts[] | select(.destination == "/opt/guarded").options')"
fi
expect "the other container" '^nothing$' "$(inside one/other 'test ! -e /dev/disk -a ! -e /opt/tools && echo ${DISK:-nothing}')"
cannot_open one/other b
cannot_open one/main a
expect "the calls" '^GetPreferredAllocation Allocate Allocate PreStartContainer PreStartContainer$' "$(grep -oE 'GetPreferredAllocation|Allocate|PreStartContainer' "$work/plugin/calls" | xargs)"
expect "the choice" '"ids":\["(a","b|b","a)"\],"size":1' "$(calls plugin GetPreferredAllocation)"

step "devices run out"
pod two "$(container main "$(wants 1)")"
runs two
expect "the remaining device" '^disk a$' "$(inside two/main 'head -n 1 /dev/disk')"
expect "List" '^one/main=b two/main=a$' "$(held)"
expect "Get" '"name":"two".*"resource":"example.com/disk","ids":\["a"\]' "$(pod_resources plugin Get two)"
expect "Get of an unknown pod" 'pod none in namespace default not found' "$(pod_resources plugin Get none 2>&1)"
pod three "$(container main "$(wants 1)")"
until_output 20 "the scheduler" 'Insufficient example.com/disk' events three
pod bound "$(container main "$(wants 1)")" "nodeName: node-1"
until_output 20 "a pod that skipped the scheduler" \
    '^Failed UnexpectedAdmissionError Pod was rejected: Allocate failed due to requested number of devices unavailable for example.com/disk. Requested: 1, Available: 0, which is unexpected$' \
    kubectl get pod bound -o 'jsonpath={.status.phase} {.status.reason} {.status.message}'

expect "the older pod resources API" '"ids":\["b"\]' "$(pod_resources plugin /v1alpha1.PodResourcesLister/List)"

step "a device fails and recovers"
status() { get pod/one '.status.containerStatuses[?(@.name=="main")].allocatedResourcesStatus' | jq -r '.[] | "\(.name) \(.resources[] | "\(.resourceID) \(.health)")"'; }
health Healthy Unhealthy
until_output 30 "allocatable" '^3 1$' amounts disk
on_kubelet || until_output 20 "the pod's status" '^example.com/disk b Unhealthy$' status # 1.34 does not report it
health Healthy Healthy
until_output 30 "allocatable" '^3 2$' amounts disk
on_kubelet || until_output 20 "the pod's status" '^example.com/disk b Healthy$' status

if ! on_kubelet; then # whose checkpoint does not outlive it in this setup
    step "the agent restarts"
    rm "$work/plugin/calls"
    kill_agent
    until_true 30 "the plugin has registered again" calls plugin ListAndWatch
    until_output 20 "the assignments" '^one/main=b two/main=a$' held
    refuse_output "the calls" Allocate cat "$work/plugin/calls"
fi
remove two
runs three
expect "the device that became free" '^disk a$' "$(inside three/main 'head -n 1 /dev/disk')"
expect "restarts" '^0 0$' "$(get pod/one '.status.containerStatuses[*].restartCount')"

step "the plugin restarts"
remove plugin
until_output 30 "nothing is allocatable" '^3 0$' amounts disk
expect "a running container" '^disk b$' "$(inside one/main 'head -n 1 /dev/disk')"
rm "$work/plugin/calls"
driver plugin plugin example.com/disk
until_output 30 "allocatable" '^3 2$' amounts disk
inside one/main 'touch /tmp/exit'
until_output 40 "the container restarts" '^1 true$' kubectl get pod one -o 'jsonpath={range .status.containerStatuses[?(@.name=="main")]}{.restartCount} {.ready}{end}'
expect "its device" '^disk b$' "$(inside one/main 'head -n 1 /dev/disk')"
expect "the hook" '"ids":\["b"\]' "$(calls plugin PreStartContainer)"
refuse_output "the calls" Allocate cat "$work/plugin/calls"

if ! on_kubelet; then # 1.34 forgets the first plugin
    step "a second plugin of that resource comes and goes"
    put surge/devices '{"devices": [{"id": "a", "health": "Healthy"}]}'
    driver surge registry-plugin example.com/disk
    until_output 30 "its devices" '^1 1$' amounts disk
    remove surge
    until_output 30 "those of the first" '^3 2$' amounts disk
fi

step "errors"
remove three
if ! on_kubelet; then
    pod fails "$(container main "$(wants 1)" 'until [ -e /tmp/exit ]; do sleep 0.2; done; false')" 'restartPolicy: Never'
    runs fails
    inside fails/main 'touch /tmp/exit'
    until_output 40 "a failed pod keeps its devices' health" '^Failed Healthy$' get pod/fails '.status.phase} {..health'
fi
rm "$work/plugin/a"
pod refused "$(container main "$(wants 1)")"
until_output 20 "Allocate fails" '^Pod was rejected: Allocate failed due to rpc error: code = Internal desc = no such device, which is unexpected$' get pod/refused .status.message
put invalid/devices '{}'
driver invalid plugin kubernetes.io/invalid
until_output 20 "a reserved name" 'the ResourceName "kubernetes.io/invalid" is invalid' kubectl logs invalid

step "a plugin registers in a subdirectory of plugins_registry"
inside plugin/main 'mkdir /var/lib/kubelet/plugins_registry/vendor' || fail "mkdir"
put second/devices '{"devices": [{"id": "c", "health": "Healthy"}]}'
put second/c '{"cdi": [{"name": "example.com/card=c"}]}'
subdirectory=/vendor driver second registry-plugin example.com/card
until_output 30 "capacity and allocatable" '^1 1$' amounts card
! on_kubelet || { echo "device_plugins: all of it holds" && exit; } # containerd 1.6 has no CDI

step "its devices are those of CDI"
spec() { # more edits
    cat >/run/cdi/card.yaml <<YAML
cdiVersion: 0.7.0
kind: example.com/card
containerEdits:
  env: [VENDOR=example]
  mounts: [{hostPath: $work/tools, containerPath: /opt/tools, options: [ro, bind]},
    {hostPath: /run/inert, containerPath: /opt/inert, options: [bind]}]
devices:
- name: c
  containerEdits:
    deviceNodes: [{path: /dev/card, hostPath: ${disk[c]}, permissions: rw}]
    additionalGids: [44]
    ${1:-}
YAML
}
pod cdi "$(container main "$(wants 1 card), securityContext: {runAsUser: 1000, runAsGroup: 1000}")"
until_output 20 "without a spec" 'CDI device injection failed: unresolvable CDI devices example.com/card=c' events cdi
remove cdi
spec
pod cdi "$(container main "$(wants 1 card), securityContext: {runAsUser: 1000, runAsGroup: 1000}")"
runs cdi
expect "the edits" '^disk c example 7 1000 44$' "$(inside cdi/main 'echo $(head -n 1 /dev/card) $VENDOR $(cat /opt/tools/version) $(id -G)')"
applies_specs() { on_containerd && [[ ! $(get node/node-1 .status.nodeInfo.containerRuntimeVersion) =~ //v?1\. ]]; }
! applies_specs || inert=' /opt/inert tmpfs ro,nosuid,noexec' # it passes only the spec's options
expect "a mount keeps the host's options" "$inert" "$(inside cdi/main 'cat /proc/mounts')"
remove cdi
# As nvidia-cdi-hook does, the hook finds the root through the bundle, and writes to it.
hook='cd $(jq -r .bundle) && cd $(jq -r .root.path config.json) && ln -s libcuda.so.1 libcuda.so && echo cache >etc/ld.so.cache'
spec "hooks: [{hookName: createContainer, path: /bin/sh, args: [sh, -c, '$hook'], env: ['PATH=$PATH']}]"
pod hooked "$(container main "$(wants 1 card), securityContext: {readOnlyRootFilesystem: true}")"
if on_containerd && ! applies_specs; then
    until_output 20 "a hook is refused" 'the CDI hook /bin/sh needs a container runtime with CDI' events hooked
else
    runs hooked
    expect "what the hook wrote" '^libcuda.so.1 cache$' "$(inside hooked/main 'echo $(readlink /libcuda.so) $(cat /etc/ld.so.cache)')"
    expect "the root" 'Read-only file system' "$(inside hooked/main 'touch /x')"
    remove hooked
fi
if ! on_containerd; then
    pod mapped "$(container main "$(wants 1 card), tty: true, securityContext: {readOnlyRootFilesystem: true}")" "hostUsers: false"
    runs mapped
    expect "a hook in a user namespace" '^libcuda.so.1 .*Read-only file system' "$(inside mapped/main 'echo $(readlink /libcuda.so; touch /x 2>&1)')"
    expect "in a user namespace" '^example 7$' "$(inside mapped/main 'test -b /dev/card && echo $VENDOR $(cat /opt/tools/version)')"
fi
echo "device_plugins: all of it holds"
