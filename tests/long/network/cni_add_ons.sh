#!/usr/bin/env bash
# What Istio's CNI, Multus, Filebeat and Flannel need of an installed host, with Debian's plugins in their place. With
# E2E_RUNTIME=containerd the same is required of containerd. The host is a PID and mount namespace. Needs root.
[ $$ = 1 ] || exec unshare --pid --kill-child --mount-proc --net bash "$0"
export KEELSON_ISOLATED=1 CONTAINERD_ON_HOST=1
. tests/e2e/lib/lib.sh
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
export KEELSON_IMAGES=$PWD/build/images
for directory in /run /var/log /var/lib; do mount -t tmpfs none $directory || fail "mount $directory"; done
cover /etc /opt /usr/lib/cni
rm -rf /etc/cni /opt/cni && mkdir -p /etc/cni/net.d /opt/cni/bin && mount --make-rshared / || fail "a host"
{ ip link set lo up && ip link add lan type bridge && ip addr add 172.29.0.1/24 dev lan && ip link set lan up &&
    ip route add default via 172.29.0.254; } || fail "an address"
own=/etc/cni/net.d/10-keelson.conflist

cat >/opt/cni/bin/mesh <<SH
#!/bin/sh
conf=\$(cat) pod=\${CNI_ARGS##*K8S_POD_NAME=}
echo "\$CNI_NETNS \$(nsenter --net="\$CNI_NETNS" ip -br -4 addr show eth0)" >>"$work/\${pod%%;*}.\$CNI_COMMAND"
[ "\$CNI_COMMAND" = ADD ] || exit 0
[ "\${pod%%;*}" != refused ] || { echo '{"code": 100, "msg": "the mesh refuses it"}' && exit 1; }
echo "\$conf" | jq .prevResult
SH
chmod +x /opt/cni/bin/mesh
! on_containerd || cp /opt/cni/bin/mesh /usr/lib/cni # it has only one directory

create() { # name, more of its spec, more of its container
    kubectl create -f - >/dev/null <<<"---
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {nodeName: ${node:-solo}, terminationGracePeriodSeconds: 0, tolerations: [{operator: Exists}],
  ${2:+$2,} containers: [{name: main, image: 'keelson/demo:1', ${3:+$3,} command: [sleep, '1000']}]}}" || fail "create $1"
}
runs() { kubectl wait --for condition=Ready "pod/$1" --timeout "$((30 * patience))s" >/dev/null || fail "$1 does not run: $(kubectl describe pod "$1")"; }
pod() { create "$@" && runs "$1"; }
field() { kubectl get pod "$1" -o "jsonpath={$2}"; }
remove() {
    local uid
    uid=$(field "$1" .metadata.uid) && kubectl delete pod "$1" >/dev/null || fail "delete $1"
    until_true 20 "$1 is removed" test ! -e "$CLUSTER_DIR/data/node/run/$uid"
}
network() { # name, subnet
    jq -n --arg name "$1" --arg subnet "$2" '{cniVersion: "0.4.0", $name, type: "ptp", ipMasq: true, ipam: {type: "host-local", $subnet}}'
}
put() { cat >"$work/next" && cp "$work/next" "$1.new" && mv "$1.new" "$1"; }
names() { ls /run/netns; }
has_names() { [ "$(names | wc -l) $(grep -o ' /run/netns/cni-[^ ]*' /proc/self/mountinfo | sort -u | wc -l)" = "$1 $1" ]; }
restart_agent() { keelson stop node >/dev/null && keelson start node >/dev/null && until_true 30 "the agent is back" kubectl exec agent -- true; }

if ! on_containerd; then
    step "a node of keelson up has its own directories"
    out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
    node=node-1 pod sees "volumes: [{name: a, hostPath: {path: /etc/cni/net.d}}, {name: b, hostPath: {path: /run/netns}}]" \
        "volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /b}]"
    expect "a pod's view" "^10-keelson.conflist cni-[-0-9a-f]+$" "$(kubectl exec sees -- sh -c 'ls /a; ls /b' | xargs)"
    refuse_output "the machine's" "keelson|cni-" ls /etc/cni/net.d/ /run/netns
    keelson down >/dev/null && rm -rf "$CLUSTER_DIR" || fail "down"
