#!/usr/bin/env bash
# Every API server of three masters keeps writing and watching while the disk of one store hangs: the leader's, and then
# a follower's across an election. A preloaded library holds the log's write. Needs root.
. tests/e2e/lib/lib.sh
needs namespaces

keelson up --masters 3 --nodes 0 >/dev/null || fail "keelson up"
. "$CLUSTER_DIR/rsctl.env"
# From its next start, the API server of master-1 knows the other stores too.
jq --arg all "$RSCTL_ENDPOINTS" '.apiserverArguments += " --store " + $all' "$CLUSTER_DIR/cluster.json" >"$work/json"
mv "$work/json" "$CLUSTER_DIR/cluster.json"
IFS=, read -ra stores <<<"none,$RSCTL_ENDPOINTS"
for part in certificate-authority:ca client-certificate:crt client-key:key; do
    sed -n "s/^ *${part%:*}-data: //p" "$KUBECONFIG" | base64 -d >"$work/admin.${part#*:}"
done
curl=(curl -sSfN --cacert "$work/admin.ca" --cert "$work/admin.crt" --key "$work/admin.key")
maps() { echo "https://${stores[$1]%:*}:6443/api/v1/namespaces/default/configmaps"; } # master
writes() {                                                                            # master, name
    "${curl[@]}" -m 5 -X PATCH -H 'Content-Type: application/apply-patch+yaml' "$(maps "$1")/$2?fieldManager=test" \
        -d "{apiVersion: v1, kind: ConfigMap, metadata: {name: $2}, data: {time: '$EPOCHREALTIME'}}"
}
status() { rsctl --endpoints "${stores[$1]}" endpoint status; }
health() { nsenter --net="/run/netns/$(tag)-master-$1" curl -s http://127.0.0.1:2381/health; }
leads() { [ "$(status "$1" | cut -d, -f9)" = " true" ]; }
lead() { leads "$1" || { rsctl move-leader "$(status "$1" | awk -F', ' '{ print $2 }')" && leads "$1"; }; }
another_leads() { leads 2 || leads 3; }
hang() {
    rm -f "$work/disk.held"
    echo "hold-write /registry/" >"$work/disk"
    until_true 30 "the disk of master-1 hangs" test -e "$work/disk.held"
}
all_serve() { # name
    local i
    for i in 1 2 3; do until_true 10 "API server $i writes" writes $i "$1-$i"; done
    for i in 1 2 3; do
        until_output 20 "the cache of API server $i follows" "\"$1-3\"" "${curl[@]}" -m 5 "$(maps $i)?resourceVersion=0"
    done
}
is_reported_and_recovers() {
    until_output 20 "the member is unhealthy" false health 1
    until_output 20 "its status" "makes no progress" status 1
    until_output 20 "its ComponentStatus" "NO PROGRESS" kubectl get componentstatuses
    until_output 30 "keelson status" 'PROBLEM: the store of the master [^ ]+ responds, but makes no progress' \
        keelson status
    for i in 2 3; do until_output 20 "member $i is healthy" true health $i; done
    rm "$work/disk"
    until_output 30 "the member recovers" true health 1
}
restart_first() { # its API server then uses its own store
    keelson stop master-1 >/dev/null &&
        LD_PRELOAD=$bin/../faults/disk.so NEMESIS_FOLDER=$CLUSTER_DIR/data/master-1/store NEMESIS_CONTROL=$work/disk \
            keelson start master-1 >/dev/null || fail "restart master-1"
}
# An API server leaves a store that is still catching up, so it needs a start of its own.
use_own_store() {
    local pid
    until_output 30 "the store of master-1 is healthy" true health 1
    read -r pid _ <"$CLUSTER_DIR/pids/master-1.apiserver"
    signal_all KILL "$pid"
    until_true 10 "its API server has exited" test ! -e "/proc/$pid/cwd"
    keelson start master-1 >/dev/null || fail "start master-1"
    until_true 30 "it writes" writes 1 started
}

step "the leader's disk hangs"
restart_first
use_own_store
until_true 30 "master-1 leads" lead 1
hang
until_true 40 "another member leads" another_leads
all_serve leader
is_reported_and_recovers

step "a follower's disk hangs"
use_own_store
until_true 30 "master-2 leads" lead 2
hang
all_serve follower
until_true 30 "master-3 leads" lead 3
all_serve election
is_reported_and_recovers
