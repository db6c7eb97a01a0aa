#!/usr/bin/env bash
# The simulated nodes of the benchmarks cost the masters what real ones do. A real and a simulated node each start and remove a pod.
# The audit log must show the same kinds of requests from both, and both must hold as many connections.
# With E2E_AGENT=kubelet, the real node is a kubelet with kube-proxy.
kube=$(tools/deps_kube.sh folder) # before the home becomes another
simulator=${KEELSON_BIN:-$PWD/build/release/bin}/../bench_nodes
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
like=keelson pki=$CLUSTER_DIR/pki
if [ "${E2E_AGENT:-}" = kubelet ]; then
    export KUBELET=$kube/kubelet-1.34.3
    . tests/e2e/lib/containerd.bash
    containerd_bin "$work/bin" tests/support/kubelet_node.sh
    bin=$work/bin like=kubernetes
fi

step "a real node, with the proxy and the load balancer of an installed host"
echo '{"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata"}]}' >"$work/policy.yaml"
out=$(keelson up --masters 1 --nodes 1 --apiserver-arguments "--audit-policy-file $work/policy.yaml --audit-log-path $work/audit" 2>&1) ||
    fail "keelson up: $out"
address() { jq -r --arg name "$1" '.members[] | select(.name == $name) | .address' "$CLUSTER_DIR/cluster.json"; }
server=https://$(address master-1):6443 real=$(address node-1)
namespace=$(tag)-node-1
read -r netproxy _ <"$CLUSTER_DIR/pids/node-1.netproxy"
mapfile -d '' -t proxy <"/proc/$netproxy/cmdline"
proxy+=(--pod-network routes)
kill "$netproxy"
until_true 10 "the end of the first netproxy" test ! -e "/proc/$netproxy"
if [ "$like" = kubernetes ]; then
    cp "$KUBECONFIG" "$work/proxy.kubeconfig"
    kubectl --kubeconfig "$work/proxy.kubeconfig" config set-credentials "$(kubectl config view -o 'jsonpath={.users[0].name}')" \
        --client-certificate "$pki/kube-proxy.crt" --client-key "$pki/kube-proxy.key" >/dev/null || fail "kube-proxy's kubeconfig"
    proxy=("$kube/kube-proxy-1.34.3" --kubeconfig "$work/proxy.kubeconfig" --master "$server" --proxy-mode nftables --hostname-override node-1
        --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0)
fi
ip netns exec "$namespace" "${proxy[@]}" 2>"$work/proxy.log" &
helpers+=("$!")
if [ "$like" = keelson ]; then
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=keelson:balance/CN=keelson:balance:node-1 -CA "$pki/ca.crt" \
        -CAkey "$pki/ca.key" -addext basicConstraints=CA:FALSE -keyout "$work/balance.key" -out "$work/balance.crt" 2>"$work/openssl.log" || fail "openssl"
    ip netns exec "$namespace" "$bin/keelson" balance --one-master --listen 127.0.0.1:6443 --targets "${server#https://}" --learned "$work/learned" \
        --ca "$pki/ca.crt" --cert "$work/balance.crt" --key "$work/balance.key" 2>"$work/balance.log" &
    helpers+=("$!")
fi

step "a simulated node"
mkdir "$work/certificates"
"$simulator" --like "$like" --apiservers "$server" --ca "$pki/ca.crt" --ca-key "$pki/ca.key" --directory "$work/certificates" \
    2>"$work/simulated.log" &
simulated=$!
helpers+=("$simulated")
until_true 20 "it watches" curl -sf 127.0.0.1:10949/readyz

step "a pod on each"
until_true 20 "the CA's ConfigMap" kubectl get configmap kube-root-ca.crt
until_true 20 "the default account" kubectl get serviceaccount default
for node in node-1 simulated-0; do
    kubectl run "on-$node" -l app=one --image=keelson/demo:1 --overrides "{\"spec\": {\"nodeName\": \"$node\"}}" >/dev/null || fail "run"
done
until_true 60 "both run" running app=one 2
kubectl delete pods -l app=one --grace-period=2 --timeout="$((60 * patience))s" >/dev/null || fail "delete"

step "the same requests"
# A kubelet and kube-proxy also report their own start in Events.
requests() { # real or simulated: a line for each kind of request, with the identity
    jq -r --arg real "$real" --arg side "$1" 'select(.stage == "RequestReceived" and (.user.username | test("^(system:(node:|kube-proxy)|keelson:(netproxy|balance):)")))
        | select((.sourceIPs[0] == $real) == ($side == "real"))
        | select((.user.username | test("netproxy") | not) or $ARGS.named.like == "keelson")
        | select(.objectRef.resource != "events" or (.verb == "create" and .objectRef.apiGroup == null))
        | [.user.username, (.user.groups | sort | join(",")), .verb, (.requestURI | split("?") | .[0], (.[1] // "" | split("&")[] | select(test("Selector="))))]
        | join(" ") | gsub("node-1|simulated-0"; "NODE")' --arg like "$like" "$work/audit" | sort -u
}
same() { diff <(requests real) <(requests simulated); }
until_true 30 "no difference (< real, > simulated)" same
expect "a watch of all EndpointSlices" "proxy.* watch /apis/discovery.k8s.io/v1/endpointslices" "$(requests simulated)"
expect "a token" "^system:node:NODE .* create .*/token" "$(requests simulated)"

step "as many connections"
connections() { "$@" ss -Htnp state established dst "${server#https://}"; }
held=$(connections ip netns exec "$namespace" | wc -l)
expect "the real node's" "^[1-3]$" "$held"
expect "the simulated node's" "^$held$" "$(connections | grep -c "pid=$simulated,")"
kill "$simulated"
wait "$simulated" || fail "an event was out of order"
