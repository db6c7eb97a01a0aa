# metrics-server verifies the nodes' certificates, reads their metrics, and takes metrics.k8s.io over from the API server.
# needs: metrics-server.yaml
install_manifest metrics-server.yaml
rolled_out kube-system deployment/metrics-server
until_output 60 "its APIService is available" '^True$' field apiservice/v1beta1.metrics.k8s.io '.status.conditions[?(@.type=="Available")].status'
start_web
for i in 2 3; do
    until_output 90 "kubectl top shows node-$i" "^node-$i +[0-9]+m .* [1-9][0-9]*Mi" kubectl top nodes
    until_output 90 "kubectl top shows web-$i" "^web-$i +[0-9]+m +[0-9]+Mi" kubectl top pods
done
# The API server can serve this API itself, so only metrics-server's own count shows which of them has responded.
kubectl create clusterrolebinding "$ns" --clusterrole system:monitoring --serviceaccount "$ns:default" >/dev/null || fail "a role binding"
expect "the requests that metrics-server has served" '^apiserver_request_total\{code="200".*group="metrics.k8s.io",resource="pods"' \
    "$(kubectl exec web-2 -- curl -sSk -m 10 -H "Authorization: Bearer $(kubectl create token default)" https://metrics-server.kube-system/metrics)"
