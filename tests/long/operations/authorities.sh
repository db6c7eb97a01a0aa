#!/usr/bin/env bash
# The authorities of an installed cluster are exchanged while it serves: three masters and two nodes under reads, writes, a watch, requests to
# a node, and a pod that knows the old authority only. No request fails; the command is killed in the middle and run again; the last step
# waits for a node that was away; then what the old authorities signed is refused. Needs root.
. tests/e2e/lib/lib.sh
hosts=5
. tests/e2e/lib/hosts.bash

step "three masters and two nodes, which look for new authorities every ten seconds"
out=$(host 1 init --host alpha --certificates-valid 10m 2>&1) || fail "init: $out"
take_lines "$out"
export KUBECONFIG=$work/1/admin.kubeconfig
host 2 "${master[@]}" --host bravo >/dev/null || fail "join as a master"
host 3 "${master[@]}" --host charlie >/dev/null || fail "join as a master"
host 4 "${node[@]}" --host delta >/dev/null || fail "join as a node"
host 5 "${node[@]}" --host echo >/dev/null || fail "join as another node"
kubectl create configmap moving --from-literal=n=0 >/dev/null && kubectl create clusterrolebinding pods --clusterrole=view --group=system:serviceaccounts >/dev/null &&
    kubectl run web --image=keelson/demo:1 --labels=app=web --overrides='{"spec":{"nodeName":"delta"}}' >/dev/null || fail "objects"
until_true 60 "a pod runs" running app=web 1
host 2 kubeconfig --user ann >"$work/ann" && cp "$work/1/pki/ca.crt" "$work/old.crt" || fail "kubeconfig"
as_ann() { kubectl --kubeconfig "$work/ann" auth whoami; }
as_ann >/dev/null || fail "whoami"
host 5 stop node >/dev/null && host 5 stop balance >/dev/null || fail "a node goes away"

step "requests, from now on"
touch "$work/load"
told() { # file, command: one line for each request, and what it said if it failed
    local said
    if said=$("${@:2}" 2>&1); then echo ok; else echo "FAILED at $(date +%T): ${*:2}: $said"; fi >>"$work/$1.told"
}
# Each by another master, with the files that it has.
(
    at=1
    n=0
    while [ -e "$work/load" ]; do
        n=$((n + 1))
        told writes write "$n"
        pause 0.2
    done
) &
loads=("$!")
(
    at=2 KUBECONFIG=$work/2/admin.kubeconfig
    while [ -e "$work/load" ]; do
        told reads request /api/v1/pods
        pause 0.2
    done
) &
loads+=("$!")
(
    at=3 KUBECONFIG=$work/3/admin.kubeconfig
    while [ -e "$work/load" ]; do
        told node kubectl exec web -- hostname
        told node kubectl logs web
        pause 1
    done
) &
loads+=("$!")
(
    . "$work/2/rsctl.env"
    n=0
    while [ -e "$work/load" ]; do
        n=$((n + 1))
        told store on 2 "$bin/rsctl" put mine/moving "$n"
        pause 0.3
    done
) &
loads+=("$!")
# With a kubeconfig of before, and with the authority that a program read when it began.
(
    at=2 KUBECONFIG=$work/ann
    while [ -e "$work/load" ]; do
        told before request /apis
        pause 0.3
    done
) &
loads+=("$!")
kubectl cp "$work/old.crt" web:/tmp/old.crt >/dev/null || fail "cp"
(
    at=3 KUBECONFIG=$work/3/admin.kubeconfig
    while [ -e "$work/load" ]; do
        told pod kubectl exec web -- sh -c 'curl -sSf -m 10 -o /dev/null --cacert /tmp/old.crt -H "Authorization: Bearer $(cat /var/run/secrets/kubernetes.io/serviceaccount/token)" https://kubernetes.default.svc/api/v1/namespaces/default/pods'
        pause 1
    done
) &
loads+=("$!")
helpers+=("${loads[@]}")
on 2 "$kubectl_program" --kubeconfig "$work/2/admin.kubeconfig" get configmap moving -w -o 'jsonpath={.data.n}{"\n"}' >"$work/watched" 2>"$work/watched.errors" &
watch=$!
helpers+=("$watch")
end_loads() { # how many at least of each, which: none has failed
    local least=$1
    shift
    enough() { [ "$(wc -l <"$work/$1.told")" -ge "$least" ]; }
    for kind in "$@"; do until_true 60 "$least requests of $kind" enough "$kind"; done
    rm "$work/load"
    wait "${loads[@]}"
    for kind in "$@"; do
        refuse_output "$kind" "FAILED" cat "$work/$kind.told"
    done
    echo "  $(cat "$work"/*.told | grep -c ok) requests, none failed"
}
pids() { # of everybody who has to live through it
    local i
    for i in 1 2 3 4; do host "$i" status | awk -v h="$i" '$4 == "running" {print h, $1, $3, $5}'; done
}
pids >"$work/pids"

