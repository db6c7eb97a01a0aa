#!/usr/bin/env bash
# Which object gets a request from the real HAProxy: beside access annotations, between namespaces, and between listeners. There are no
# Services, so a served Ingress responds with 503. Each route redirects to its own name. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "keelson up waits for the proxies of a node that is Ready"
keelson up --masters 1 --nodes 1 --ingress >"$work/up" 2>&1 &
up=$!
# Its ID is written before its exec, and `keelson up` starts no further process until then.
until_true 30 "the ingress controller has started" grep -q '"starting"' "$CLUSTER_DIR/logs/node-1.ingress.log"
read -r paused _ <"$CLUSTER_DIR/pids/node-1.ingress"
kill -STOP "$paused"
node_ip() { echo "$(grep -oE -m 1 '172\.30\.[0-9]+' "$KUBECONFIG").101"; }
the_rest_is_ready() { kubectl get ingressclass keelson && kubectl get --raw /readyz && curl -fsS "http://$(node_ip):10256/readyz"; }
(until_true 30 "all else is ready" the_rest_is_ready) &&
    ! timeout 1 tail -s 0.1 --pid "$up" -f /dev/null
waited=$?
kill -CONT "$paused"
wait "$up" || fail "keelson up: $(<"$work/up")"
[ "$waited" = 0 ] || fail "keelson up has ended while the controller was paused"
ip=$(node_ip)
curl -fsS "http://$ip:10254/readyz" >/dev/null || fail "the ingress controller is not ready"
kubectl create -f examples/gateway-definitions.yaml >/dev/null &&
    kubectl wait --for=condition=Established crd --all --timeout=60s >/dev/null || fail "CRDs"
