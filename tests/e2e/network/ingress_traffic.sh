#!/usr/bin/env bash
# On the real HAProxy: chunked uploads get a length, open connections follow their pods (tests/ingress/traffic.py), a
# response that breaks off is an error (truncation.py), no request suffers from a change (churn.py), and no namespace
# changes a response for another's host (tenants.py). Needs root.
#   SEED=n   begins with that history          SEEDS=n   runs that many          HAPROXY_PROGRAM=PATH   another HAProxy
. tests/e2e/lib/lib.sh
. tests/e2e/lib/ingress.bash

ingress_cluster
kubectl create -f examples/gateway-definitions.yaml >/dev/null &&
    kubectl wait --for=condition=Established crd --all --timeout=60s >/dev/null || fail "CRDs"

apply_as_ingress() {
    kubectl create configmap "$1" --dry-run=client -o json |
        kubectl --as keelson-ingress -n kube-system apply --server-side --dry-run=server -f - 2>&1
}
expect "the role creates the record of hosts" "serverside-applied" "$(apply_as_ingress keelson-ingress-hosts)"
expect "and no other ConfigMap" "forbidden" "$(apply_as_ingress other)"

start_ingress "$(api_url)" --address 127.0.0.1 --proxies 127.0.0.9 --max-buffered-bytes 8m --access-log 127.0.0.1:5140

step "uploads and open connections"
API=$(api_url) ingress_python traffic.py || fail "the cases"

step "responses that break off"
API=$(api_url) ingress_python truncation.py || fail "the responses"

step "changes under requests"
API=$(api_url) SEED=${SEED:-1} SEEDS=1 STEPS=12 ingress_python churn.py || fail "the changes"

step "namespaces"
API=$(api_url) ingress_python tenants.py || fail "the histories"
