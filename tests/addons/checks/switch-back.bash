# The built-in DNS and Service proxy take over again from CoreDNS and kube-proxy, whose rules stay behind in the kernel.
# needs: kubeadm
configure 'disable: {dns: true, serviceProxy: true}'
kubeadm_addon kube-proxy
kubeadm_addon coredns
rolled_out kube-system daemonset/kube-proxy deployment/coredns
start_web
for i in 2 3; do until_true 20 "web-$i reaches a Service through both" reaches_both web kubectl exec "web-$i" --; done
kubectl -n kube-system delete daemonset/kube-proxy deployment/coredns --cascade=foreground --timeout "$((90 * patience))s" >/dev/null ||
    fail "kube-proxy and CoreDNS stay"
configure 'disable: {dns: false, serviceProxy: false}'
# kube-proxy has left a rule that sends half of the connections to this pod.
kubectl delete pod web-2 >/dev/null || fail "kubectl delete"
kubectl expose pod web-3 --name later --port 80 --target-port 8080 >/dev/null || fail "kubectl expose"
until_output 30 "a new Service responds by its name" 'on web-3' get_from web-3 later
for i in {1..10}; do expect "the older Service" 'on web-3' "$(get_from web-3 web 2>&1)"; done
