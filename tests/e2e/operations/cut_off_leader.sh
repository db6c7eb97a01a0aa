#!/usr/bin/env bash
# The controllers and the scheduler of a master whose API server has lost the store leave the lead to another master,
# although they still reach the other API servers. Needs root.
. tests/e2e/lib/lib.sh
needs namespaces
hosts=3
. tests/e2e/lib/hosts.bash
at=2
export KUBECONFIG=$work/$at/admin.kubeconfig

holders() {
    kubectl -n kube-system get leases kube-controller-manager kube-scheduler -o 'jsonpath={..holderIdentity}'
}
# A leader whose connection leads to that server can lose its Lease before it would release it.
has_yielded() { grep "has lost the store: leaving the lead to others" "$work/1/logs/master.$1.log"; }

step "three masters"
out=$(host 1 init --host m1 2>&1) || fail "init: $out"
take_lines "$out"
for i in 2 3; do out=$(host "$i" "${master[@]}" --host "m$i" 2>&1) || fail "join: $out"; done
until_output 30 "the first master leads" '^m1 m1$' holders

step "the first master is cut off from the other stores"
on 1 nft -f - <<NFT || fail nft
table ip cut {
    chain in {
        type filter hook input priority 0;
        iifname eth0 tcp dport { 2379, 2380 } drop
        iifname eth0 tcp sport { 2379, 2380 } drop
    }
}
NFT
for process in controllers scheduler; do until_true 30 "$process has yielded" has_yielded "$process"; done
until_output 30 "other masters lead" '^m[23] m[23]$' holders
on 1 nft delete table ip cut || fail nft
until_true 60 "the cluster is healthy" host "$at" status
