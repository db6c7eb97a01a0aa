# kubeadm's kube-proxy takes the Services over on a running cluster.
# needs: kubeadm
start_web
kubectl patch service web -p '{"spec": {"type": "NodePort"}}' >/dev/null || fail "kubectl patch"
address=$(field service/web .spec.clusterIP)
until_output 10 "the built-in proxy serves the Service" 'on web-[23]' get_from web-2 "$address"
configure 'disable: {serviceProxy: true}'
has_no_rule() { # host
    local rules
    rules=$(on "$1" nft list ruleset) && ! grep -qwF "$address" <<<"$rules"
}
for i in 2 3; do until_true 30 "node-$i has no rule for the Service" has_no_rule "$i"; done
kubeadm_addon kube-proxy
rolled_out kube-system daemonset/kube-proxy
for i in 2 3; do
    until_true 20 "web-$i reaches both pods by the Service's name" reaches_both web kubectl exec "web-$i" --
    until_true 10 "the node port of node-$i reaches both" reaches_both "$network.$i:$(field service/web '.spec.ports[0].nodePort')" on 4
    expect "kube-proxy's rule on node-$i has counted packets" "^\[[1-9].* -A KUBE-SERVICES -d $address/32" "$(on "$i" iptables-save -c -t nat)"
done