object() { printf -- '---\napiVersion: %s\nkind: %s\nmetadata: {namespace: "%s", name: %s, annotations: {%s}}\n%s\n' "$1" "$2" "${3%/*}" "${3#*/}" "${5:-}" "$4"; }
ingress() { # namespace/name, host, path, annotations, pathType, tls
    object networking.k8s.io/v1 Ingress "$1" "spec: {tls: [${6:-}], rules: [{host: '$2', http: {paths: [{path: '$3', pathType: ${5:-Prefix},
        backend: {service: {name: none, port: {number: 80}}}}]}}]}" "${4:-}"
}
gateway() { object gateway.networking.k8s.io/v1 Gateway "$1" "spec: {gatewayClassName: keelson, listeners: [$2]}"; }
listener() { echo "{name: $1, port: 80, protocol: HTTP, ${2:-}},"; }
route() { # namespace/name, parent, hostnames, match
    object gateway.networking.k8s.io/v1 HTTPRoute "$1" "spec: {parentRefs: [{$2}], hostnames: [${3:-}], rules: [{matches: [{${4:-}}], filters: [
        {type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: X-Added, value: added}]}}, {type: RequestRedirect, requestRedirect: {hostname: ${1#*/}}}]}]}"
}
secret() { # namespace, options for the key
    openssl req -x509 -newkey "${@:2}" -nodes -days 2 -subj "/CN=$1" -addext "subjectAltName=DNS:tls.test,DNS:$1.own" -keyout "$work/key" -out "$work/crt" 2>/dev/null
    object v1 Secret "$1/tls" "type: kubernetes.io/tls"$'\n'"data: {tls.crt: $(base64 -w0 "$work/crt"), tls.key: $(base64 -w0 "$work/key")}"
}
nginx=nginx.ingress.kubernetes.io
out=$({
    object v1 Namespace /shop '' && object v1 Namespace /tenant ''
    secret shop rsa:2048 && secret tenant ec -pkeyopt ec_paramgen_curve:prime256v1 # HAProxy prefers the second type
    ingress shop/all shop.test /
    ingress shop/admin shop.test /admin "haproxy.org/allow-list: 192.0.2.0/24"
    ingress shop/public shop.test /admin/public "$nginx/whitelist-source-range: '0.0.0.0/0,::/0'"
    ingress shop/regex shop.test '/api(/|$)(.*)' "konghq.com/plugins: login" ImplementationSpecific
    ingress shop/mtls mtls.test /a "$nginx/auth-tls-secret: shop/ca"
    ingress shop/beside mtls.test /b
    ingress shop/wild '*.wild.test' /
    ingress shop/tls tls.test / '' Prefix '{secretName: tls}'
    ingress tenant/closer shop.test / "$nginx/server-snippet: deny all;"
    gateway shop/main "$(listener wide "hostname: '*.iso.test'") $(listener admin 'hostname: admin.iso.test') $(listener mtls 'hostname: mtls.test')
        $(listener one 'hostname: twice.iso.test') $(listener two 'hostname: twice.iso.test')
        $(listener chosen 'hostname: chosen.test, allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {team: a}}}}')"
    route shop/wide 'name: main, sectionName: wide'
    route shop/login 'name: main, sectionName: wide' admin.iso.test 'path: {value: /only/login}'
    route shop/only 'name: main, sectionName: admin' '' 'path: {value: /only}'
    route shop/twice 'name: main, sectionName: one'
    route shop/rest 'name: main, sectionName: mtls'
    route shop/query 'name: main, sectionName: wide' '' 'queryParams: [{name: q, value: a}, {name: Q, value: b}]'
    gateway tenant/own "$(listener any) {name: tls, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: tls}]}}"
    route tenant/named 'name: own' 'shop.test, admin.iso.test, x.iso.test, x.wild.test'
    route tenant/suffix 'name: own' "'*.test'"
    route tenant/chosen 'name: main, namespace: shop, sectionName: chosen'
    route tenant/any 'name: own'
} | kubectl create --validate=false -f - 2>&1) || fail "create: $out"
expect "the warning" 'Warning: .*konghq.com/plugins.*not served' "$out"

get() { curl -s -m 10 --path-as-is -o /dev/null -w '%{http_code} %{redirect_url}' -H "Host: ${1%%/*}" "http://$ip/${1#*/}" | sed -E 's|302 http://([^/]*).*|\1|; s/ $//'; }
gets() { for url in "${@:2}"; do expect "$url" "^$1$" "$(get "$url")"; done; } # status or route, URLs
until_output 30 "the last route is served" '^any$' get other.example/

step "an Ingress with an access annotation"
gets 403 shop.test/{admin,admin/x,%61dmin,/admin,x/../admin,admin/public/%2e%2e/x,%61dmin/%zz,api/x,API} mtls.test/{a,b}
gets 503 shop.test/{,administrator,admin/public,a%20b//c}
gets rest mtls.test/c
expect "a path in the host" '^HTTP/1.1 400' "$(curl -si -m 10 -H 'Host: shop.test/x' "http://$ip/admin")"

step "the older namespace keeps its hosts"
gets 503 shop.test/cart x.wild.test/
gets wide x.iso.test/ a.b.iso.test/
gets suffix free.test/
subject() { openssl s_client -connect "$ip:443" -servername "$1" </dev/null 2>/dev/null | grep '^subject'; }
expect "the Ingress's certificate" shop "$(subject tls.test)"
expect "the listener's certificate" tenant "$(subject tenant.own)"

step "listeners"
gets only admin.iso.test/only/login
gets 404 admin.iso.test/other twice.iso.test/ chosen.test/
kubectl label namespace tenant team=a >/dev/null || fail "label"
until_output 10 "a selected namespace" '^chosen$' get chosen.test/

step "matches and filters"
gets query 'x.iso.test/?q=a&Q=b'
gets wide 'x.iso.test/?q=a'
expect "the header of a redirect" '^x-added: added' "$(curl -si -m 10 "http://$ip/")"

step "statuses and Events"
until_output 20 "the Ingress" 'Refused +ingress/admin .*allow-list' kubectl get events -n shop
until_output 20 "the route" 'Taken +httproute/named .*shop.test .*Ingress shop/' kubectl get events -n tenant
until_output 20 "the listeners" '^True True$' kubectl get gateway -n shop main -o 'jsonpath={.status.listeners[*].conditions[?(@.type=="Conflicted")].status}'
until_output 20 "their route" '^False$' kubectl get httproute -n shop twice -o 'jsonpath={.status.parents[0].conditions[0].status}'
refuse_output "the address of a refused Ingress" "$ip" kubectl get ingress -n shop admin
