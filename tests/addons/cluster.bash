# The hosts of tests/addons, and what the scripts in checks share. Sourced after lib.sh, with the user's directory in $addons.
# Host 1 is a master without pods. Hosts 2 and 3 are the nodes node-2 and node-3, each with its own root. Host 4 is outside the cluster.
# Hosts 5 and 6 are the further masters of a cluster with three.
hosts=6
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/registry.bash
. tests/conformance/nodes.bash

install_cluster() { # pod network, number of masters
    local i out
    serve_images "$addons/images" 2 3
    out=$(host 1 init --host master-1 --pod-network "$1" 2>&1) || fail "init: $out"
    take_lines "$out"
    masters=(1 5 6)
    masters=("${masters[@]:0:$2}")
    for i in "${masters[@]:1}"; do
        out=$(host "$i" "${master[@]}" --host "master-$i" 2>&1) || fail "join: $out"
    done
    for i in 2 3; do
        boot_node "$i" "node-$i"
        # No DNS server of the cluster may forward to the machine's.
        on "$i" sh -c "rm -f /etc/resolv.conf && echo 'nameserver $network.4' >/etc/resolv.conf" || fail "resolv.conf of host $i"
        # containerd has one directory of plugins, and add-ons install theirs into that of its own releases.
        ! on_containerd || on "$i" sh -c 'mkdir -p /opt/cni/bin && ln -s /usr/lib/cni/* /opt/cni/bin' || fail "the plugins of host $i"
        out=$(CONTAINERD_ON_HOST=1 CONTAINERD_BIN_DIR=/opt/cni/bin host "$i" "${node[@]}" 2>&1) || fail "join: $out"
    done
    KUBECONFIG=$work/admin.kubeconfig
    sed "s|//127.0.0.1:|//$network.1:|" "$work/1/admin.kubeconfig" >"$KUBECONFIG"
    # Clients must outlast any master, so they use the API load balancer of a node.
    [ "$2" = 1 ] || { at=2 && cp "$work/1/admin.kubeconfig" "$KUBECONFIG"; }
}

check() { # add-on: runs its script, with a namespace of its own as kubectl's default
    ns=check-$1
    kubectl create namespace "$ns" >/dev/null && kubectl config set-context --current --namespace "$ns" >/dev/null || fail "namespace $ns"
    # shellcheck disable=SC1090 # one of checks/*.bash
    . "tests/addons/checks/$1.bash"
    kubectl delete namespace "$ns" --timeout "$((60 * patience))s" >/dev/null || fail "the namespace $ns stays"
}

diagnose() { # add-on
    local i
    kubectl get pods -A -o wide
    kubectl get events -A --field-selector type=Warning | tail -n 15 | cut -c -400
    [ -z "${RESULTS:-}" ] || for i in 2 3; do mkdir -p "$RESULTS/$1" && on "$i" tar -chC /var/log pods >"$RESULTS/$1/pods-$i.tar"; done
}

apply() { kubectl apply -f - >/dev/null || fail "kubectl apply"; }
install_manifest() { kubectl --namespace= apply -f "$addons/$1" >/dev/null || fail "kubectl apply -f $1"; }
uninstall() { # manifest, a word in the names of the add-on's objects, flags of kubectl
    local out
    out=$(kubectl --namespace= delete -f "$addons/$1" --timeout "$((120 * patience))s" "${@:3}" 2>&1) ||
        fail "kubectl delete -f $1: $(grep -v ' deleted' <<<"$out")"
    until_true 60 "nothing of $2 is left" has_nothing_named "$2"
}
has_nothing_named() { # word
    local names kinds=crds,apiservices,clusterroles,clusterrolebindings
    kinds+=,mutatingwebhookconfigurations,validatingwebhookconfigurations
    kinds+=,validatingadmissionpolicies,validatingadmissionpolicybindings
    names=$(kubectl get "$kinds" -o name) && ! grep -F "$1" <<<"$names"
}
rolled_out() { # namespace, workloads
    local workload
    for workload in "${@:2}"; do
        kubectl -n "$1" rollout status "$workload" --timeout "$((120 * patience))s" >/dev/null || fail "$workload in $1 is not ready"
    done
}
configure() { # the cluster's settings, as YAML
    local out
    echo "$1" >"$work/settings.yaml"
    out=$(host 1 config apply "$work/settings.yaml" 2>&1) || fail "keelson config apply: $out"
}

