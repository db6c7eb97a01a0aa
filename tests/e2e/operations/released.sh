#!/usr/bin/env bash
# What the released version stored opens whole: its data folder and its snapshot give every key as it was written, and a cluster
# starts on the folder and lists the objects. The files lie beside the repository, or where KEELSON_RELEASED says.
# Ports 25101-25113.
released=${KEELSON_RELEASED:-$PWD/../shared/released/format-1}
[ -e "$released/store.tar.xz" ] || {
    echo "SKIPPED: $released has nothing of a released version"
    exit 77
}
. tests/e2e/lib/lib.sh
old_member=5829e2b6d395bc29 old_cluster=0c04b1bc947d0ad383a871eb2db649c4

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=store" -addext 'subjectAltName=IP:127.0.0.1' \
    -keyout "$work/key" -out "$work/cert" 2>/dev/null || fail "no certificate"
export RSCTL_CACERT=$work/cert RSCTL_CERT=$work/cert RSCTL_KEY=$work/key RSCTL_ENDPOINTS=127.0.0.1:25102

run_store() { # folder, member, cluster: a store alone, until end_store
    local self=$2=127.0.0.1
    "$bin/raftstore" --data "$1" --member-id "$2" --cluster-id "$3" --members "$self:25101" --clients "$self:25102" \
        --listen-peer 127.0.0.1:25101 --listen-client 127.0.0.1:25102 --listen-http 127.0.0.1:25103 \
        --ca "$work/cert" --cert "$work/cert" --key "$work/key" >>"$work/store.log" 2>&1 &
    store=$!
    helpers=("$store")
    until_true 30 "the store is ready" curl -fs http://127.0.0.1:25103/readyz
}
end_store() {
    kill "$store"
    wait "$store" || fail "the store ends with $?: $(tail -n 3 "$work/store.log")"
    helpers=()
}
revision=$(xz -dc "$released/keys.json.xz" | jq .revision)
same_keys() { # what, flags of rsctl get…: every key with its revisions, version, lease and value
    rsctl get --prefix "" -w json "${@:2}" >"$work/now.json" || fail "$1: the keys cannot be read"
    xz -dc "$released/keys.json.xz" | jq -S .kvs >"$work/wanted"
    jq -S .kvs "$work/now.json" >"$work/got"
    [ "$(jq length "$work/wanted")" -gt 100 ] || fail "$1: there are no keys to compare"
    cmp -s "$work/wanted" "$work/got" || fail "$1: $(diff "$work/wanted" "$work/got" | cut -c 1-200 | head -n 20)"
    echo "  $1: $(jq length "$work/got") keys are as they were"
}

step "the data folder"
tar -xJf "$released/store.tar.xz" -C "$work" || fail "the released folder cannot be unpacked"
cp -a "$work/store" "$work/alone"
run_store "$work/alone" "$old_member" "$old_cluster"
same_keys "the data folder" --rev "$revision" # it went on for a moment
expect "a lease" '^found 1 leases' "$(rsctl lease list)"
end_store

step "the snapshot"
xz -dc "$released/snapshot.xz" >"$work/snapshot" || fail "the released snapshot cannot be unpacked"
rsctl snapshot restore "$work/snapshot" --data-dir "$work/restored" --member-id 00000000000000c1 --cluster-id 000102030405060708090a0b0c0d0e0f \
    --members 00000000000000c1=127.0.0.1:25101 --clients 00000000000000c1=127.0.0.1:25102 >"$work/said" 2>&1 || fail "$(cat "$work/said")"
run_store "$work/restored" 00000000000000c1 000102030405060708090a0b0c0d0e0f
same_keys "the snapshot"
end_store

step "a cluster on the data folder"
keelson up --masters 1 --nodes 0 >"$work/up" || fail "keelson up: $(cat "$work/up")"
keelson stop master-1 >/dev/null || fail "keelson stop"
rm -rf "$CLUSTER_DIR/data/master-1/store"
cp -a "$work/store" "$CLUSTER_DIR/data/master-1/store"
id=$(jq -r .id "$CLUSTER_DIR/cluster.json")
member=$(jq -r '.members[] | select(.name == "master-1") | .storeId' "$CLUSTER_DIR/cluster.json")
sed -i "s/$id/$old_cluster/; s/$member/$old_member/" "$CLUSTER_DIR/cluster.json"
began=$(($(date +%s) / 60))
keelson start master-1 >/dev/null || fail "keelson start"
until_true 30 "the API answers" kubectl get --raw /readyz
keelson status | sed -n '/^STORED/,$p'
xz -dc "$released/keys.json.xz" | jq -r '.kvs[].value | @base64d | select(startswith("{")) | fromjson
    | select(.metadata.namespace == "keep") | "\(.kind)/\(.metadata.name)"' | grep -vE '^(Event|Pod|ReplicaSet|ControllerRevision|EndpointSlice|Endpoints)/' | sort -u >"$work/wanted"
kinds=$(kubectl api-resources --namespaced --verbs=list -o name | paste -sd,)
kubectl get "$kinds" -n keep -o json | jq -r '.items[] | "\(.kind)/\(.metadata.name)"' | sort -u >"$work/got"
[ "$(grep -c . "$work/wanted")" -gt 9 ] || fail "the released keys have no objects to list: $(cat "$work/wanted")"
missing=$(comm -23 "$work/wanted" "$work/got")
[ -z "$missing" ] || fail "the API does not list: $missing"
echo "  the API lists $(grep -c . "$work/wanted") objects of the namespace keep"
expect "a definition" . "$(kubectl get crd -o name)"
kubectl label ns keep opened=yes >/dev/null || fail "an old object cannot be changed"

step "what did nothing until now"
begun() { [ "$(keelson status | grep -cE '^(daemonset|statefulset|job|cronjob)s +begun +1 +keep/')" = 4 ]; }
until_true 30 "the workloads of the released version begin to act" begun || keelson status
# The name of a run ends with its minute: those from before the cluster started were missed.
missed=$(kubectl get jobs -n keep -o name | awk -F'cj-' -v start="$began" 'NF == 2 && $2 <= start')
[ -z "$missed" ] || fail "runs of the CronJob were made up: $missed"
