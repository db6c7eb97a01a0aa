#!/usr/bin/env bash
# Stands in place of the node agent's program: Kubernetes' own, $KUBELET, with what ours would have got, on the node's containerd
# (containerd_node.sh).
set -euo pipefail
declare -A flag
while [ $# -gt 0 ]; do
    case $1 in
    --insecure-registry) shift ;;
    *) flag[${1#--}]=$2 && shift 2 ;;
    esac
done
folder=${flag[root]}/kubelet
mkdir -p "$folder"
jq -n --arg subnet "${flag['pod-cidr']%%,*}" --arg given "$folder/addresses" '{cniVersion: "0.4.0", name: "kubelet", plugins: [
    {type: "bridge", bridge: "kubelet0", isGateway: true, ipMasq: false, hairpinMode: true,
     ipam: {type: "host-local", dataDir: $given, ranges: [[{subnet: $subnet}]], routes: [{dst: "0.0.0.0/0"}]}}, {type: "portmap", capabilities: {portMappings: true}}]}' \
    >/etc/cni/net.d/10-kubelet.conflist
jq -n --arg server "${flag[apiservers]%%,*}" --arg ca "${flag[ca]}" --arg cert "${flag[cert]}" --arg key "${flag[key]}" '{apiVersion: "v1", kind: "Config", "current-context": "c",
    clusters: [{name: "c", cluster: {server: $server, "certificate-authority": $ca}}], users: [{name: "u", user: {"client-certificate": $cert, "client-key": $key}}],
    contexts: [{name: "c", context: {cluster: "c", user: "u"}}]}' >"$folder/kubeconfig"
jq -n --arg endpoint "${flag['container-runtime-endpoint']}" --arg root "/${flag['cgroup-root']:-keelson}" --arg ca "${flag[ca]}" --arg cert "${flag['server-cert']}" --arg key "${flag['server-key']}" --arg plugins "$folder/plugins" --arg dns "${flag['cluster-dns']%%,*}" --argjson pods "${KEELSON_MAX_PODS:-110}" \
    --arg resolver "${flag['resolv-conf']:-${KEELSON_RESOLV_CONF:-/etc/resolv.conf}}" --argjson pids "${KEELSON_POD_MAX_PIDS:--1}" '{
    apiVersion: "kubelet.config.k8s.io/v1beta1", kind: "KubeletConfiguration", containerRuntimeEndpoint: $endpoint, cgroupDriver: "cgroupfs", cgroupRoot: $root,
    authentication: {x509: {clientCAFile: $ca}}, tlsCertFile: $cert, tlsPrivateKeyFile: $key, failSwapOn: false, failCgroupV1: false, maxPods: $pods, volumePluginDir: $plugins, clusterDNS: [$dns], clusterDomain: "cluster.local",
    resolvConf: $resolver, podPidsLimit: $pids, enforceNodeAllocatable: [], evictionHard: {"memory.available": "100Mi"}, imageGCHighThresholdPercent: 100}' >"$folder/config"
if [ -n "${KEELSON_KUBELET_CONFIG:-}" ]; then # as JSON
    merged=$(jq -s add "$folder/config" "$KEELSON_KUBELET_CONFIG")
    echo "$merged" >"$folder/config"
fi
hierarchies=(/sys/fs/cgroup/*/)
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then # on cgroup v2 with all controllers
    hierarchies=(/sys/fs/cgroup) above=/sys/fs/cgroup
    for name in ${flag['cgroup-root']//\// }; do
        sed -E 's/[a-z_]+/+&/g' "$above/cgroup.controllers" >"$above/cgroup.subtree_control"
        above+=/$name
    done
fi
for hierarchy in "${hierarchies[@]}"; do # it wants those of pods to be there
    [ ! -e "$hierarchy/cgroup.procs" ] || mkdir -p "$hierarchy/${flag['cgroup-root']:-keelson}"
done
# A kubelet sets these for the whole machine unless it finds its values there, and writes below /var. It gets stand-ins.
mkdir -p "$folder"/{sysctls,root} "${flag[root]}/logs" /var/lib/kubelet
mount --bind "${flag[root]}/logs" /var/log && mount --bind "$folder/root" /var/lib/kubelet
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    name=${setting%=*}
    echo "${setting#*=}" >"$folder/sysctls/${name//\//.}"
done
# shellcheck disable=SC2016 # for the inner shell
exec unshare --mount --propagation unchanged bash -ec 'mount --make-rprivate /proc
    for file in "$0"/*; do name=${file##*/} && mount --bind "$file" "/proc/sys/${name//.//}"; done
    exec "$@"' "$folder/sysctls" "$KUBELET" --kubeconfig "$folder/kubeconfig" --config "$folder/config" --cert-dir "$folder/pki" \
    --hostname-override "${flag[name]}" --node-ip "${flag['node-ip']%%,*}" \
    --image-credential-provider-config "${KEELSON_IMAGE_CREDENTIAL_PROVIDER_CONFIG:-}" --image-credential-provider-bin-dir "${KEELSON_IMAGE_CREDENTIAL_PROVIDER_BIN_DIR:-}"
