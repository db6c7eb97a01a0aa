#!/usr/bin/env bash
# RuntimeClasses with real runc, and what a node serves like a kubelet and kube-proxy: SCTP host ports, /logs/, the summary's memory
# figures, and the status ports on loopback. It also runs with E2E_RUNTIME=containerd. Needs root.
. tests/e2e/lib/lib.sh
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
printf '#!/bin/sh\necho "$*" >>"%s"\nexec runc "$@"\n' "$work/calls" >"$work/noting-runc" && chmod +x "$work/noting-runc" || fail "write"
on_containerd || export KEELSON_RUNTIME_HANDLERS=noting=$work/noting-runc,absent=$work/absent
step "up"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
on_node() { nsenter -t "$(cut -d' ' -f1 "$CLUSTER_DIR/pids/node-1.nodeagent")" -n "$@"; }
node() { kubectl get --raw "/api/v1/nodes/node-1/proxy/$1"; }
events() { kubectl get events --field-selector "involvedObject.name=$1" -o 'jsonpath={range .items[*]}{.reason} {.message}{"\n"}{end}'; }
class() { # name, handler, more fields
    out=$(kubectl create -f - 2>&1 <<<"---
{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: $1}, handler: $2, ${3:-}}") || fail "create $1: $out"
    refuse "the class" Warning "$out"
    until_true 10 "admission knows $1" kubectl run probe --image=i --dry-run=server --overrides "{\"spec\": {\"runtimeClassName\": \"$1\"}}"
}
pod() { # name, more of its spec, more of its container
    out=$(kubectl create -f - 2>&1 <<<"---
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {$2, containers: [{name: main, image: 'keelson/demo:1',
  command: [sh, -c, 'trap \"exit 0\" TERM; sleep 1000 & wait'], ${3:-}}]}}") || fail "create $1: $out"
    refuse "the pod" Warning "$out"
}

step "a pod runs on its class's handler, with its overhead"
if on_containerd; then handler=runc; else handler=noting; fi
class other "$handler" "overhead: {podFixed: {cpu: 100m, memory: 16Mi}}"
pod web "runtimeClassName: other, terminationGracePeriodSeconds: 1000" "resources: {limits: {cpu: 500m, memory: 64Mi}},
    readinessProbe: {exec: {command: ['true']}, periodSeconds: 1, timeoutSeconds: 30}, ports: [{containerPort: 7001, hostPort: 7000, protocol: SCTP}]"
kubectl wait --for condition=Ready pod/web --timeout "$((60 * patience))s" >/dev/null || fail "web does not run: $(events web)"
uid=$(kubectl get pod web -o 'jsonpath={.metadata.uid}')
summary=$(node stats/summary) || fail "the summary"
expect "the limits of the pod and its container" "^\[83886080,67108864\]$" \
    "$(jq -c '[.pods[0] | ., .containers[0] | .memory | .availableBytes + .workingSetBytes]' <<<"$summary")"
if ! on_containerd; then
    expect "the sandbox" " start $uid$" "$(cat "$work/calls")"
    expect "the container" " start $uid.main.0$" "$(cat "$work/calls")"
    expect "the Node's handlers" '^\["","crun","runc","noting"\]$' "$(kubectl get node node-1 -o json | jq -c '.status.runtimeHandlers | map(.name // "")')"
fi

step "its SCTP host port"
pause=$(cat "$CLUSTER_DIR/data/node-1/run/$uid/sandbox/pid")
nsenter -t "$pause" -n python3 tests/support/sctp.py await 7001 $((60 * patience)) >"$work/sctp" &
helpers+=("$!")
arrives() { python3 tests/support/sctp.py send "$1" 7000 && grep '^from ' "$work/sctp"; }
until_true 10 "a packet arrives" arrives "$(kubectl get pod web -o 'jsonpath={.status.hostIP}')"

step "the summary"
expect "memory figures" "^true$" "$(jq '[.node, .pods[0], .pods[0].containers[0], .node.systemContainers[] | .memory |
    .usageBytes >= .workingSetBytes and .rssBytes > 0 and .pageFaults > 0 and .majorPageFaults >= 0] | all' <<<"$summary")"
expect "system containers" "^kubelet runtime pods$" "$(jq -r '[.node.systemContainers[].name] | join(" ")' <<<"$summary")"
expect "process IDs" "^true$" "$(jq '.node.rlimit | .curproc > 0 and .maxpid > .curproc' <<<"$summary")"
has_images() { node stats/summary | jq -e '.node.runtime.imageFs | .usedBytes > 0 and .capacityBytes > .usedBytes'; }
until_true 20 "the image filesystem" has_images

step "handlers that the node lacks, and a class that is gone"
class unknown nowhere
for name in one two three; do pod "$name" "runtimeClassName: unknown"; done
for name in one two three; do until_output 20 "the Event of $name" '^FailedCreatePodSandBox .*no runtime for "nowhere" is configured' events "$name"; done
if ! on_containerd; then
    class absent absent
    pod four "runtimeClassName: absent"
    until_output 20 "a missing program" "^FailedCreatePodSandBox .*needs the program $work/absent" events four
fi
pod late "runtimeClassName: unknown, schedulingGates: [{name: later}]"
kubectl delete runtimeclass unknown other >/dev/null && kubectl patch pod late -p '{"spec": {"schedulingGates": null}}' >/dev/null || fail "delete"
until_output 20 "a deleted class" '^FailedCreatePodSandBox .*runtimeclass.node.k8s.io "unknown" not found' events late
kubectl delete pod one two three late --timeout "$((60 * patience))s" >/dev/null || fail "delete"
refuse_output "the Node" NotReady kubectl get node node-1

