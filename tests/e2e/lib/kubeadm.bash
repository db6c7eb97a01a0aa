# A real kubeadm cluster on the hosts of booted.bash: static pods, kubelets, containerd, kube-proxy and CoreDNS.
# The masters also run pods. Every host has keelson's package, and host 1 reaches the others over ssh.
# No registry is reachable, so one image with all programs gets the names of Kubernetes' images.
# The test sets `masters`, and before lib.sh `kube` and `coredns`, which are the directories of those programs.
# With `further`, the pod network has routes to that many further hosts, which the test adds itself.
# With `kubelet`, a new host gets that program as its kubelet.
. tests/e2e/lib/booted.bash
mapfile -t hosts < <(seq "$masters")
kubernetes=$("$kube/kubeadm" version -o short)
encryption_key=thirty-two-bytes-for-the-secrets
token=abcdef.0123456789abcdef
endpoint=$network.100 endpoint_host=1 # as if keepalived had put it there
domain=shop.internal

kubectl() { in_lan env GOMAXPROCS=1 "$kubectl_program" --kubeconfig "$work/admin.conf" --request-timeout 60s "$@"; }

on_all() { # command
    local host
    for host in "${hosts[@]}"; do at "$host" "$@" || return; done
}

# --- images ---

add_programs() { # directory, programs of the selected host
    local libraries
    mapfile -t libraries < <(chroot "$root" ldd "${@:2}" | grep -oE '/lib[^ :]+' | sort -u)

    (cd "$root" && cp -L --parents "${libraries[@]#/}" "$1" && cp -L "${@:2}" "$1/usr/local/bin")
}

# In the format of `docker save`.
build_image() {
    local tree=$work/image names
    mkdir -p "$tree"/files/{usr/local/bin,tmp} &&
        cp "$kube"/kube-{apiserver,controller-manager,scheduler,proxy} "$coredns/coredns" "$tree/files/usr/local/bin" &&
        add_programs "$tree/files" usr/bin/{etcd,etcdutl} usr/sbin/{nft,haproxy} &&
        tar -C "$tree/files" -cf "$tree/layer.tar" . || fail "the image's files"

    jq -n --arg layer "$(sha256sum <"$tree/layer.tar" | cut -c -64)" --arg cpu "$(dpkg --print-architecture)" \
        '{os: "linux", architecture: $cpu, rootfs: {type: "layers", diff_ids: ["sha256:" + $layer]},
          config: {Entrypoint: ["coredns"], Env: ["PATH=/usr/local/bin"]}}' >"$tree/config.json"

    names=(registry.k8s.io/kube-{apiserver,controller-manager,scheduler,proxy}":$kubernetes"
        registry.k8s.io/{etcd:3.5.16-0,coredns/coredns:v1.8.4,haproxy:1})
    jq -n '[{Config: "config.json", Layers: ["layer.tar"], RepoTags: $ARGS.positional}]' --args "${names[@]}" \
        >"$tree/manifest.json"

    jq '.manifests[].annotations |=
        {"io.containerd.image.name": "docker.io/\(.["org.opencontainers.image.ref.name"])"}' \
        build/images/index.json >"$tree/index.json"
}

import_images() {
    local import=(on ctr --namespace k8s.io images import -)
    until_true 30 "containerd" on ctr version

    tar -cC "$work/image" manifest.json config.json layer.tar | "${import[@]}" >/dev/null &&
        tar -cC "$work/image" index.json -C "$PWD/build/images" oci-layout blobs | "${import[@]}" >/dev/null ||
        fail "import the images"
}

# --- hosts ---

put() { mkdir -p "$root${1%/*}" && cat >"$root$1" || fail "write $1"; } # path on the selected host

configure_containerd() {
    put /etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/keelson/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "/etc/cni/net.d"}
END
    put /etc/cni/net.d/10-pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true,
 "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.32.$((selected - 1)).0/24"}}]}
END
}

# A kubelet sets these kernel parameters for the whole machine unless it finds its values there.
configure_kubelet() {
    put /usr/local/bin/before-kubelet <<END
[ -e /var/lib/kubelet/config.yaml ] && [ ! -e /dev/kmsg ] || exit 0
ln -s null /dev/kmsg && mount --make-rshared /
for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1} \\
    kernel/keys/{root_maxkeys=1000000,root_maxbytes=25000000}; do
    echo "\${setting#*=}" >"/run/\${setting##*/}" && mount --bind "/run/\${setting##*/}" "/proc/sys/\${setting%=*}"
done

echo 1 >/proc/sys/net/ipv4/ip_forward
[ $selected != $endpoint_host ] || ip address add $endpoint/32 dev eth0
for host in $(seq $((masters + ${further:-0})) | grep -vx "$selected" | xargs); do
    ip route add 10.32.\$((host - 1)).0/24 via $network.\$((host + 1))
