# kubeadm's side of tests/bench/clusters. Unlike the migration's cluster, it has no encryption, audit log or sshd.
masters=3 further=2
. tests/e2e/lib/kubeadm.bash
nodes=5 endpoint_host=none domain=cluster.local
admin_kubeconfig=/etc/kubernetes/admin.conf
store_ca=/etc/kubernetes/pki/etcd/ca.crt store_client=/etc/kubernetes/pki/apiserver-etcd-client
certificate_key=$(printf %064d 1)

new_host() {
    new_disk trixie systemd-sysv dbus linux-sysctl-defaults haproxy containerd runc containernetworking-plugins \
        etcd-server iproute2 iptables nftables procps
    [ "$selected" != 1 ] || build_image
    cp "$kube"/{kubeadm,kubelet} "$root/usr/local/bin" || fail "copy the programs"

    configure_containerd && configure_kubelet
    out=$(chroot "$root" sh -c 'systemctl mask etcd && rm -r /var/lib/etcd && systemctl enable kubelet' 2>&1) ||
        fail "install: $out"
    start_host
    import_images >/dev/null
    sync --file-system "$root"
}

# Only a master that is down is checked. So it is used as soon as it is ready, and no check adds to its idle cost.
start_load_balancer() {
    local host
    {
        printf '%s\n' global 'maxconn 1000' 'max-spread-checks 1' 'listen api' "bind $endpoint:6443" \
            'timeout connect 1s' 'timeout client 1h' 'timeout server 1h' 'timeout check 2s' 'option redispatch 1' \
            'option httpchk GET /readyz' \
            'default-server check check-ssl verify none inter 1h fastinter 200 downinter 200 rise 1 fall 1' \
            'default-server observe layer4 error-limit 1 on-error mark-down'
        for host in "${master_hosts[@]}"; do echo "server host-$host $(address_of "$host"):6443"; done
    } >"$work/haproxy.cfg"

    ip -n "$lan" address add "$endpoint/24" dev switch || fail "the endpoint's address"
    serve_in_lan haproxy -db -f "$work/haproxy.cfg"
    until_true 20 "the load balancer" grep "has no server available" "$work/haproxy.log" >/dev/null
}

write_default_configuration() {
    put /root/kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
bootstrapTokens: [token: $token]
certificateKey: "$certificate_key"
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $kubernetes
controlPlaneEndpoint: $endpoint:6443
networking: {podSubnet: 10.32.0.0/16}
etcd: {local: {imageTag: 3.5.16-0}}
dns: {imageTag: v1.8.4}
---
$(component_configurations)
END
}

prepare_hosts() {
    local host
    tools/images.sh build/images >/dev/null || fail "tools/images.sh"
    for host in "${master_hosts[@]}" "${node_hosts[@]}"; do at "$host" new_host; done
    write_default_configuration
    start_load_balancer

    # The pod network does not masquerade, and the Git server must answer pods.
    for host in "${node_hosts[@]}"; do
        ip -n "$lan" route add "10.32.$((host - 1)).0/24" via "$(address_of "$host")" || fail "a route to the pods"
    done
}

init_cluster() { run_in_host kubeadm init --config /root/kubeadm.yaml --upload-certs --skip-phases preflight; }

join_node() { # further arguments
    run_in_host kubeadm join "$endpoint:6443" --token "$token" --discovery-token-unsafe-skip-ca-verification \
        --skip-phases preflight "$@"
}

join_master() { join_node --control-plane --certificate-key "$certificate_key"; }

finish_cluster() {
    configure_dns
    kubectl -n kube-system rollout status deployment/coredns >/dev/null || fail "CoreDNS"
}

import_image() { on ctr --namespace k8s.io images import -; }