fi

step "the default network is a file, and an old cluster's file does not replace it"
on_containerd || network old 10.88.0.0/24 >/etc/cni/net.d/05-old.conf
out=$(keelson init --host solo --pods 2>&1) || fail "init: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
expect "its plugins" "^bridge bandwidth$" "$(jq -r '[.plugins[].type] | join(" ")' $own)"
pod agent "volumes: [{name: v, hostPath: {path: /var/run/netns, type: DirectoryOrCreate}}]" \
    "securityContext: {privileged: true}, volumeMounts: [{name: v, mountPath: /names, mountPropagation: HostToContainer}]"
expect "a pod's address" '^10\.244\.' "$(field agent .status.podIP)"
on_containerd || expect "the warning" "ignoring a CNI configuration .*05-old.conf" "$(cat "$CLUSTER_DIR"/logs/node.nodeagent.log)"

step "Filebeat: one ID in the status, the log link, the cgroup and the metrics"
id=$(field agent '.status.containerStatuses[0].containerID')
expect "the status" '^[a-z]+://[0-9a-f]{64}$' "$id"
id=${id#*://}
[ -e "/var/log/containers/agent_default_main-$id.log" ] || fail "the links: $(ls /var/log/containers)"
expect "the cgroup" "/kubepods/besteffort/pod$(field agent .metadata.uid)/$id$" "$(kubectl exec agent -- cat /proc/1/cgroup)"
expect "cAdvisor's name" "^container_cpu_usage_seconds_total.*name=\"$id\"" "$(kubectl get --raw /api/v1/nodes/solo/proxy/metrics/cadvisor)"

step "Istio: a chained plugin gets a named namespace, which a running pod can enter"
jq '.plugins += [{type: "mesh"}, {type: "tuning", sysctl: {"net.core.somaxconn": "777"}}]' $own | put $own
restart_agent
pod web
address=$(field web .status.podIP)
expect "ADD" "^/var/run/netns/cni-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12} eth0.* $address/" "$(cat "$work/web.ADD")"
read -r path _ <"$work/web.ADD"
expect "Debian's plugin" "^777$" "$(kubectl exec web -- cat /proc/sys/net/core/somaxconn)"
expect "on the host" " $address/" "$(ip -n "${path##*/}" -br -4 addr)"
namespace=$(kubectl exec web -- readlink /proc/self/ns/net)
expect "in the other pod" "^${namespace//[^0-9]/}$" "$(kubectl exec agent -- stat -c %i "/names/${path##*/}")"

step "a failed ADD leaves no name"
create refused
until_output 20 "it is reported" "the mesh refuses it" kubectl get events --field-selector involvedObject.name=refused
remove refused
expect "its DEL" "^$(head -n 1 "$work/refused.ADD" | cut -d' ' -f1) eth0" "$(cat "$work/refused.DEL")"
has_names 2 || fail "names: $(
    names
    grep netns /proc/self/mountinfo
)"

if ! on_containerd; then
    step "a pod with a user namespace"
    pod users "hostUsers: false, automountServiceAccountToken: false"
    remove users
    expect "its DEL" "^/var/run/netns/cni-.* eth0" "$(cat "$work/users.DEL")"
fi

step "DEL has the configuration and the namespace of the ADD"
jq '.plugins |= .[:3]' $own | put $own
! on_containerd || jq '.plugins += [{type: "mesh"}]' $own | put $own # containerd uses the current configuration
remove web
expect "DEL" "^$path eth0.* $address/" "$(head -n 1 "$work/web.DEL")"
has_names 1 || fail "names: $(
    names
    grep netns /proc/self/mountinfo
)"

step "Multus: an earlier file wins, and its plugins clean up after the sandbox and the agent were killed"
network wrapper 10.89.0.0/24 | put /etc/cni/net.d/00-multus.conf
pod wrapped
expect "its address" '^10\.89\.0\.' "$(field wrapped .status.podIP)"
expect "its rule" "POSTROUTING -s 10.89.0.2/" "$(iptables -t nat -S)"
sandbox=$(cat "$CLUSTER_DIR/data/node/run/$(field wrapped .metadata.uid)/sandbox/pid")
keelson stop node >/dev/null && kill -9 "$sandbox" || fail "stop"
until_true 10 "the sandbox has exited" test ! -e "/proc/$sandbox/ns/net"
keelson start node >/dev/null || fail "start"
remove wrapped
refuse_output "its rule" "10\.89\.0\." iptables -t nat -S
has_names 1 || fail "names: $(
    names
    grep netns /proc/self/mountinfo
)"
rm -f /etc/cni/net.d/0*

