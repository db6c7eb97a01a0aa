#!/usr/bin/env bash
# The data of a running kube-apiserver moves from its etcd to our store, and our apiserver serves all of it: an object of each kind, with
# its uid and resourceVersion. A KMS plugin encrypts the Secrets. Then the data moves back. Ports 25751-25799.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
BASH_ARGV0=tests/machines/kubernetes_move.sh # lib.sh starts it again from here
peer=$(tests/support/kube_apiserver.sh 1.37.3) || {
    echo "$peer"
    exit 1
}
etcdctl=$(tools/deps_etcd.sh folder)/etcdctl
[ -x "$etcdctl" ] || etcdctl=etcdctl
. tests/e2e/lib/lib.sh
id=00000000000000f1
openssl ecparam -name prime256v1 -genkey -noout -out "$work/accounts.key" && openssl ec -in "$work/accounts.key" -pubout -out "$work/accounts.pub" 2>/dev/null ||
    fail "openssl"
echo 'admin,admin,1,"system:masters"' >"$work/tokens"
server() { # name, command…
    "${@:2}" >"$work/$1.log" 2>&1 &
    server=$!
    helpers+=("$server")
}
ask() { # METHOD, URL, body
    curl -ksS -H 'Authorization: Bearer admin' -H 'Content-Type: application/json' -X "$1" "$2" "${@:3}"
}
serves() { [ "$(ask GET "$1/readyz")" = ok ]; }

echo first >"$work/kms.state"
server kms node tests/e2e/lib/kms_plugin.js "$work/kms.sock" "$work/kms.state"
keys=$work/encryption.yaml
cat >"$keys" <<END
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [secrets], providers: [{kms: {apiVersion: v2, name: vault, endpoint: "unix://$work/kms.sock"}}]}]
END

real=https://127.0.0.1:25753 ours=https://127.0.0.1:25764
real_up() { # etcd's directory
    server etcd "$peer/etcd" --data-dir "$1" --listen-client-urls http://127.0.0.1:25751 --advertise-client-urls http://127.0.0.1:25751 \
        --listen-peer-urls http://127.0.0.1:25752 --initial-advertise-peer-urls http://127.0.0.1:25752 --initial-cluster default=http://127.0.0.1:25752
    etcd=$server
    server kube-apiserver "$peer/kube-apiserver" --etcd-servers http://127.0.0.1:25751 --bind-address 127.0.0.1 --secure-port 25753 \
        --cert-dir "$work/certificates" --token-auth-file "$work/tokens" --authorization-mode Node,RBAC --allow-privileged \
        --service-account-issuer https://kubernetes.default.svc.cluster.local --service-account-key-file "$work/accounts.pub" \
        --service-account-signing-key-file "$work/accounts.key" --service-cluster-ip-range 10.96.0.0/16 --advertise-address 192.0.2.1 \
        --encryption-provider-config "$keys"
    kube=$server
    until_true 90 "kube-apiserver" serves $real
}
real_up "$work/etcd"
until_true 20 "its namespaces" ask GET $real/api/v1/namespaces/default -f

step "an object of each kind"
# What would judge the others comes last.
openssl req -x509 -key "$work/accounts.key" -subj /CN=root -out "$work/root.crt" &&
    openssl req -new -key "$work/accounts.key" -subj / -outform DER -out "$work/stub" || fail "openssl"
# Kubernetes stores these kinds in beta versions.
jq -nr --rawfile root "$work/root.crt" --arg stub "$(base64 -w 0 "$work/stub")" '
    def post($group; $path; $kind; $name; $spec): "POST /apis/\($group).k8s.io/v1/\($path) " +
        ({apiVersion: "\($group).k8s.io/v1", kind: $kind, metadata: {name: $name}, spec: $spec} | tojson);
    post("certificates"; "clustertrustbundles"; "ClusterTrustBundle"; "example.com:a:full";
        {signerName: "example.com/a", trustBundle: $root}),
    post("certificates"; "namespaces/default/podcertificaterequests"; "PodCertificateRequest"; "full";
        {signerName: "example.com/a", podName: "p", podUID: "1", serviceAccountName: "s", serviceAccountUID: "2",
         nodeName: "n", nodeUID: "3", maxExpirationSeconds: 7200, stubPKCS10Request: $stub,
         unverifiedUserAnnotations: {"example.com/k": "v"}}),
    post("storagemigration"; "storageversionmigrations"; "StorageVersionMigration"; "full";
        {resource: {group: "apps", resource: "deployments"}}),
    post("resource"; "devicetaintrules"; "DeviceTaintRule"; "full";
        {deviceSelector: {driver: "example.com", pool: "p", device: "d"},
         taint: {key: "k", value: "v", effect: "NoSchedule"}})' >"$work/beta.txt" || fail "jq"
