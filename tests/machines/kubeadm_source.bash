# A real control plane with kubeadm's certificates and add-ons, for kubernetes_round_trip.sh. It has one Node without a
# kubelet, whose pods the test marks as running. $peer is the directory of Kubernetes' programs.
pki=$work/pki etcd_url=http://127.0.0.1:25771
real() { kubectl --kubeconfig "$work/super-admin.conf" "$@"; }

real_start() { # program, arguments…
    "$peer/$1" "${@:2}" >"$work/$1.log" 2>&1 &
    helpers+=("$!") real_pids=("$!" "${real_pids[@]}")
}

real_stop() {
    kill -KILL "${real_pids[@]}"
    wait "${real_pids[@]}" 2>/dev/null || true # their status is the signal
}

real_up() { # etcd's directory
    real_pids=()
    real_start etcd --data-dir "$1" --listen-client-urls $etcd_url --advertise-client-urls $etcd_url \
        --listen-peer-urls http://127.0.0.1:25772 --unsafe-no-fsync
    real_start kube-apiserver --etcd-servers $etcd_url --advertise-address 192.0.2.1 --secure-port 25773 \
        --tls-cert-file "$pki/apiserver.crt" --tls-private-key-file "$pki/apiserver.key" \
        --client-ca-file "$pki/ca.crt" --authorization-mode Node,RBAC --allow-privileged \
        --service-account-issuer https://kubernetes.default.svc.corp.test --service-account-key-file "$pki/sa.pub" \
        --service-account-signing-key-file "$pki/sa.key" --service-cluster-ip-range 10.112.0.0/12 \
        --encryption-provider-config "$work/encryption.yaml" --enable-aggregator-routing
    until_true 120 "kube-apiserver" real get --raw /readyz

    real_start kube-controller-manager --kubeconfig "$work/super-admin.conf" --secure-port 0 \
        --root-ca-file "$pki/ca.crt" --service-account-private-key-file "$pki/sa.key" \
        --node-monitor-grace-period 1h --kube-api-qps 200
    real_start kube-scheduler --kubeconfig "$work/super-admin.conf" --secure-port 0
}

kubeadm_phase() {
    "$peer/kubeadm" init phase "$@" --config "$work/kubeadm.yaml" >"$work/kubeadm.log" 2>&1 || fail "kubeadm $*"
}

real_configure() {
    ip addr add 192.0.2.1/32 dev lo && ip route add default dev lo || fail "an address"
    cat >"$work/kubeadm.yaml" <<EOF
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 192.0.2.1, bindPort: 25773}
nodeRegistration: {name: one, criSocket: "unix://$work/none.sock"}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.34.3
certificatesDir: $pki
encryptionAlgorithm: ECDSA-P256
networking: {dnsDomain: corp.test, podSubnet: 10.32.0.0/14, serviceSubnet: 10.112.0.0/12}
EOF
    cat >"$work/encryption.yaml" <<EOF
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers: [{aescbc: {keys: [{name: first, secret: "$(openssl rand -base64 32)"}]}}]
- resources: [configmaps, widgets.example.com]
  providers: [{secretbox: {keys: [{name: second, secret: "$(openssl rand -base64 32)"}]}}]
EOF
    kubeadm_phase certs all
    kubeadm_phase kubeconfig super-admin --kubeconfig-dir "$work"
}

pods_are_bound() { [ "$(real get pods -A --field-selector spec.nodeName=one -o name | wc -l)" = "$1" ]; }

pods_run() {
    real get pods -A -o json | jq '.items |= [to_entries[] | .value * {status: {phase: "Running",
        podIP: "10.32.0.\(.key + 2)", podIPs: [{ip: "10.32.0.\(.key + 2)"}],
        containerStatuses: [.value.spec.containers[] | {name, image, ready: true, state: {running: {}}}],
        conditions: [{type: "Ready", status: "True", lastTransitionTime: (now | todate)}]}}]' |
        real replace --validate=false --subresource status -f - >/dev/null || fail "the pods' status"
}

# An upgrade from 1.33 leaves the pods with a revision whose template has `creationTimestamp: null`.
age_daemon_set() {
    real get controllerrevisions -l app=agent -o json | jq '.items[0] | .revision = 0 |
        .metadata |= {name: "agent-old", ownerReferences, labels: (.labels + {"controller-revision-hash": "old"})} |
        .data.spec.template.metadata.creationTimestamp = null' | real create -f - >/dev/null &&
        real label pods -l app=agent --overwrite controller-revision-hash=old >/dev/null || fail "an old revision"
}

real_populate() {
    kubeadm_phase upload-config kubeadm --kubeconfig "$work/super-admin.conf"
    kubeadm_phase bootstrap-token --kubeconfig "$work/super-admin.conf"
    kubeadm_phase addon all --kubeconfig "$work/super-admin.conf"
    real create --validate=false -f tests/machines/kubeadm_source.yaml >/dev/null || fail "the objects"
    until_true 120 "the pods" pods_are_bound 8
    pods_run
    age_daemon_set

    real create --validate=false -f - >/dev/null <<EOF || fail "the custom objects"
{"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}, "spec": {"size": 1}}
{"apiVersion": "example.com/v1", "kind": "Gadget", "metadata": {"name": "g"}}
EOF
    until_output 60 "the workloads" '^2 2 1$' real get deployments,statefulsets -A -o 'jsonpath={..readyReplicas}'
}

real_save() { "$peer/etcdctl" --endpoints $etcd_url snapshot save "$1" >/dev/null 2>&1 || fail "the snapshot"; }
