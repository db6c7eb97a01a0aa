#!/usr/bin/env bash
# A master whose network loses packets leaves the lead and the clients to the others, but only while they are a
# majority without it. `sick_masters` measures the outages. Needs root.
. tests/e2e/lib/lib.sh
hosts=3
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash

# shellcheck disable=SC1090 # written by keelson join
store() { (. "$work/$1/rsctl.env" && on "$1" "$bin/rsctl" --endpoints "$network.$1:2379" "${@:2}"); }
another_leads() { store_leads 2 || store_leads 3; }
readiness() { on "$1" curl -sm 5 --cacert "$work/$1/pki/ca.crt" "https://$network.$1:6443/readyz"; }
is_not_lossy() {
    local status
    status=$(store "$1" endpoint status) && [[ $status != *"loses packets"* ]]
}
lose_packets() {
    drop_packets 1 'numgen random mod 100 < 20' || fail "nft"
    until_output 60 "the store of h1 is lossy" "loses packets" store 1 endpoint status
}

succeeds 1 init --host h1
take_lines "$out"
for i in 2 3; do succeeds $i "${master[@]}" --host h$i; done
use 2
until_true 30 "three stores are healthy" stores
until_true 30 "h1 leads" lead_store 1

step "the leader loses packets"
lose_packets
# If the others miss their election, the next chance comes after a minute.
until_true 90 "another member leads" another_leads
until_output 60 "a local read warns" 'loses packets, so the data may be old' store 1 get --consistency s /probe
until_output 60 "so does its hash" 'loses packets, so its data may be old' store 1 endpoint hashkv
until_output 90 "h1 is not ready" '\[-\]etcd' readiness 1
for i in 2 3; do until_output 30 "h$i is ready" '^ok$' readiness $i; done
pass_packets 1 || fail "nft"
until_output 60 "h1 is ready again" '^ok$' readiness 1
refuse "the healthy masters' logs" "loses packets" "$(cat "$work"/[23]/logs/*.raftstore.log)"

step "a lossy member takes part when the quorum needs it"
until_true 30 "three stores are healthy" stores
lose_packets
power_off 3
until_true 30 "h1 takes part" is_not_lossy 1
until_true 90 "a write" store 2 put /probe yes
pass_packets 1 || fail "nft"