requests() { sed -n "s/^POST //p" tests/differential/requests/smallest.txt "$work/beta.txt" | grep -vE '/apis/(authentication|authorization)\.k8s\.io/' | tr "'" '"'; }
make_all() { # pattern, grep's flags
    local path body
    while read -r path body; do
        expect "POST $path" '^(201|409)$' "$(ask POST "$real$path" -d "$body" -o "$work/answer" -w '%{http_code}')"
    done < <(requests | grep -E "$@" /apis/admissionregistration)
}
ask POST $real/api/v1/namespaces/default/serviceaccounts -d '{"kind":"ServiceAccount","apiVersion":"v1","metadata":{"name":"default"}}' >/dev/null
make_all -v
established() { ask GET $real/apis/example.com/v1/ws -f; }
until_true 20 "the custom kind" established
ask POST $real/apis/example.com/v1/namespaces/default/ws -d '{"kind":"W","apiVersion":"example.com/v1","metadata":{"name":"custom","labels":{"a":"b"}}}' -f >/dev/null ||
    fail "no custom object"
make_all -e

step "a snapshot"
rsctl export "$work/etcd.db" --endpoints http://127.0.0.1:25751 >/dev/null || fail "a snapshot of etcd"
for stored in certificates.k8s.io/v1beta1 storagemigration.k8s.io/v1beta1 resource.k8s.io/v1beta2 k8s:enc:kms:v2:vault; do
    grep -qaF "$stored" "$work/etcd.db" || fail "nothing is stored as $stored"
done
survey() { rsctl snapshot survey "$work/etcd.db" --encryption-config "$1" 2>/dev/null | jq -c '[.refused, .dropped]'; }
expect "the survey" '^\[\{\},\{\}\]$' "$(survey "$keys")"
sed 's/kms.sock"/none.sock", timeout: 100ms/' "$keys" >"$work/absent.yaml"
expect "without the plugin" 'its plugin must run here.*none.sock is not healthy' "$(survey "$work/absent.yaml")"
expect "a restore" '^Restored' "$(rsctl snapshot restore "$work/etcd.db" --kubernetes --encryption-config "$keys" --data-dir "$work/restored" \
    --member-id $id --cluster-id $id$id --members $id=127.0.0.1:25762 --clients $id=127.0.0.1:25761 2>&1)"
"$bin/keelson" up --ephemeral --from "$work/etcd.db" --encryption-config "$keys" >"$work/rehearsal.log" 2>&1
expect "a rehearsal" '^keelson would change' "$(cat "$work/rehearsal.log")"
refuse "its report" 'would (refuse|drop)' "$(cat "$work/rehearsal.log")"

step "it moves while it runs"
mkfifo "$work/word"
timeout 120 "$bin/rsctl" import --kubernetes --encryption-config "$keys" --endpoints http://127.0.0.1:25751 --data-dir "$work/new" --members $id=127.0.0.1:25762 --clients $id=127.0.0.1:25761 \
    <"$work/word" >"$work/import.log" 2>&1 &
