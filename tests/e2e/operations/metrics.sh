#!/usr/bin/env bash
# Debian's Prometheus, with examples/monitoring as a user would take it, finds and reads a cluster; each panel of the dashboard has data.
# Needs root: it runs beside the master's own processes.
. tests/e2e/lib/lib.sh
needs containers
prometheus=$(HOME=$(getent passwd 0 | cut -d: -f6) tools/deps_prometheus.sh folder)/prometheus
[ -x "$prometheus" ] || fail "Prometheus is missing: run make deps"
tools/images.sh build/images >/dev/null || fail "tools/images.sh"

step "up"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
until_true 20 "the default account" kubectl get serviceaccount default
kubectl create deployment web --image=keelson/demo:1 >/dev/null || fail "a deployment"
kubectl apply -f - >/dev/null <<'YAML' || fail "a pod with volumes"
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: writer, labels: {app: writer}}
spec:
  terminationGracePeriodSeconds: 0
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}, {name: scratch, emptyDir: {}}]
  containers:
  - name: main
    image: keelson/demo:1
    command: [sh, -c, "[ -e /scratch/restarted ] || { head -c 2097152 /dev/urandom >/layer; head -c 1048576 /layer >/scratch/file; sync /layer; };
      echo written; touch /ready; until [ -e /exit ]; do sleep 0.2; done"]
    volumeMounts: [{name: data, mountPath: /data}, {name: scratch, mountPath: /scratch}]
    resources: {requests: {cpu: 250m}}
    readinessProbe: {exec: {command: [test, -e, /ready]}, periodSeconds: 1}
YAML
until_true 30 "a pod" running app=web 1
until_true 30 "a pod with volumes" running app=writer 1

step "what dashboards ask for has the apiserver"
served() { kubectl get --raw "$1" | grep -E "$2"; } # path, pattern
for line in 'apiserver_request_total\{code="201",component="apiserver",group="apps",resource="deployments",scope="resource",subresource="",verb="POST",version="v1"\} 1' \
    'apiserver_request_duration_seconds_count\{component="apiserver",group="apps",resource="deployments",scope="resource",subresource="",verb="POST",version="v1"\} 1' \
    'apiserver_storage_objects\{resource="deployments\.apps"\} 1' 'apiserver_storage_objects\{resource="nodes"\} 1' \
    'apiserver_longrunning_requests\{component="apiserver",group="",resource="nodes",scope="cluster",subresource="",verb="WATCH",version="v1"\} [1-9][0-9]*' \
    'apiserver_requests_total\{verb="create",code="201"\} [1-9][0-9]*'; do
    until_true 20 "${line%%\\*}" served /metrics "^$line\$"
done
out=$(kubectl get --raw /metrics) || fail "metrics"
[ -z "$(grep '^# TYPE' <<<"$out" | sort | uniq -d)" ] || fail "a name has two places: $(grep '^# TYPE' <<<"$out" | sort | uniq -d)"

step "the node's port takes ServiceAccount tokens"
node=https://$(kubectl get node node-1 -o 'jsonpath={.status.addresses[?(@.type=="InternalIP")].address}'):10250
kubectl create serviceaccount scraper >/dev/null && kubectl create clusterrole scraper --verb=get --resource=nodes/metrics,nodes/proxy >/dev/null &&
    kubectl create clusterrolebinding scraper --clusterrole=scraper --serviceaccount=default:scraper >/dev/null || fail "a role"
scraper=$(kubectl create token scraper) || fail "token"
scrape() { curl -sS --cacert "$CLUSTER_DIR/pki/ca.crt" -w ' %{http_code}' -H "Authorization: Bearer $1" "$node$2" "${@:3}" | tr '\n' ' '; } # token, path
reviews() { kubectl get --raw /metrics | awk '/^apiserver_request_total.*resource="(token|subjectaccess)reviews"/ {n += $2} END {print n}'; }
scraper_may() { kubectl auth can-i get nodes --subresource=metrics --as=system:serviceaccount:default:scraper; }
until_true 20 "the role is in effect" scraper_may # the node would cache a refusal
expect "nodes/metrics" 'node_cpu_usage_seconds_total.* 200$' "$(scrape "$scraper" /metrics/resource)"
expect "cAdvisor" ' 200$' "$(scrape "$scraper" /metrics/cadvisor)"
reviews_are() { [ "$(reviews)" = "$1" ]; }
until_true 10 "both reviews are cached" reviews_are 2
expect "nodes/proxy includes pods" 'PodList.* 200$' "$(scrape "$scraper" /pods)"
expect "nodes/stats" '^Forbidden \(user=system:serviceaccount:default:scraper, verb=get, resource=nodes, subresource\(s\)=\[stats\]\)  403$' "$(scrape "$scraper" /stats/summary)"
expect "exec needs create" 'verb=create.* 403$' "$(scrape "$scraper" '/exec/default/a/b?command=id')"
expect "static pods" ' 403$' "$(scrape "$scraper" /pods -d x)"
expect "an account without the role" ' 403$' "$(scrape "$(kubectl create token default)" /metrics)"
expect "a wrong token" '^Unauthorized 401$' "$(scrape "${scraper}x" /metrics)"

step "the API server relays the metrics of its master's other processes"
relayed() { # token, component
    curl -sS --cacert "$CLUSTER_DIR/pki/ca.crt" -w '%{http_code}' ${1:+-H "Authorization: Bearer $1"} \
        "$(kubectl config view -o 'jsonpath={.clusters[0].cluster.server}')/metrics?component=$2"
}
for pair in store:etcd_server_has_leader controllers:workqueue_adds_total scheduler:scheduler_pending_pods; do
    until_true 10 "${pair%:*}" served "/metrics?component=${pair%:*}" "^${pair#*:}"
done
expect "without credentials" '403$' "$(relayed "" store)"
expect "without permission for /metrics" '403$' "$(relayed "$scraper" store)"
for name in "" other store/../v3 127.0.0.1:2381; do
    expect "the component '$name'" "NotFound.*relays no metrics" "$(kubectl get --raw "/metrics?component=$name" 2>&1)"
done

step "Prometheus"
mkdir "$work/prometheus"
kubectl apply -f examples/monitoring/access.yaml >/dev/null || fail "access.yaml"
kubectl create token prometheus -n kube-system >"$work/prometheus/token" || fail "token"
cp "$CLUSTER_DIR/pki/ca.crt" "$work/prometheus"
server=$(kubectl config view -o 'jsonpath={.clusters[0].cluster.server}')
sed "s/MASTERS/${server#https://}/; s/scrape_interval: 15s/scrape_interval: 1s/" examples/monitoring/prometheus.yml >"$work/prometheus/prometheus.yml"
netns=$(tag)-master-1
at_master() { ip netns exec "$netns" "$@"; }
at_master "$prometheus" --config.file="$work/prometheus/prometheus.yml" --storage.tsdb.path="$work/prometheus/data" \
    --web.listen-address=127.0.0.1:19090 >"$work/prometheus/log" 2>&1 &
helpers+=("$!")
ask() { at_master curl -sG "http://127.0.0.1:19090/api/v1/$1" "${@:2}"; }
wanted="apiserver etcd kube-controller-manager kube-scheduler kubelet kubelet-cadvisor kubelet-resource"
all_up() { # each job has its target, and each answers; else it is told which do not
    local out
    out=$(ask targets | jq -r '.data.activeTargets | sort_by(.scrapePool)[] | .scrapePool + (if .health == "up" then "" else " " + .scrapeUrl + " " + .lastError end)')
    [ "$out" = "${wanted// /$'\n'}" ] || { echo "$out" && tail -n 3 "$work/prometheus/log" && return 1; }
}
until_true 40 "it has found and read all" all_up

step "the names of cAdvisor"
has_value() { ask query --data-urlencode "query=$1" | jq -e '.data.result[0].value[1] | tonumber > 0' >/dev/null; }
for name in container_memory_working_set_bytes container_memory_rss container_start_time_seconds container_network_receive_bytes_total container_spec_cpu_period; do
    until_true 20 "$name" has_value "sum($name{namespace=\"default\"})"
done
for query in 'container_memory_working_set_bytes{id="/"}' 'container_last_seen{image!=""}' container_threads \
    'sum(container_network_receive_bytes_total{image!="",interface="eth0"})' 'count(container_oom_events_total)'; do
    until_true 20 "$query" has_value "$query"
done
for query in 'container_processes{pod="writer"} < 5' 'container_spec_cpu_shares{pod="writer"} == 256' \
    'count(container_threads_max)' 'count(container_memory_failcnt)' 'count(container_memory_mapped_file)' \
    'sum(container_cpu_user_seconds_total{container="main"}) + sum(container_cpu_system_seconds_total{container="main"})
      > 0.5 * sum(container_cpu_usage_seconds_total{container="main",job="kubelet-cadvisor"})
      < 2 * sum(container_cpu_usage_seconds_total{container="main",job="kubelet-cadvisor"})' \
    'count(node_swap_usage_bytes)'; do
    until_true 20 "${query%%[\{ ]*}" has_value "$query"
done
uid=$(kubectl get pod -l app=web -o 'jsonpath={.items[0].metadata.uid}') || fail "the pod of web"
pid=$(cat "$CLUSTER_DIR/data/node-1/run/$uid"/containers/*/0/pid) || fail "the process of web"
web='container="demo"'
for query in "container_file_descriptors{$web} == $(find "/proc/$pid/fd" -type l | wc -l)" \
    "container_sockets{$web} == $(find "/proc/$pid/fd" -lname 'socket:*' | wc -l)" \
    "container_ulimits_soft{$web,ulimit=\"max_open_files\"} == $(awk '/open files/ {print $4}' "/proc/$pid/limits")" \
    "container_memory_failures_total{$web,failure_type=\"pgfault\",scope=\"container\"} > 10" \
    'container_memory_total_active_file_bytes + container_memory_total_inactive_file_bytes > 1e6' \
    'container_fs_sector_writes_total{id="/"} > 4096' 'machine_cpu_sockets <= machine_cpu_physical_cores'; do
    until_true 20 "${query%%[\{ ]*}" has_value "$query"
done
[ ! -e /proc/pressure/cpu ] || until_true 20 "pressure" has_value container_pressure_cpu_waiting_seconds_total
until_true 20 "by container" has_value 'sum(container_cpu_usage_seconds_total{container!=""}) / sum(machine_cpu_cores)'

step "what kube-prometheus' alerts select"
capacity=$(df -B1 --output=size "$CLUSTER_DIR" | tail -n 1)
for query in "kubelet_volume_stats_capacity_bytes{namespace=\"default\",persistentvolumeclaim=\"data\"} == $capacity" \
    'kubelet_volume_stats_available_bytes / kubelet_volume_stats_capacity_bytes <= 1' 'container_fs_usage_bytes{pod="writer"} >= 2097152' \
    'kubelet_certificate_manager_client_ttl_seconds' 'kubelet_certificate_manager_server_ttl_seconds' 'kubelet_pod_worker_duration_seconds_count' \
    'kubelet_pod_start_duration_seconds_count' 'kubelet_cgroup_manager_duration_seconds_count{operation_type="create"}' \
    'sum(storage_operation_duration_seconds_count{status="success"})' 'sum(volume_manager_total_volumes{state="actual_state_of_world"})' \
    'sum(rest_client_requests_total{code="200"})' 'sum(rest_client_request_duration_seconds_count{verb="PATCH"})' \
    'count(kubelet_evictions == 0)' 'count(kubernetes_build_info{git_version=~"v1.37.*"}) == 2' 'apiserver_client_certificate_expiration_seconds_count' \
    'sum(apiserver_request_sli_duration_seconds_bucket{verb=~"LIST|GET",scope="cluster",le=~"30(\\.0)?"})'; do
    until_true 20 "${query%%[\{ ]*}" has_value "$query"
done
until_true 20 "probes" served /api/v1/nodes/node-1/proxy/metrics/probes \
    '^prober_probe_total\{container="main",namespace="default",pod="writer",pod_uid="[^"]+",probe_type="Readiness",result="successful"\} [1-9]'
until_true 20 "health" served /api/v1/nodes/node-1/proxy/metrics/slis '^kubernetes_healthcheck.*"readyz"\} 1$'
summary_has() { # condition for jq; $writer is that pod's entry
    kubectl get --raw /api/v1/nodes/node-1/proxy/stats/summary >"$work/summary" || return
    jq -e --argjson capacity "$capacity" '(.pods[] | select(.podRef.name == "writer")) as $writer | '"$1" "$work/summary" >/dev/null || { cat "$work/summary" && return 1; }
}
started=$(kubectl get pod writer -o 'jsonpath={.status.startTime}')
until_true 20 "start times" summary_has "\$writer.startTime == \"$started\" and
    all(.node, .node.systemContainers[]; .startTime | fromdate < now)"
until_true 20 "the summary" summary_has '.node.fs.capacityBytes == $capacity and (.node.network.interfaces | length > 0) and ($writer |
    .network.name == "eth0" and .volume[0].pvcRef.name == "data" and .volume[1].usedBytes >= 1048576 and .volume[1].usedBytes < 2097152 and
    .containers[0].rootfs.usedBytes >= 2097152 and .containers[0].logs.usedBytes > 0 and ."ephemeral-storage".usedBytes >= 3145728)'
until_true 20 "processes and swap" summary_has \
    '($writer.process_stats.process_count | . > 0 and . < 5) and .node.swap.swapUsageBytes >= 0'

step "the writable layer of a restarted container is a new one"
kubectl exec writer -- touch /scratch/restarted || fail "exec"
kubectl exec writer -- touch /exit # the container may exit before the command does
until_true 30 "it is small" summary_has '$writer.containers[0].rootfs.usedBytes | . != null and . < 1048576'

step "the dashboard"
has_data() { ask query --data-urlencode "query=$1" | jq -e '[.data.result[] | select(.value[1] != "NaN")] | length > 0' >/dev/null; }
count=0
while IFS=$'\t' read -r title query; do
    until_true 30 "$title" has_data "$query"
    count=$((count + 1))
done < <(jq -r '.panels[] | .title as $t | .targets[] | [$t, .expr] | join("\t")' examples/monitoring/dashboard.json)
[ "$count" -ge 20 ] || fail "only $count panels were asked for"
until_true 20 "two pods run" has_value 'sum(kubelet_running_pods) == 2'

step "a claim has statistics while its pod's container is down"
kubectl apply -f - >/dev/null <<'YAML' || fail "a pod that crashes"
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: full},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: crashing}, spec: {
  volumes: [{name: v, persistentVolumeClaim: {claimName: full}}],
  containers: [{name: c, image: 'keelson/demo:1', command: ['false'], volumeMounts: [{name: v, mountPath: /v}]}]}}
YAML
until_output 30 "it has crashed" 'Error|CrashLoopBackOff' kubectl get pod crashing
until_true 20 "its series" served /api/v1/nodes/node-1/proxy/metrics '^kubelet_volume_stats_used_bytes.*"full"'
