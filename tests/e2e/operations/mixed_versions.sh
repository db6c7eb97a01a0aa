#!/usr/bin/env bash
# A cluster of release 1.2.0 is upgraded and rolled back by `keelson upgrade`, while clients write through the API and to the store.
# No write fails, nothing is lost, and a pod keeps running. Then masters of both releases form one cluster and lead it in turn.
# The histories are checked. Needs root, and the history for tests/released/build.sh.
old=$(tests/released/build.sh) || {
    echo "FAILED: tests/released/build.sh"
    exit 1
}
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
export KEELSON_IMAGES=$PWD/build/images

id_of() { jq -r --arg name "$1" '.members[] | select(.name == $name) | .storeId' "$CLUSTER_DIR/cluster.json"; }
address_of() { jq -r --arg name "$1" '.members[] | select(.name == $name) | .address' "$CLUSTER_DIR/cluster.json"; }
in_order() { # master: its store is ready and its apiserver serves
    rsctl --endpoints "$(address_of "$1"):2379" --command-timeout 1s endpoint health &&
        curl -fs --max-time 1 --cacert "$CLUSTER_DIR/pki/ca.crt" --cert "$CLUSTER_DIR/pki/admin.crt" --key "$CLUSTER_DIR/pki/admin.key" "https://$(address_of "$1"):6443/readyz"
}
programs() { # folder: of what keelson starts from now on
    jq --arg to "$1" '.programs = $to' "$CLUSTER_DIR/cluster.json" >"$work/cluster.json" && mv "$work/cluster.json" "$CLUSTER_DIR/cluster.json"
}
run_as() { # master, folder of programs
    "$2/keelson" stop "$1" --dir "$CLUSTER_DIR" >/dev/null || fail "stop $1"
    programs "$2"
    "$2/keelson" start "$1" --dir "$CLUSTER_DIR" >/dev/null || fail "start $1"
    until_true 20 "$1 runs the $3 version and serves" in_order "$1"
}
leads() { rsctl --endpoints "$(address_of "$1"):2379" endpoint status | grep -q ', true, false, '; }
lead() { # master
    until_true 15 "$1 leads" eval "rsctl move-leader $(id_of "$1") || leads $1"
    leads "$1" || fail "$1 does not lead"
}
acknowledged() { grep -c "$1" "$work/$2.edn" 2>/dev/null; }
goes_on() { # when: both loads are answered
    local set api
    set=$(acknowledged ':type :ok, :f :add' set) api=$(acknowledged ':type :ok, :f :\(create\|update\)' api)
    more() { [ "$(acknowledged ':type :ok, :f :add' set)" -gt $((set + 50)) ] && [ "$(acknowledged ':type :ok, :f :\(create\|update\)' api)" -gt $((api + 10)) ]; }
    until_true 15 "both loads went on $1" more
}