# A lost master is silent, so its clients see no reset. One of the three has the add-on's connection, and one leads.
without_each_master() { # command, which gets the lost master's host as its last argument
    local lost
    for lost in "${masters[@]}"; do
        ip link set "$name.$lost" down || fail "the link of host $lost"
        until_true 20 "master $lost is off" has_no_process "$lost"
        until_true 60 "the other masters accept a write" kubectl annotate --request-timeout 3s --overwrite \
            namespace "$ns" "lost=$lost"
        "$@" "$lost"
        ip link set "$name.$lost" up && host "$lost" start master >/dev/null && host "$lost" start balance >/dev/null ||
            fail "master $lost does not start"
        until_true 60 "master $lost is back" stores
    done
}
has_no_process() { # host; kills those in its network namespace
    local pids
    mapfile -t pids < <(ip netns pids "$name-$1")
    [ "${#pids[@]}" = 0 ] || { kill -9 "${pids[@]}" && false; }
}

# Counts requests instead of revisions, because a loop may repeat a write that is refused or changes nothing.
write_counts() {
    local i
    for i in "${masters[@]}"; do
        kubectl --server "https://$network.$i:6443" get --raw /metrics >"$work/metrics" || return
        grep -E '^apiserver_request_total\{.*verb="(POST|PUT|PATCH|DELETE)' "$work/metrics" |
            grep -vE 'resource="(leases|nodes|[a-z]*reviews)"' | sed "s/^/master $i: /"
    done
}
stops_writing() {
    local before after tries=$((3 * patience))
    after=$(write_counts) && [ -n "$after" ] || fail "the masters report no writes at all"
    until [ "${before:-}" = "$after" ]; do
        [ $((tries -= 1)) -ge 0 ] || fail "the writes go on: $(grep -vxFf <(echo "$before") <<<"$after")"
        before=$after
        sleep 30 # the period that must be without writes
        after=$(write_counts) || fail "the masters' metrics"
    done
    echo "  no write in 30 s"
}

# Starts the pods web-2 and web-3 on the nodes of those numbers, behind the Service `web`.
start_web() {
    local i
    for i in 2 3; do
        apply <<YAML
apiVersion: v1
kind: Pod
metadata: {name: web-$i, labels: {app: web}}
spec:
  nodeName: node-$i
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  containers: [{name: web, image: "keelson/demo:1"}]
YAML
    done
    kubectl create service clusterip web --tcp 80:8080 >/dev/null || fail "the Service web"
    until_true 60 "a pod runs on each node" running app=web 2
}
field() { kubectl get "$1" -o "jsonpath={$2}"; }                # object, path
get_from() { kubectl exec "$1" -- curl -sS -m 2 "http://$2/"; } # pod, address

# A Service picks its pod at random, so one response says little. All of 30 connections must succeed, and both pods must get some.
reaches_both() { # address, the command that runs a shell where the client is
    local responses
    responses=$("${@:2}" sh -ec "for i in \$(seq 30); do curl -sSf -m 2 --noproxy '*' http://$1/; done") &&
        grep -q 'on web-2' <<<"$responses" && grep -q 'on web-3' <<<"$responses"
}

# Runs kubeadm's own installation of an add-on. kube-proxy must not resize the table of connections, which belongs to the machine.
kubeadm_addon() { # name
    local out
    cat >"$work/kubeadm.yaml" <<YAML
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $("$addons/kubeadm" version -o short)
controlPlaneEndpoint: 127.0.0.1:6443
networking: {podSubnet: 10.244.0.0/16, serviceSubnet: 10.96.0.0/16}
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
conntrack: {maxPerCore: 0}
YAML
    out=$(on 1 "$addons/kubeadm" init phase addon "$1" --config "$work/kubeadm.yaml" --kubeconfig "$KUBECONFIG" 2>&1) || fail "kubeadm: $out"
}
