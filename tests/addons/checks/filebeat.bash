# Filebeat finds a log's pod by the container ID in the file's name, and ships each line with the pod's labels.
# needs: filebeat-kubernetes.yaml
# Two settings of filebeat.yml differ from the manifest's: the output is a file instead of Elasticsearch, and no cloud's metadata service is asked.
sed -E '/add_cloud_metadata/d; /\$\{ELASTIC/d; s|output.elasticsearch:|output.file: {path: /usr/share/filebeat/data, filename: shipped}|' \
    "$addons/filebeat-kubernetes.yaml" | kubectl --namespace= apply -f - >/dev/null || fail "kubectl apply"
rolled_out kube-system daemonset/filebeat
apply <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: writer, labels: {team: blue}}
spec:
  nodeName: node-3
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: "keelson/demo:1", command: [sh, -c, "while sleep 1; do echo a line to ship; done"]}]
YAML
shipped() {
    on 3 cat /var/lib/filebeat-data/shipped |
        jq -r 'select(.message == "a line to ship").kubernetes | "\(.namespace) \(.pod.name) \(.container.name) \(.labels.team)"' | sort -u
}
until_output 90 "a line is shipped with its pod's fields" "^$ns writer main blue$" shipped
