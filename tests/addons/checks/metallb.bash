# MetalLB validates its settings by a webhook, gives a Service an address, and announces that by ARP.
# needs: metallb-native.yaml
configure 'nodeLoadBalancer: false'
install_manifest metallb-native.yaml
rolled_out metallb-system deployment/controller daemonset/speaker
pool() { # name
    kubectl -n metallb-system apply -f - <<YAML
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: $1}
spec: {addresses: ["$network.200-$network.209"]}
YAML
}
# The controller writes its certificate to a Secret, and waits up to a minute for its volume to follow.
until_true 150 "the webhook accepts a pool" pool first
until_output 10 "the webhook refuses a pool that overlaps" 'denied the request.*overlaps' pool second
kubectl -n metallb-system apply -f - >/dev/null <<<'{"apiVersion": "metallb.io/v1beta1", "kind": "L2Advertisement", "metadata": {"name": "all"}}' ||
    fail "an L2Advertisement"
start_web
kubectl patch service web -p '{"spec": {"type": "LoadBalancer"}}' >/dev/null || fail "kubectl patch"
until_output 60 "the Service has the pool's address" "^$network.200$" field service/web '.status.loadBalancer.ingress[*].ip'
until_true 30 "an outside host reaches both pods there" reaches_both "$network.200" on 4
