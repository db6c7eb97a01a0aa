#!/usr/bin/env bash
# Three masters over the store's quota: a namespace can be deleted through a follower, and writes then resume by
# themselves.
. tests/e2e/lib/lib.sh

keelson up --masters 3 --nodes 0 --store-arguments "--quota-bytes 3m" \
    --apiserver-arguments "--store-compaction-interval 3s" >/dev/null || fail "keelson up"
. "$CLUSTER_DIR/rsctl.env"
members=$(rsctl --command-timeout 60s endpoint status) || fail "endpoint status"
mapfile -t followers < <(awk -F', ' '$9 == "false" { print NR }' <<<"$members")
hashes_are_equal() { rsctl endpoint hashkv | cut -d, -f2- | uniq -c | grep '^ *3 '; }
create() { kubectl create configmap "c$RANDOM" "$@"; }

head -c 600000 /dev/urandom >"$work/large"
kubectl create namespace large >/dev/null || fail "the namespace"
until_output 60 "writes are refused" "database space exceeded" create -n large --from-file "$work/large"
kubectl --server "https://$(api_address "${followers[0]}")" delete namespace large --timeout 60s || fail "delete"
until_true 60 "writes are accepted" create
until_true 60 "the members have the same state" hashes_are_equal