step "/logs/"
logs=$CLUSTER_DIR/data/node-1/logs
if ! on_containerd; then # whose node shows the machine's /var/log in tests
    head -c 3000000 /dev/urandom >"$logs/large" && touch "$logs/<b>" && mkfifo "$logs/fifo" || fail "write"
    echo secret >"$work/secret" && ln -s "$work/secret" "$logs/outside" && ln -s /var/log/large "$logs/inside" || fail "write"
    expect "a listing" '^<a href="pods/">pods/</a>$' "$(node logs/)"
    expect "a name is escaped" '^<a href="%3Cb%3E">&#60;b&#62;</a>$' "$(node logs/)"
    expect "a directory without its slash" "default_web_$uid/" "$(node logs/pods)"
    node logs/inside | cmp - "$logs/large" || fail "a file through a link"
    for name in outside fifo missing; do expect "$name" NotFound "$(node "logs/$name" 2>&1)"; done
    kubectl create clusterrole logs --verb=get --resource=nodes/log >/dev/null || fail "role"
    token=$(kubectl create token default) || fail "token"
    direct() { on_node curl -sk --path-as-is -H "Authorization: Bearer $token" "https://$address:10250/$1"; }
    address=$(kubectl get pod web -o 'jsonpath={.status.hostIP}')
    kubectl create serviceaccount reader >/dev/null && kubectl create clusterrolebinding logs --clusterrole=logs --serviceaccount=default:reader >/dev/null || fail "binding"
    expect "without the permission" '^Forbidden .*subresource\(s\)=\[log\]' "$(direct logs/)"
    until_true 10 "the binding" kubectl auth can-i get nodes --subresource=log --as=system:serviceaccount:default:reader
    token=$(kubectl create token reader) || fail "token"
    expect "with it" 'href="large"' "$(direct logs/)"
    expect "a path that leads up" "contains '..'" "$(direct logs/../log/large)"
fi

step "kube-proxy's status ports"
until_output 20 "health" '"lastUpdated":"2.*"healthy":true' on_node curl -sf http://127.0.0.1:10256/healthz
status_of() { on_node curl -s -w ' %{http_code}' "http://127.0.0.1:10256/$1"; }
kubectl taint node node-1 ToBeDeletedByClusterAutoscaler=1:PreferNoSchedule >/dev/null || fail "taint"
until_output 10 "a node that is to be deleted" '"nodeEligible":false.* 503$' status_of healthz
expect "it is still alive" ' 200$' "$(status_of livez)"
node_address=$(kubectl get pod web -o 'jsonpath={.status.hostIP}')
public_statuses() { curl -so "$work/#1" -w '%{http_code} ' "http://$node_address:10256/{healthz,livez,readyz}"; }
expect "a load balancer sees that at the node's address" '^503 200 200 $' "$(public_statuses)"
kubectl taint node node-1 ToBeDeletedByClusterAutoscaler- >/dev/null || fail "remove the taint"
until_output 10 "the node stays" '"nodeEligible":true.* 200$' status_of healthz
expect "also there" '^200 200 200 $' "$(public_statuses)"
expect "the mode" '^nftables$' "$(on_node curl -sf http://127.0.0.1:10249/proxyMode)"
read -r proxy _ <"$CLUSTER_DIR/pids/node-1.netproxy"
kill "$proxy" && until_true 10 "netproxy exits" test ! -e "/proc/$proxy/fd/0"
nsenter -t "$(cut -d' ' -f1 "$CLUSTER_DIR/pids/node-1.nodeagent")" -n python3 -m http.server --directory "$HOME" --bind 127.0.0.1 10249 >/dev/null 2>&1 &
helpers+=("$!")
until_true 10 "another program has the port" on_node curl -sf http://127.0.0.1:10249/

step "a new agent without that handler still reaches the pod"
unset KEELSON_RUNTIME_HANDLERS
export KEELSON_ENABLE_SYSTEM_LOG_HANDLER=false
kill_agent
until_output 20 "exec" '^hello$' kubectl exec web -- echo hello
terminal=$(script -qec "$kubectl_program exec -it web -- sh -c 'tty; exit 7'" /dev/null </dev/null)
expect "the exit code on a terminal" '^7$' "$?"
expect "the terminal" '/dev/pts/' "$terminal"
expect "/logs/ is disabled" MethodNotAllowed "$(node logs/ 2>&1)"
until_true 20 "netproxy runs without the port" on_node curl -sf http://127.0.0.1:10256/healthz
kubectl delete pod web --timeout "$((60 * patience))s" >/dev/null || fail "SIGTERM did not reach the container"

if ! on_containerd; then
    step "any handler can be the default, and a class still chooses another"
    export KEELSON_RUNTIME_HANDLERS=noting=$work/noting-runc KEELSON_DEFAULT_RUNTIME_HANDLER=noting
    kill_agent
    class crun crun
    pod plain "terminationGracePeriodSeconds: 0"
    pod chosen "runtimeClassName: crun"
    kubectl wait --for condition=Ready pod/plain pod/chosen --timeout "$((60 * patience))s" >/dev/null || fail "they do not run: $(events plain)"
    expect "without a class" " start $(kubectl get pod plain -o 'jsonpath={.metadata.uid}').main.0$" "$(cat "$work/calls")"
    refuse_output "with one" "$(kubectl get pod chosen -o 'jsonpath={.metadata.uid}')" cat "$work/calls"
fi
echo "runtime_classes: all of it holds"
