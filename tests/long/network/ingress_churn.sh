#!/usr/bin/env bash
# On the real HAProxy, while pods, rules and certificates change: no request reaches a removed pod or another namespace,
# no cut body looks complete, and no other request fails. tests/ingress/churn.py has the histories. Needs root.
#   SEED=n   repeats one history       SEEDS=n   runs that many       STEPS=n   changes in each
#   HAPROXY_PROGRAM=PATH   another HAProxy
. tests/e2e/lib/lib.sh
. tests/e2e/lib/ingress.bash

step "histories"
ingress_without_nodes --address 127.0.0.1
API=$(api_url) ingress_python churn.py || fail "the histories: $(tail -n 5 "$work/ingress.log")"
