#!/usr/bin/env bash
# The record of the hosts' owners, with real controllers: one waits until it has read the record, and serves no host
# that it lacks. A host stays with its namespace until that goes. Needs root.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/ingress.bash

readiness() { curl -s -m 5 --noproxy '*' -w ' %{http_code}' http://127.0.0.1:10254/readyz | tr -d '\n'; }
allow() { # name, resources
    kubectl create clusterrole "$1" --verb=list,watch --resource="$2" >/dev/null &&
        kubectl create clusterrolebinding "$1" --clusterrole="$1" --user=limited >/dev/null || fail "the role $1"
}

ingress_cluster
pki=$CLUSTER_DIR/pki
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=limited \
    -CA "$pki/ca.crt" -CAkey "$pki/ca.key" -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth \
    -keyout "$pki/limited.key" -out "$pki/limited.crt" 2>/dev/null || fail "the certificate"
allow limited ingresses,ingressclasses,endpointslices,services,secrets,nodes,namespaces,customresourcedefinitions

step "a role that lacks the record"
INGRESS_USER=limited start_ingress "$(api_url)" --address 127.0.0.1
has_asked_often() { [ "$(grep -c 'list failed.*keelson-ingress-hosts' "$work/ingress.log")" -ge 5 ]; }
until_output 30 "it names the record" 'keelson-ingress-hosts have not been listed yet.* 503$' readiness
until_true 30 "it keeps asking" has_asked_often
expect "it still waits" ' 503$' "$(readiness)"
allow record configmaps
until_output 30 "it is ready with the record" ' 200$' readiness

ingress() { # namespace, hosts…; it redirects to its namespace's name
    for host in "${@:2}"; do
        echo "{\"apiVersion\": \"networking.k8s.io/v1\", \"kind\": \"Ingress\", \"metadata\": {\"namespace\": \"$1\",
            \"name\": \"$host\", \"annotations\": {\"nginx.ingress.kubernetes.io/permanent-redirect\": \"http://$1\"}},
            \"spec\": {\"rules\": [{\"host\": \"$host\", \"http\": {\"paths\": [{\"path\": \"/\",
            \"pathType\": \"Prefix\",
            \"backend\": {\"service\": {\"name\": \"none\", \"port\": {\"number\": 80}}}}]}}]}}"
    done
}
create() { ingress "$@" | kubectl create -f - >/dev/null || fail "the Ingresses of $1"; }
server() { # host, node; prints the namespace, or the status
    curl -s -m 5 --noproxy '*' -o /dev/null -w '%{http_code} %{redirect_url}\n' -H "Host: $1" "http://127.0.0.${2:-1}" |
        sed -E 's|301 http://([a-z]*).*|\1|; s/ $//'
}
gets() { until_output 30 "$1" "^$2\$" server "$1" "${3:-1}"; } # host, namespace or status, node
record() { kubectl -n kube-system get configmap keelson-ingress-hosts -o 'jsonpath={.data.claims}'; }
stop_controller() { kill "$controller" && wait "$controller"; }
for name in shop other; do kubectl create namespace "$name" >/dev/null || fail "a namespace"; done

step "a record that cannot be written"
create shop shop.test
until_true 30 "the write fails" grep -q 'cannot write.*keelson-ingress-hosts' "$work/ingress.log"
expect "the host is not served" '^404$' "$(server shop.test)"
stop_controller
INGRESS_USER=limited start_ingress "$(api_url)" --address 127.0.0.1
until_output 30 "a new controller names the cause" 'keelson-ingress-hosts has not been written yet.* 503$' readiness
stop_controller
start_ingress "$(api_url)" --address 127.0.0.1
gets shop.test shop

step "a deleted Ingress, a deleted record, and an undo"
create other shop.test other.test
gets other.test other
kubectl -n shop delete ingress shop.test >/dev/null || fail "delete"
gets shop.test 404
kubectl -n kube-system delete configmap keelson-ingress-hosts >/dev/null || fail "delete"
until_output 30 "the record returns" '^shop serves shop.test$' record
expect "the host stays reserved" '^404$' "$(server shop.test)"
out=$(keelson undo ingress/shop.test -n shop --yes 2>&1) || fail "undo: $out"
gets shop.test shop

step "a namespace that is created again while no controller runs"
stop_controller
kubectl delete namespace shop >/dev/null && kubectl create namespace shop >/dev/null || fail "the namespace"
create shop shop.test
start_ingress "$(api_url)" --address 127.0.0.1
gets shop.test other
expect "the bystander" '^other$' "$(server other.test)"

step "a mistyped line releases nothing"
edit() {
    KUBE_EDITOR="sed -i '$1'" kubectl -n kube-system edit configmap keelson-ingress-hosts >/dev/null || fail "the edit"
}
edit 's/other serves shop/shop serve shop/'
until_output 30 "an Event names it" 'has the line "shop serve shop.test"' kubectl -n kube-system get events \
    --field-selector involvedObject.kind=ConfigMap,reason=Invalid
expect "the former owner" '^other$' "$(server shop.test)"
stop_controller
start_ingress "$(api_url)" --address 127.0.0.1
until_output 30 "a new controller names it" 'has the line "shop serve shop.test".* 503$' readiness
expect "the former owner stays" '^other$' "$(server shop.test)"

step "an administrator gives the host back"
edit 's/shop serve shop/shop serves shop/'
gets shop.test shop

step "two nodes write at once"
first=$controller
state=$work/second start_ingress "$(api_url)" --address 127.0.0.2 --listen-http 127.0.0.2:10255
helpers+=("$controller")
second=$controller controller=$first
gets shop.test shop 2
second_haproxy=$(state=$work/second haproxy_pid) && helpers+=("$second_haproxy")
create shop {1..10}.test &
racer=$!
create other {10..1}.test
wait "$racer" || fail "the other writer"
has_all() { [ "$(record | grep -c ' [0-9]*\.test$')" = 10 ]; }
until_true 30 "each host has one line" has_all
while read -r namespace _ host; do
    for node in 1 2; do gets "$host" "$namespace" "$node"; done
done <<<"$(record)"

step "a namespace that has filled the record under 1.2.0 leaves room for others"
controller=$second stop_controller # it knows no address, and would remove the other's from the status
{ record && seq -f 'other serves %0200g.test' 5000; } | head -c 921600 | sed '$d' >"$work/claims"
kubectl create configmap keelson-ingress-hosts --from-file "$work/claims" --from-literal seen='1 0 0 0 0' \
    --dry-run=client -o json | kubectl -n kube-system replace -f - >/dev/null || fail "the queue"
stop_controller
start_ingress "$(api_url)" --address 127.0.0.1 --status-addresses 192.0.2.1
address() { kubectl -n "$1" get ingress "$2" -o 'jsonpath={.status.loadBalancer.ingress[*].ip}'; }
create other excess.test
create shop late.test
gets late.test shop
gets other.test other
until_output 30 "the address of a served Ingress" '^192.0.2.1$' address shop late.test
expect "a host beyond the share, and its address" '^404$' "$(server excess.test)$(address other excess.test)"
expect "the former lines" '^0$' "$(record | grep -cvxFf - "$work/claims")"
