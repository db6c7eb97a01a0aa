#!/usr/bin/env bash
# A real kube-apiserver on three members of the store, which are killed one after the other, the leader first, while objects are
# made and a watch looks on: whatever was acknowledged is there, and the watch has seen each once. Its metrics show that it never fell back
# from RangeStream or from its cache. Ports 25401-25439.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
BASH_ARGV0=tests/machines/kube_apiserver.sh # lib.sh starts it again from here
peer=$(tests/support/kube_apiserver.sh 1.37.3) || {
    echo "$peer"
    exit 1
}
. tests/e2e/lib/lib.sh
ids=(0 00000000000000f1 00000000000000f2 00000000000000f3)
members=${ids[1]}=127.0.0.1:25401,${ids[2]}=127.0.0.1:25402,${ids[3]}=127.0.0.1:25403
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=store" -addext 'subjectAltName=IP:127.0.0.1' \
    -keyout "$work/key" -out "$work/cert" 2>/dev/null && openssl genrsa -out "$work/accounts.key" 2048 2>/dev/null || fail "no certificates"
member() {
    "$bin/raftstore" --data "$work/data-$1" --member-id "${ids[$1]}" --cluster-id 0123456789abcdef0123456789abcdef --members "$members" \
        --clients "${members//:2540/:2541}" --listen-peer "127.0.0.1:2540$1" --listen-client "127.0.0.1:2541$1" --listen-http "127.0.0.1:2542$1" \
        --ca "$work/cert" --cert "$work/cert" --key "$work/key" >>"$work/log-$1" 2>&1 &
    pids[$1]=$!
    helpers+=("$!")
}
ready() { curl -fs "http://127.0.0.1:2542$1/readyz"; }
for i in 1 2 3; do member "$i"; done
for i in 1 2 3; do until_true 20 "member $i" ready "$i"; done

export RSCTL_CACERT=$work/cert RSCTL_CERT=$work/cert RSCTL_KEY=$work/key RSCTL_ENDPOINTS=127.0.0.1:25411,127.0.0.1:25412,127.0.0.1:25413
echo 'admin,admin,1,"system:masters"' >"$work/tokens"
"$peer/kube-apiserver" --etcd-servers https://127.0.0.1:25411,https://127.0.0.1:25412,https://127.0.0.1:25413 --etcd-cafile "$work/cert" \
    --etcd-certfile "$work/cert" --etcd-keyfile "$work/key" --secure-port 25430 --bind-address 127.0.0.1 --cert-dir "$work/certs" \
    --service-account-issuer https://kubernetes.default.svc --service-account-key-file "$work/accounts.key" \
    --service-account-signing-key-file "$work/accounts.key" --token-auth-file "$work/tokens" --authorization-mode RBAC \
    --service-cluster-ip-range 10.96.0.0/16 --advertise-address 192.0.2.1 --watch-cache-sizes secrets#0 \
    --vmodule store=4,watcher=4 >"$work/kube-apiserver.log" 2>&1 &
helpers+=("$!")
as() { kubectl --server https://127.0.0.1:25430 --insecure-skip-tls-verify --token admin "$@"; }
serves() { [ "$(as get --raw /readyz 2>/dev/null)" = ok ]; }
until_true 90 "kube-apiserver" serves
until_true 20 "its namespaces" as get namespace default
as get configmaps -w -o name >"$work/watch" 2>&1 &
helpers+=("$!")

# Secrets have no cache, so each list is a stream. Together they exceed what the store sends in one turn.
head -c 600000 /dev/urandom >"$work/large"
for i in $(seq 10); do as create secret generic "s$i" --from-file "v=$work/large" >/dev/null || fail "a large Secret"; done
metric() { # name, patterns of labels…
    as get --raw /metrics | awk -v name="$1{" -v a="$2" -v b="${3:-}" \
        'index($0, name) == 1 && $0 ~ a && $0 ~ b { sum += $NF } END { print sum + 0 }'
}
streams() { metric etcd_requests_total '"listStream"' '"secrets"'; }
cached_reads() { metric apiserver_watch_cache_consistent_read_total 'fallback="false".*success="true"' '"configmaps"'; }
lists_are_current() {
    local streams cached newest
    streams=$(streams) cached=$(cached_reads) newest=$(tail -n 1 "$work/made")
    as get secrets -o json | jq -r '.items[].data.v' | base64 -d | cmp - <(for _ in $(seq 10); do cat "$work/large"; done) ||
        fail "the streamed Secrets differ"
    as get configmaps --chunk-size 0 -o name | grep -x "configmap/$newest" >/dev/null || fail "a list lacks $newest"
    [ "$(streams)" -gt "$streams" ] || fail "the list of Secrets was not streamed"
    [ "$(cached_reads)" -gt "$cached" ] || fail "the list of ConfigMaps was not a consistent read from the cache"
}

step "objects are made, members are killed"
(for i in $(seq 2000); do
    [ ! -e "$work/enough" ] || break
    as create configmap "c$i" --from-literal="n=$i" --request-timeout 20s >/dev/null 2>>"$work/errors" && echo "c$i" >>"$work/made"
done) &
writer=$!
helpers+=("$writer")
made() { [ "$(wc -l <"$work/made")" -ge "$1" ]; }
until_true 60 "the first objects" made 10
lists_are_current
for round in 1 2 3; do
    leader=$(rsctl endpoint status -w json | jq -r '.[0].Status.leader % 16')
    victim=$(((leader + round - 2) % 3 + 1)) # the leader, then who is behind it
    kill -9 "${pids[victim]}"
    wait "${pids[victim]}" 2>/dev/null
    count=$(wc -l <"$work/made")
    until_true 60 "member $victim is dead (the leader: $leader), and more are made" made $((count + 15))
    lists_are_current
    member "$victim"
    until_true 60 "it is back" ready "$victim"
done
touch "$work/enough"
wait "$writer"

as get configmaps -o name | sed 's,.*/,,' | sort >"$work/there"
lost=$(sort "$work/made" | comm -23 - "$work/there")
[ -z "$lost" ] || fail "acknowledged, and not there: $lost"
seen_all() { [ -z "$(comm -23 "$work/there" <(sed -n 's,^configmap/,,p' "$work/watch" | sort))" ]; }
until_true 20 "the watch has seen all" seen_all
twice=$(sed -n 's,^configmap/,,p' "$work/watch" | sort | uniq -d)
[ -z "$twice" ] || fail "the watch told twice of: $twice"
echo "  $(wc -l <"$work/made") made, all there; $(grep -c . "$work/errors") lines of errors"

step "no fallback"
[ "$(metric etcd_requests_total '"listStream"' '"pods"')" -gt 0 ] || fail "the cache of pods was not filled by a stream"
[ "$(metric apiserver_watch_cache_consistent_read_total 'fallback="true"')" = 0 ] || fail "a read fell back to the store"
refuse_output "its log" 'does not support RangeStream|RequestWatchProgress feature is not' cat "$work/kube-apiserver.log"
echo "  $(metric etcd_requests_total '"listStream"') streams, $(cached_reads) consistent lists of ConfigMaps from the cache"