done
END
    put /etc/systemd/system/kubelet.service <<END
[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
ExecStartPre=bash /usr/local/bin/before-kubelet
ExecStart=kubelet --config /var/lib/kubelet/config.yaml --node-ip $(address_of "$selected") \$KUBELET_KUBEADM_ARGS \\
    --bootstrap-kubeconfig /etc/kubernetes/bootstrap-kubelet.conf --kubeconfig /etc/kubernetes/kubelet.conf
Restart=always
RestartSec=10
[Install]
WantedBy=multi-user.target
END
}

configure_api() {
    put /etc/kubernetes/api/encryption.yaml <<END
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers: [aescbc: {keys: [{name: first, secret: $(printf %s "$encryption_key" | base64)}]}]
END
    put /etc/kubernetes/api/audit.yaml <<END
apiVersion: audit.k8s.io/v1
kind: Policy
rules: [{level: Metadata, resources: [{resources: [secrets]}]}]
END
}

allow_ssh() {
    local keys=$work/root-1/root/.ssh
    [ "$selected" != 1 ] || { mkdir -p "$keys" && ssh-keygen -q -t ed25519 -N '' -f "$keys/id_ed25519"; }

    put /root/.ssh/authorized_keys <"$keys/id_ed25519.pub"
    echo "$(address_of "$selected") $(<"$root/etc/ssh/ssh_host_ed25519_key.pub")" >>"$keys/known_hosts"
}

new_kubeadm_host() {
    new_disk_with_package containerd runc containernetworking-plugins etcd-server openssh-server
    [ "$selected" != 1 ] || build_image
    cp "$kube/kubeadm" "$root/usr/local/bin" && cp "${kubelet:-$kube/kubelet}" "$root/usr/local/bin/kubelet" ||
        fail "copy the programs"
    echo "127.0.0.1 localhost" | put /etc/hosts
    echo "nameserver $network.254" | put /etc/resolv.conf

    configure_containerd && configure_kubelet && configure_api && allow_ssh
    out=$(chroot "$root" sh -c 'systemctl mask etcd && rm -r /var/lib/etcd /usr/bin/etcd* &&
        dpkg -i /root/keelson_*.deb && systemctl enable kubelet' 2>&1) || fail "install: $out"

    boot_systemd "$v2"
    import_images
}

# --- the cluster ---

# What hosts in namespaces need.
component_configurations() {
    cat <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
failSwapOn: false
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
conntrack: {maxPerCore: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
END
}

write_configuration() { # token, key of the certificates
    put /root/kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
bootstrapTokens: [token: $1]
certificateKey: "$2"
localAPIEndpoint: {advertiseAddress: $(address_of 1)}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $kubernetes
controlPlaneEndpoint: $endpoint:6443
networking: {podSubnet: 10.32.0.0/16, serviceSubnet: 10.112.0.0/12, dnsDomain: $domain}
etcd: {local: {imageTag: 3.5.16-0}}
dns: {imageTag: v1.8.4}
apiServer:
  certSANs: [api.shop.example]
  extraArgs:
    - {name: encryption-provider-config, value: /config/encryption.yaml}
    - {name: audit-policy-file, value: /config/audit.yaml}
    - {name: audit-log-path, value: /var/log/kubernetes/audit.log}
  extraVolumes:
    - {name: config, hostPath: /etc/kubernetes/api, mountPath: /config, readOnly: true}
    - {name: audit, hostPath: /var/log/kubernetes, mountPath: /var/log/kubernetes, pathType: DirectoryOrCreate}
---
$(component_configurations)
END
}

# This CoreDNS is older than kubeadm's Corefile.
configure_dns() {
    printf '%s\n' '.:53 {' health ready 'prometheus :9153' "kubernetes $domain" '}' >"$work/Corefile"
    kubectl -n kube-system create configmap coredns --from-file "$work/Corefile" --dry-run=client -o json |
        kubectl replace -f - >/dev/null && kubectl -n kube-system delete pods -l k8s-app=kube-dns >/dev/null ||
        fail "configure CoreDNS"
}

join_kubelet() { # further arguments
    must kubeadm join "$endpoint:6443" --token "$token" --discovery-token-unsafe-skip-ca-verification \
        --skip-phases preflight "$@"
}

new_kubeadm_cluster() {
    local host key
    key=$(printf %064d 1)
    on_all new_kubeadm_host

    write_configuration "$token" "$key"
    must kubeadm init --config /root/kubeadm.yaml --upload-certs --skip-phases preflight
    cp "$root/etc/kubernetes/admin.conf" "$work/" || fail "copy the kubeconfig"

    for host in "${hosts[@]:1}"; do at "$host" join_kubelet --control-plane --certificate-key "$key"; done

    kubectl taint nodes --all node-role.kubernetes.io/control-plane- >/dev/null || fail "remove the taints"
    configure_dns
}
