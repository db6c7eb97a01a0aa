#!/usr/bin/env bash
# A cluster that real Kubernetes wrote is rehearsed, restored on an empty host, and moved back. The controllers of both
# sides run, and no pod, revision or default changes. kubernetes_move.sh compares an object of each kind.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
BASH_ARGV0=tests/machines/kubernetes_round_trip.sh # lib.sh starts it again from here
peer=$(tests/support/kube_apiserver.sh) || { echo "$peer" && exit 1; }
. tests/e2e/lib/lib.sh
. tests/machines/kubeadm_source.bash
keys=(--encryption-config "$work/encryption.yaml")

inventory() { # kubectl or real
    "$1" get pods,replicasets,controllerrevisions,storageclasses,services,pvc -A -o json | jq -ec '.items[] |
        [.kind, (.metadata | .name, .uid, .deletionTimestamp), .revision, .spec.clusterIP, .spec.storageClassName]'
}

is_unchanged() { inventory "$1" | diff "$work/inventory" - || fail "objects have changed"; }

# A workload whose controller has seen a new generation has been reconciled.
reconcile() { # kubectl or real, a number
    local workloads
    mapfile -t workloads < <("$1" get daemonsets,deployments,statefulsets -o name)
    "$1" patch "${workloads[@]}" -p "{\"spec\": {\"revisionHistoryLimit\": $2}}" >/dev/null || fail "patch"
    until_true 90 "the controllers" have_observed "$1"
}

have_observed() {
    "$1" get daemonsets,deployments,statefulsets -A -o json |
        jq -e 'all(.items[]; .status.observedGeneration == .metadata.generation)'
}

rehearse() { # exit code, snapshot, flags…
    report=$(setpriv --reuid=65534 --regid=65534 --clear-groups \
        "$work/bin/keelson" up --ephemeral --from "$work/$2" "${@:3}" 2>&1)
    expect "the exit code after: $report"$'\n' "^$1$" "$?"
}

step "the source"
real_configure
real_up "$work/etcd"
real_populate
reconcile real 11
inventory real >"$work/inventory" || fail "the inventory"
real_save "$work/safe.db"

kill -STOP "${real_pids[1]}" # the controller manager
real set image deployment/web main=other >/dev/null && real scale statefulset db --replicas 0 >/dev/null || fail "edit"
printf 'k8s\0\n\x19\n\x0fa.k8s.io/v1beta\x12\x06Future' |
    "$peer/etcdctl" --endpoints $etcd_url put /registry/futures/f >/dev/null || fail "an unknown kind"
real_save "$work/unsafe.db"
real_stop

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=one \
    -keyout "$work/kubelet.pem" -out "$work/kubelet.pem" 2>/dev/null || fail "openssl"
python3 -u - "$work/kubelet.pem" >"$work/contacts" 2>/dev/null <<'EOF' &
import http.server, socketserver, ssl, sys
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[1])
class Kubelet(http.server.BaseHTTPRequestHandler):
    def setup(self) -> None:
        print("contact")
        self.request = context.wrap_socket(self.request, server_side=True)
        super().setup()
    def do_GET(self) -> None:
        self.wfile.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 6\r\n\r\nhello\n")
server = socketserver.ThreadingTCPServer(("192.0.2.1", 25774), Kubelet)
print("listening")
server.serve_forever()
EOF
helpers+=("$!")
until_true 20 "a self-signed kubelet" test -s "$work/contacts"