import=$!
helpers+=("$import")
exec 9>"$work/word"
until_true 60 "it is up to date" grep -q "^Up to date at revision" "$work/import.log"
ask POST $real/api/v1/namespaces/default/configmaps -d '{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"late"},"data":{"a":"b"}}' -f >/dev/null || fail "no late object"
ask POST $real/api/v1/namespaces/default/secrets -d '{"metadata":{"name":"late"},"stringData":{"a":"b"}}' -f >/dev/null || fail "no late Secret"
ask DELETE $real/api/v1/namespaces/default/configmaps/x -f >/dev/null || fail "nothing is deleted"
collections() { {
    requests | cut -d' ' -f1
    echo /apis/example.com/v1/ws
} | sed 's,namespaces/default/,,' | sort -u; }
mkdir "$work/want"
items() { # URL: each object under its name, but for those by which a kube-apiserver says that it lives
    # Our API server writes the status of these kinds, which in Kubernetes a controller does.
    local written=.kind
    [[ $1 != */@(validatingadmissionpolicies|servicecidrs) ]] || written='.status, .metadata["managedFields", "resourceVersion", "finalizers"]'
    # It sets a CRD's observedGeneration, which Kubernetes only allows.
    [[ $1 != */customresourcedefinitions ]] || written='(.status, .status.conditions[]).observedGeneration, .metadata["managedFields", "resourceVersion"]'
    # It omits the empty status of a feature that is off.
    [[ $1 != */csinodes ]] || written='(.status | select(. == {}))'
    # Built-in roles get keelson's rules.
    [[ $1 != *roles ]] || written='(select(.metadata.labels["kubernetes.io/bootstrapping"]) | .rules, .metadata["managedFields", "resourceVersion"])'
    ask GET "$1" | jq -S '[.items[] | select(.metadata.name | test("^(kubernetes|apiserver-.*)$") | not) | del(.kind, .apiVersion, '"$written"') |
        {(((.metadata.namespace // "") + "/" + .metadata.name)): .}] | add // {}'
}
while read -r path; do items "$real$path" >"$work/want/${path//\//_}"; done < <(collections)
kill "$kube" && wait "$kube"
echo >&9
wait "$import" || fail "import: $(cat "$work/import.log")"
exec 9>&-
expect "what it says" '^Imported [0-9]+ keys' "$(cat "$work/import.log")"

step "our apiserver on the new store"
cluster=$(grep -oE -m 1 -e '--cluster-id [0-9a-f]{32}' "$work/import.log" | cut -d ' ' -f 2)
server raftstore "$bin/raftstore" --data "$work/new/$id" --member-id $id --cluster-id "$cluster" --members $id=127.0.0.1:25762 \
    --clients $id=127.0.0.1:25761 --listen-peer 127.0.0.1:25762 --listen-client 127.0.0.1:25761 --listen-http 127.0.0.1:25763
server apiserver "$bin/apiserver" --listen 127.0.0.1:25764 --store 127.0.0.1:25761 --token-auth-file "$work/tokens" --service-account-key-file "$work/accounts.key" \
    --tls-cert "$work/certificates/apiserver.crt" --tls-key "$work/certificates/apiserver.key" --log-level warn \
    --encryption-provider-config "$keys"
until_true 30 "our apiserver" serves $ours
has_all() { # URL of an API server
    local count=0 differences="" path want
    while read -r path; do
        want=$work/want/${path//\//_}
        items "$1$path" >"$work/all"
        jq -S --slurpfile want "$want" 'with_entries(select(.key as $k | $want[0] | has($k)))' "$work/all" >"$work/have" # it has some of its own, too
        cmp "$want" "$work/have" || differences+="$path: $(diff "$want" "$work/have" | head -n 20)"$'\n'
        count=$((count + $(jq length "$work/have")))
    done < <(collections)
    [ -z "$differences" ] || fail "$differences"
    echo "  $count objects, the same"
    [ "$count" -gt 200 ] || fail "there are too few"
}
has_all $ours

step "kube-apiserver reads the export"
rsctl export "$work/back.db" --endpoints 127.0.0.1:25761 >/dev/null || fail "export"
kill "$etcd" && wait "$etcd"
"$etcdctl" snapshot restore "$work/back.db" --data-dir "$work/back" --initial-cluster default=http://127.0.0.1:25752 \
    --initial-advertise-peer-urls http://127.0.0.1:25752 >"$work/restore.log" 2>&1 || fail "etcdctl: $(cat "$work/restore.log")"
real_up "$work/back"
has_all $real

step "our apiserver goes on with them"
as() { "$kubectl_program" --server $ours --insecure-skip-tls-verify --token admin "$@"; }
expect "the late object" '^configmap/late$' "$(as get configmap late -o name)"
expect "the deleted one" 'not found' "$(as get configmap x 2>&1)"
before=$(as get deployment x -o jsonpath='{.metadata.resourceVersion}')
as label deployment x moved=yes >/dev/null || fail "a deployment cannot be changed"
[ "$(as get deployment x -o jsonpath='{.metadata.resourceVersion}')" -gt "$before" ] || fail "revisions go back"
as label ws.example.com custom moved=yes >/dev/null || fail "a custom object cannot be changed"
