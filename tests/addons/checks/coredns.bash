# kubeadm's CoreDNS takes the cluster DNS over, also for pods that already run.
# needs: kubeadm
start_web
until_output 10 "the built-in DNS responds" 'on web-[23]' get_from web-2 web
configure 'disable: {dns: true}'
kubeadm_addon coredns
rolled_out kube-system deployment/coredns
# Only CoreDNS reads the Corefile, so this record shows which server responds.
kubectl -n kube-system get configmap coredns -o json |
    jq --arg address "$(field service/web .spec.clusterIP)" '.data.Corefile += "corefile.test:53 {\n hosts {\n \($address) web.corefile.test\n }\n}\n"' |
    kubectl -n kube-system replace -f - >/dev/null && kubectl -n kube-system rollout restart deployment/coredns >/dev/null || fail "the Corefile"
rolled_out kube-system deployment/coredns
for i in 2 3; do
    until_output 30 "web-$i resolves a name of the Corefile" 'on web-[23]' get_from "web-$i" web.corefile.test.
    until_output 10 "web-$i resolves a Service" 'on web-[23]' get_from "web-$i" web
done