step "rehearsals without root"
cp -rl "$bin/." "$work/bin" 2>/dev/null || cp -r "$bin/." "$work/bin" || fail "the programs"
head -c -32 "$work/safe.db" >"$work/member.db"
head -c 100000 "$work/safe.db" >"$work/cut.db"
printf 'SQLite format 3\0' >"$work/state.db"
sed 's/name: first/name: other/' "$work/encryption.yaml" >"$work/wrong.yaml"
sed "s|providers: \[|&{kms: {apiVersion: v2, name: k, endpoint: 'unix://$work/kms'}}, |" "${keys[1]}" >"$work/kms.yaml"
chmod a+rX "$work" "$work"/*.db "$work"/*.yaml

rehearse 0 safe.db "${keys[@]}"
echo "$report"
expect "the source" 'kubeadm 1.34.*10.112.0.0/12.*10.32.0.0/14.*corp.test' "${report//$'\n'/}"
refuse "the pods" 'Pod:' "$report"
expect "the survey" '"minor": 34' "$(rsctl snapshot survey "$work/safe.db" "${keys[@]}")"
rehearse 0 member.db "${keys[@]}"

rehearse 3 unsafe.db "${keys[@]}"
echo "$report"
for wanted in 'the kind Future' 'Pod: replaced( +default/web-\S+){2}' 'Pod: deleted +default/db-0'; do
    expect "the report" "$wanted" "${report//$'\n'/}"
done
rehearse 3 safe.db
expect "no keys" 'give .* --encryption-config' "$report"
rehearse 3 safe.db --encryption-config "$work/wrong.yaml"
expect "other keys" 'lacks the right aescbc key "first"' "$report"
rehearse 3 safe.db --encryption-config "$work/kms.yaml"
expect "KMS" 'the KMS plugin at .* is not healthy' "$report"
rehearse 1 cut.db "${keys[@]}"
rehearse 1 state.db
expect "SQLite" 'restart k3s with --cluster-init' "$report"

step "a copy that stays"
"$bin/keelson" up --ephemeral --from "$work/safe.db" "${keys[@]}" --kubeconfig "$work/copy" >"$work/copy.log" 2>&1 &
copy=$!
helpers+=("$copy")
until_output 60 "its Secret" c2VzYW1l kubectl --kubeconfig "$work/copy" get secret password -o yaml
kill "$copy" && wait "$copy" || fail "the copy's exit code"
refuse_output "connections to the original" contact cat "$work/contacts"

step "a restore on an empty host"
restore() { keelson snapshot restore "$work/safe.db" --take-over --address 192.0.2.1 --host new "$@"; }
expect "no keys" 'cannot import /registry/.*--encryption-config' "$(restore 2>&1)"
restore "${keys[@]}" >"$work/restore.log" 2>&1 || fail "restore"
expect "the version" '"emulationMinor":"34"' "$(kubectl get --raw /version)"
expect "the settings of a new cluster" 'policiesCoverNode: true' "$(keelson config show)"
expect "an encrypted object" 'size: 1' "$(kubectl get widget w -o yaml)"
expect "an old watch" '"code":410' "$(kubectl get --raw '/api/v1/pods?watch=1&resourceVersion=5000&timeoutSeconds=9')"
probe='{"spec": {"containers": [{"name": "c", "image": "i",
    "livenessProbe": {"tcpSocket": {"host": "a", "port": 1}}}]}}'
expect "admission" 'Forbidden.*PodSecurity' "$(kubectl run p -n guarded --image i --overrides "$probe" 2>&1)"
reconcile kubectl 12
is_unchanged kubectl
keelson snapshot save "$work/own" >/dev/null && keelson snapshot verify "$work/own" || fail "its first backup"

step "the kubelet's certificate"
expect "logs" 'self-signed.*--kubelet-insecure-tls' "$(kubectl logs db-0 2>&1)"
expect "doctor" 'logs and exec fail on one' "$(keelson doctor 2>&1)"
echo '{arguments: {apiserver: [--emulated-version=1.34, --kubelet-insecure-tls]}}' >"$work/config"
keelson config apply "$work/config" >"$work/apply.log" 2>&1 || fail "config apply"
expect "logs" '^hello$' "$(kubectl logs db-0 2>&1)"

step "back, with a revision that keelson wrote"
kubectl get daemonset agent -o json | jq '{apiVersion, kind, spec, metadata: {name: "late"}}' |
    sed 's/"agent"/"late"/' | kubectl create --validate=false -f - >/dev/null || fail "a new DaemonSet"
until_output 60 "its pod" late- kubectl get pods -l app=late
inventory kubectl >"$work/inventory" || fail "the inventory"
(. "$CLUSTER_DIR/rsctl.env" && rsctl export "$work/back.db") >/dev/null || fail "export"
keelson down >/dev/null || fail "down"
"$peer/etcdctl" snapshot restore "$work/back.db" --data-dir "$work/back" >"$work/back.log" 2>&1 || fail "etcdctl"
real_up "$work/back"
reconcile real 13
is_unchanged real
real_stop
