# Flannel is the only pod network: pods of two nodes talk through its tunnel, and Services, DNS and the master's requests work on top.
# needs: kube-flannel.yml
install_manifest kube-flannel.yml
rolled_out kube-flannel daemonset/kube-flannel-ds
start_web
for i in 2 3; do
    other=$(field "pod/web-$((5 - i))" .status.podIP)
    until_output 30 "web-$i reaches the other pod" "on web-$((5 - i))" get_from "web-$i" "$other:8080"
    expect "the route of node-$i" ' dev flannel\.1 ' "$(on "$i" ip route get "$other")"
    until_true 10 "web-$i reaches both pods through the Service" reaches_both web kubectl exec "web-$i" --
    until_output 30 "the master reaches web-$i" "on web-$i" kubectl get --raw "/api/v1/namespaces/$ns/pods/web-$i:8080/proxy/"
done
