#!/usr/bin/env bash
# The ingress controller takes over the HAProxy and the state of 1.2.0, and gives them back. No request fails
# meanwhile, a guarded path stays closed, and a host keeps its owner. Each controller also starts without HAProxy in
# the other's state directory, as after a reboot. Needs root.
old=$(tests/released/build.sh) || exit # before the home becomes another
. tests/e2e/lib/lib.sh
. tests/e2e/lib/ingress.bash

status_of() { # host, path, options…
    curl -s -m 20 --noproxy '*' -o /dev/null -w '%{http_code}' -H "Host: $1" "${@:3}" "http://127.0.0.1$2"
}
statuses() {
    echo "$(status_of shop.test /) $(status_of shop.test /admin/) $(status_of shop.test /admin/ -u ann:secret)"
}
is_recorded() { kubectl -n kube-system get configmap keelson-ingress-hosts -o yaml | grep -q "serves $1"; }
hosts=0
take_over() { # directory of the program
    local haproxy=""
    [ "$1" != "$old" ] || haproxy=/usr/sbin/haproxy
    bin=$1 start_ingress "$(api_url)" --address 127.0.0.1
    hosts=$((hosts + 1))
    kubectl create ingress "new-$hosts" --rule="new-$hosts.test/*=web:80" >/dev/null || fail "an Ingress"
    until_output 60 "it serves a new host" '^200$' status_of "new-$hosts.test" /
    until_output 10 "it serves the others" '^200 401 200$' statuses
    [ "$1" = "$old" ] || expect "HAProxy's version" '^Version: [3-9]' "$(haproxy_ask "show info")"
    until_true 30 "the record has that host" is_recorded "new-$hosts.test"
}
stop_controller() { kill "$controller" && wait "$controller"; }
backends() { grep '^backend default_' "$state/haproxy.cfg" | sort; }
is_closed() { [ "$(status_of shop.test /)" = 000 ]; }

ingress_cluster
mkdir -p "$work/site/admin"
python3 -m http.server --bind 192.0.2.10 --directory "$work/site" 8080 >/dev/null 2>&1 &
helpers+=("$!")
kubectl create -f - >/dev/null <<'YAML' || fail "the Service"
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {ports: [{port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web, labels: {kubernetes.io/service-name: web}}
addressType: IPv4
ports: [{port: 8080}]
endpoints: [{addresses: [192.0.2.10]}]
YAML
kubectl annotate ingressclass keelson keelson.io/isolate-hosts=true >/dev/null &&
    kubectl create namespace rival >/dev/null &&
    kubectl -n rival create ingress older --rule='parked.test/*=none:80' >/dev/null || fail "the rival"
kubectl create secret generic users --from-literal=auth="ann:$(openssl passwd -6 secret)" >/dev/null &&
    kubectl create ingress shop --rule='shop.test/*=web:80' >/dev/null &&
    kubectl create ingress admin --rule='shop.test/admin*=web:80' \
        --annotation=nginx.ingress.kubernetes.io/auth-{type=basic,secret=users} >/dev/null &&
    kubectl create ingress calls --rule='calls.test/*=web:80' \
        --annotation=nginx.ingress.kubernetes.io/backend-protocol=GRPC >/dev/null || fail "the Ingresses"

step "an upgrade, a rollback and a second upgrade under requests"
take_over "$old"
# Only the record tells that the older Ingress has named the host later. It has no Service, and would respond with 503.
kubectl -n rival patch ingress older --type=json \
    -p '[{"op": "replace", "path": "/spec/rules/0/host", "value": "shop.test"}]' >/dev/null || fail "the rival's edit"
until_output 30 "its place in the queue" 'rival serves shop.test' kubectl -n kube-system get configmap -o yaml
while [ ! -e "$work/stop" ] && [ "$SECONDS" -lt 900 ]; do statuses; done >"$work/statuses" &
client=$!
helpers+=("$client")
names=$(backends)
for programs in "$bin" "$old" "$bin"; do
    exec 5<>/dev/tcp/127.0.0.1/80 6<>/dev/tcp/127.0.0.1/80
    printf 'GET / HTTP/1.1\r\nHost: shop.test\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n' >&5
    printf 'GET / HTTP/1.1\r\n' >&6
    stop_controller
    take_over "$programs" 5>&- 6>&-

    printf '0\r\n\r\n' >&5
    printf 'Host: shop.test\r\n\r\n' >&6
    expect "an upload from before" ' 200 ' "$(timeout 20 head -n 1 <&5)"
    expect "a connection from before" ' 200 ' "$(timeout 20 head -n 1 <&6)"
    exec 5>&- 6>&-
    [ "$(backends)" = "$names" ] || fail "a replaced process cannot name its successor's backends: $(backends)"
done
touch "$work/stop" && wait "$client"
[ "$(sort -u "$work/statuses")" = "200 401 200" ] || fail "the responses: $(sort "$work/statuses" | uniq -c)"
echo "  $(wc -l <"$work/statuses") rounds of requests"

step "the same without a running HAProxy"
for programs in "$old" "$bin"; do
    stop_controller
    kill -9 "$(haproxy_pid)"
    until_true 10 "HAProxy has exited" is_closed
    take_over "$programs"
done

if ! /usr/sbin/haproxy -cc 'version_atleast(3.0)'; then
    step "an older HAProxy that a flag names is refused, and the running one keeps serving"
    stop_controller
    haproxy=/usr/sbin/haproxy start_ingress "$(api_url)" --address 127.0.0.1
    until_output 30 "the reason" 'keelson needs HAProxy 3.0 or later: remove the flag --haproxy' \
        curl -s --noproxy '*' http://127.0.0.1:10254/readyz
    expect "the responses" '^200 401 200$' "$(statuses)"
    refuse_output "an Ingress gets the blame" Refused kubectl get events
fi
