#!/usr/bin/env bash
# Where pods go, and why they wait: the 250 small clusters of tests/cases/scheduling, one after the other before the real scheduler.
. tests/e2e/lib/lib.sh
step "up"
out=$(keelson up --masters 1 --nodes 0 2>&1) || fail "keelson up: $out"
server=$(kubectl config view --minify -o 'jsonpath={.clusters[0].cluster.server}')
pki=$CLUSTER_DIR/pki
until_true 20 "the default account" kubectl get serviceaccount default
step "the cases"
PATIENCE_MS=$((20000 * patience)) node tests/cases/scheduling/ask.js "$server" "$pki/ca.crt" "$pki/admin.crt" "$pki/admin.key" >"$work/said" ||
    fail "$(head -n 60 "$work/said")"
tail -n 1 "$work/said"
