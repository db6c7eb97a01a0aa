# kube-state-metrics lists every kind that it knows, and reports the state of a pod.
# needs: kube-state-metrics.yaml
install_manifest kube-state-metrics.yaml
rolled_out kube-system deployment/kube-state-metrics
start_web
metrics() { kubectl exec web-2 -- curl -sS -m 5 "http://kube-state-metrics.kube-system:$1/metrics"; } # port
until_output 30 "it reports the pod as ready" "^kube_pod_status_ready\{namespace=\"$ns\",pod=\"web-3\",.*condition=\"true\"\} 1" metrics 8080
expect "the container's ID" "^kube_pod_container_info.*\"$(field pod/web-3 '.status.containerStatuses[0].containerID')\"" "$(metrics 8080)"
refuse_output "its lists and watches" '^kube_state_metrics_(list|watch)_total.*result="error"' metrics 8081