runs() { # folder: every master and node is of it
    local file
    for file in "$CLUSTER_DIR"/pids/{master,node}-*; do
        case $(readlink "/proc/$(cut -d' ' -f1 "$file")/exe") in "$1"/*) ;; *) fail "$file is not of $1: $(readlink "/proc/$(cut -d' ' -f1 "$file")/exe")" ;; esac
    done
}

step "a cluster that the released version makes, and clients that write"
"$old/keelson" up --masters 3 --nodes 1 --keep=false --dir "$CLUSTER_DIR" >"$work/up" 2>&1 || fail "the released keelson up: $(tail -n 3 "$work/up")"
runs "$old"
# shellcheck disable=SC1091 # written by keelson up
. "$CLUSTER_DIR/rsctl.env"
kubectl create deployment web --image=keelson/demo:1 >/dev/null || fail "a deployment"
workload() { # kind, name, more of its spec
    echo "--- {apiVersion: apps/v1, kind: $1, metadata: {name: $2}, spec: {${3:-} selector: {matchLabels: {set: $2}},
        template: {metadata: {labels: {set: $2}}, spec: {containers: [{name: demo, image: 'keelson/demo:1'}]}}}}" | sed 's/^--- /---\n/'
}
workloads() { # kubectl's verb. A replacement stores the defaults of the release that is served.
    {
        workload DaemonSet daemon
        workload StatefulSet ordered 'replicas: 2,'
        workload StatefulSet parallel 'replicas: 2, podManagementPolicy: Parallel,'
    } | kubectl "$1" -f - >/dev/null || fail "$1 the workloads"
}
is_settled() {
    kubectl get daemonsets,statefulsets -o json | jq -e 'all(.items[]; .status.observedGeneration == .metadata.generation and
        .status.updateRevision == .status.currentRevision)'
}
replaces_no_pod() { # the minor version that is served
    until_output 60 "1.$1 is served" "^apiserver_served_minor_version $1\$" kubectl get --raw /metrics
    workloads replace
    until_true 60 "the controllers have seen that" is_settled
    [ "$(pod)" = "$was" ] || fail "a pod was replaced: $(pod), not $was"
    expect "one revision each" '^3$' "$(kubectl get controllerrevisions -o name | wc -l)"
}
workloads create
until_true 150 "a pod runs" running app=web 1
until_true 150 "the others run" running set 5
pod() { kubectl get pods -o 'jsonpath={.items[*].metadata.uid} {.items[*].status.containerStatuses[*].restartCount}'; }
was=$(pod)
# As scripts do: each request a connection of its own, and nobody tries again.
writes() { # name, command; until the file is gone
    local n=0 said
    while [ -e "$work/load" ]; do
        n=$((n + 1))
        said=$("${@:2}" "$n" 2>&1) || echo "$(date +%T) $1 $n: $said" >>"$work/failed"
    done
    echo "$n" >"$work/written.$1"
}
endpoint=$(kubectl config view --raw -o 'jsonpath={.clusters[0].cluster.server}')
post() { # name of the loop, number
    curl -sSf -m 20 -o /dev/null --cacert "$CLUSTER_DIR/pki/ca.crt" --cert "$CLUSTER_DIR/pki/admin.crt" --key "$CLUSTER_DIR/pki/admin.key" \
        -H 'Content-Type: application/json' -d "{\"metadata\":{\"name\":\"load-$1-$2\"}}" "$endpoint/api/v1/namespaces/default/configmaps"
}
label() { kubectl label --overwrite namespace default "load=$1"; }
put() { rsctl put "load/$1" "$1"; }
loads=()
begin_loads() {
    touch "$work/load"
    rm -f "$work/failed"
    for i in 1 2 3 4; do
        writes "api.$i" post "$i" &
        loads+=("$!")
    done
    writes kubectl label &
    loads+=("$!")
    writes store put &
    loads+=("$!")
    "$bin/jepsen-load" --workload set --rate 100 --concurrency 6 --time 0 --history "$work/keys.edn" >"$work/keys.log" 2>&1 &
    keys=$!
    helpers=("$keys" "${loads[@]}")
}
end_loads() { # none failed, and all is there
    rm "$work/load"
    wait "${loads[@]}"
    loads=()
    kill "$keys" && wait "$keys" || fail "the load of the store: $(tail -n 2 "$work/keys.log")"
    helpers=()
    said=$("$bin/jepsen-check" --workload set "$work/keys.edn") || fail "$said"
    # Every other client stays with one member, also while that is away.
    said=$(grep -E ':process [0-9]*[02468], :type :(fail|info), :f :add' "$work/keys.edn") && fail "$(grep -c . <<<"$said") keys were not written: $(head -n 3 <<<"$said")"
    [ ! -s "$work/failed" ] || fail "$(grep -c . "$work/failed") writes failed: $(head -n 5 "$work/failed")"
    [ "$(kubectl get configmaps -o name | grep -c load-)" = "$(($(cat "$work"/written.api.* | paste -sd+)))" ] || fail "an object is lost"
    expect "the last label" "^$(cat "$work/written.kubectl")$" "$(kubectl get namespace default -o 'jsonpath={.metadata.labels.load}')"
    [ "$(rsctl get --prefix load/ --count-only)" = "$(cat "$work/written.store")" ] || fail "a key is lost: $(rsctl get --prefix load/ --count-only) of $(cat "$work/written.store")"
    echo "  $(($(cat "$work"/written.api.* | paste -sd+))) objects, $(cat "$work/written.kubectl") labels by kubectl and $(($(cat "$work/written.store") + $(grep -c ':type :ok, :f :add' "$work/keys.edn"))) keys written, none failed, none lost"
    kubectl delete configmaps --all --wait=false >/dev/null && rsctl del --prefix load/ >/dev/null && rsctl del --prefix jepsen/ >/dev/null || fail "clean up"
    [ "$(pod)" = "$was" ] || fail "the pod was started anew: $(pod), not $was"
}

step "over to today's"
begin_loads
out=$(keelson upgrade 2>&1) || fail "upgrade: $out"
expect "upgrade" "all members run the programs in $(readlink -f "$bin")" "$out"
runs "$(readlink -f "$bin")"
end_loads
replaces_no_pod 37
expect "once more" "nothing to do" "$(keelson upgrade 2>&1)"

step "and back"
begin_loads
out=$(keelson upgrade --to "$old" 2>&1) || fail "back: $out"
runs "$old"
end_loads
replaces_no_pod 36
expect "the released keelson knows it" "master-3 .*scheduler +running" "$("$old/keelson" status --dir "$CLUSTER_DIR")"

step "both versions in one cluster"
"$bin/jepsen-load" --workload set --rate 150 --concurrency 6 --time 0 --history "$work/set.edn" >"$work/set.log" 2>&1 &
helpers+=("$!")
"$bin/jepsen-load" --workload api --rate 40 --concurrency 6 --time 0 --history "$work/api.edn" --cacert "$CLUSTER_DIR/pki/ca.crt" \
    --cert "$CLUSTER_DIR/pki/admin.crt" --key "$CLUSTER_DIR/pki/admin.key" \
    --endpoints "https://$(address_of master-1):6443,https://$(address_of master-2):6443,https://$(address_of master-3):6443" >"$work/api.log" 2>&1 &
helpers+=("$!")
goes_on "on the old version"

step "one master is upgraded, and leads the old ones"
run_as master-1 "$bin" new
lead master-1
goes_on "under a new leader"

step "two are; an old one leads them"
run_as master-2 "$bin" new
lead master-3
goes_on "under an old leader"

step "one is rolled back; then all are upgraded"
run_as master-2 "$old" old
goes_on "with two old members"
run_as master-3 "$bin" new
run_as master-2 "$bin" new
lead master-2
goes_on "on the new version"

step "nothing is lost"
kill -TERM "${helpers[@]}"
wait "${helpers[0]}" || fail "the load of the store: $(tail -n 2 "$work/set.log")"
wait "${helpers[1]}" || fail "the load of the API: $(tail -n 2 "$work/api.log")"
helpers=()
for workload in set api; do
    verdict=$("$bin/jepsen-check" --workload $workload "$work/$workload.edn") || fail "$verdict"
    echo "  $(head -n 1 <<<"$verdict")"
done
equal() { [ "$(rsctl endpoint hashkv | awk -F', ' '{ print $2, $3 }' | sort -u | wc -l)" = 1 ]; }
until_true 15 "all members have the same state" equal
if grep -hE "refused a member's message|says what this program does not know|sent an unknown message|unknown format" "$CLUSTER_DIR"/logs/*.raftstore.log; then
    fail "a member does not understand another one"
fi
if grep -hE 'PANIC|assertion|SIGSEGV|SIGABRT' "$CLUSTER_DIR"/logs/*.log; then fail "a process crashed"; fi

step "there is no way back behind what is stored"
later=$work/later # today's, but for a store that reads one more generation of formats
make build/release/later/raftstore/raftstore >"$work/make" 2>&1 || fail "make: $(tail -n 3 "$work/make")"
mkdir "$later" && cp -R "$bin"/* "$later/" && cp --remove-destination build/release/later/raftstore/raftstore "$later/raftstore" || fail "programs"
out=$(keelson upgrade --to "$later" 2>&1) || fail "a release to come: $out"
out=$(keelson upgrade --to "$old" 2>&1) && fail "it went back: $out"
expect "refused by name" "the store holds formats up to generation 4, but $old/raftstore reads only up to 3" "$out"
runs "$later"