step "the command is killed in the middle, and goes on elsewhere"
expect "too early" "not every host has new certificates yet" "$(host 1 pki rotate-ca --finish 2>&1)"
expect "on a node" "on a master" "$(host 4 pki rotate-ca 2>&1)"
nsenter --net="/run/netns/$name-1" "$bin/keelson" pki rotate-ca --dir "$work/1" >"$work/rotate.1" 2>&1 &
rotation=$! # itself, no shell around it
second() { cat "$work/rotate.1" && grep -q "2 of 3" "$work/rotate.1"; }
until_true 300 "the second step has begun" second
kill -KILL "$rotation"
wait "$rotation" 2>/dev/null
# The worst moment for that kill is between the renames of a key and its certificate. Host 2 gets that state for the pair of its keeper.
flock "$work/2/pki" sh -c 'cd "$1" && cp admin.crt admin.crt.next && cp scheduler.crt other && mv other admin.crt' sh "$work/2/pki" || fail "an interrupted renewal"
host 3 pki rotate-ca >"$work/rotate.3" 2>&1 || fail "go on: $(cat "$work/rotate.3")"
[ ! -e "$work/2/pki/admin.crt.next" ] || fail "the interrupted renewal is not completed"
refuse_output "go on" "creating new CAs" cat "$work/rotate.3"
expect "who is away" "not Ready, and will catch up when they return: echo" "$(cat "$work/rotate.3")"
expect "what comes next" "keelson pki rotate-ca --finish" "$(cat "$work/rotate.3")"
signed() { on "$1" openssl s_client -connect "$network.$1:$2" "${@:3}" </dev/null 2>/dev/null | openssl x509 -noout -issuer; }
new=$(openssl x509 -noout -subject -in "$work/1/pki/ca.crt" | cut -d= -f2-)
[ "$new" != "$(openssl x509 -noout -subject -in "$work/old.crt" | cut -d= -f2-)" ] || fail "host 1 signs with the old one: $new"
for i in 1 2 3; do expect "host $i shows" "${new# }" "$(signed "$i" 6443)"; done
expect "host 4 shows" "${new# }" "$(signed 4 10250)"
for i in 1 2 3; do
    expect "the store of host $i" "keelson-store-ca [0-9a-f]+" "$(signed "$i" 2380 -cert "$work/$i/pki/store-master.crt" -key "$work/$i/pki/store-master.key")"
done

bundle_follows() { # the only bundle has the CAs that the hosts trust
    [ "$(kubectl get clustertrustbundles -o 'jsonpath={.items[*].spec.trustBundle}')" = "$(cat "$work/1/pki/ca.crt")" ]
}
until_true 30 "the trust bundle has the new CA" bundle_follows

step "the last step waits for a node"
expect "a node is away" "these nodes have no new certificates yet.*: echo" "$(host 2 pki rotate-ca --finish 2>&1)"
host 5 start node >/dev/null && host 5 start balance >/dev/null || fail "the node comes back"
followed() { kubectl get node echo -o yaml | grep "keelson.io/authorities: .* issue"; }
until_true 300 "it has followed" followed
end_loads 20 writes reads node store before pod

step "the old ones are trusted no more"
touch "$work/load"
rm "$work"/*.told
(
    at=1
    n=1000
    while [ -e "$work/load" ]; do
        n=$((n + 1))
        told writes write "$n"
        pause 0.2
    done
) &
loads=("$!")
(
    at=3 KUBECONFIG=$work/3/admin.kubeconfig
    while [ -e "$work/load" ]; do
        told node kubectl exec web -- hostname
        told node kubectl logs web
        pause 0.2
    done
) &
loads+=("$!")
helpers+=("${loads[@]}")
out=$(host 2 pki rotate-ca --finish 2>&1) || fail "finish: $out"
pause 2
end_loads 3 writes node
as_ann >/dev/null 2>&1 && fail "a kubeconfig of before is still valid"
host 2 kubeconfig --user ann >"$work/ann" && as_ann >/dev/null || fail "a new kubeconfig"
kubectl exec web -- sh -c 'curl -sSf -m 10 --cacert /tmp/old.crt -H "Authorization: Bearer $(cat /var/run/secrets/kubernetes.io/serviceaccount/token)" https://kubernetes.default.svc/api/v1/namespaces/default/pods' >/dev/null ||
    fail "a program in a pod has to be started anew"
for i in 1 2 3 4 5; do [ "$(grep -c BEGIN "$work/$i/pki/ca.crt")" = 1 ] || fail "host $i trusts more than one"; done
until_true 30 "the trust bundle has lost the old CA" bundle_follows
kubectl get secret,configmap -A | grep keelson-authorities && fail "something of the exchange is left"
kubectl patch configmap moving -p '{"data":{"n":"last"}}' >/dev/null || fail "the last write"
seen() { [ "$(tail -n 1 "$work/watched")" = last ]; }
until_true 10 "the watch sees the last write" seen
kill -0 "$watch" && [ ! -s "$work/watched.errors" ] || fail "the watch has ended: $(cat "$work/watched.errors")"
pids | grep -v '^5' | diff "$work/pids" - || fail "processes were started anew"

step "hosts join by the new ones"
host 5 down >/dev/null || fail "down"
expect "an old line" "does not match the CA of the cluster" "$(host 5 "${node[@]}" 2>&1)"
read -ra node <<<"$(host 3 token | grep -oE 'join .*')"
host 5 "${node[@]}" --host echo >/dev/null || fail "join"
ready() { kubectl get node echo --no-headers | grep -w Ready; }
until_true 20 "it is Ready" ready