if ! on_containerd; then
    step "after a reboot that keeps /run, and with a read-only directory, pods get the built-in network"
    old=$(names)
    keelson kill node >/dev/null && umount "/run/netns/$old" && mv $own "$work/own" || fail "kill"
    mount --bind -o ro /etc/cni/net.d /etc/cni/net.d && keelson start node >/dev/null || fail "start"
    until_output 60 "the pod restarts" "^1 true$" field agent '.status.containerStatuses[0].restartCount} {.status.containerStatuses[0].ready'
    has_names 1 && [ "$(names)" != "$old" ] || fail "names: $(names)"
    umount /etc/cni/net.d && mv "$work/own" $own || fail "umount"
fi

step "Flannel: with the pod network none, the Node waits for a file"
echo "podNetwork: none" >"$work/change.yaml"
keelson config show | sed '/^podNetwork:/d' >>"$work/change.yaml"
out=$(keelson config apply "$work/change.yaml" 2>&1) || fail "apply: $out"
[ ! -e $own ] || fail "the file of the built-in network stays"
missing="container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady message:Network plugin returns error: cni plugin not initialized"
ready() { kubectl get node solo -o json | jq -r '.status.conditions[] | select(.type == "Ready") | "\(.status) \(.reason) \(.message)"'; }
until_output 20 "the Node is not Ready" "^False KubeletNotReady $missing$" ready
create waiting
until_output 20 "a pod waits" "NetworkNotReady .*network is not ready: $missing" kubectl get events --field-selector involvedObject.name=waiting
pod flannel "hostNetwork: true, volumes: [{name: v, hostPath: {path: /etc/cni/net.d}}]" "volumeMounts: [{name: v, mountPath: /etc/cni/net.d}]"
network cbr0 10.90.0.0/24 | kubectl exec -i flannel -- sh -c 'cd /etc/cni/net.d && cat >new && mv new 10-flannel.conf' || fail "the file"
until_output 20 "the Node is Ready" "^True " ready
runs waiting
expect "its address" '^10\.90\.0\.' "$(field waiting .status.podIP)"

step "keelson down removes the names and only its own file"
! on_containerd || for name in agent flannel waiting; do remove $name; done # its sandboxes outlast the node
ip netns add other || fail "ip netns add"
keelson down --yes >/dev/null || fail "down"
expect "names" "^other$" "$(names | xargs)"
expect "files" "^10-flannel.conf$" "$(ls /etc/cni/net.d)"
rm -rf /etc/cni/net.d/* "$CLUSTER_DIR"
out=$(keelson init --host solo --pods 2>&1) || fail "init: $out"
[ -e $own ] && keelson down --yes >/dev/null && [ ! -e $own ] || fail "files: $(ls /etc/cni/net.d)"
out=$(keelson init --host solo --pods --pod-network none 2>&1) || fail "init without a network: $out"
expect "a new Node without a network" "^False KubeletNotReady $missing$" "$(ready)"
