#!/usr/bin/env bash
# One bad Ingress, HTTPRoute or Secret does not affect the others, and HAProxy restarts from its last good files, also after a
# restart of the controller. The real HAProxy runs behind a wrapper that refuses any configuration with the word "poison". No nodes.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/ingress.bash
step "up"
out=$(keelson up --masters 1 --nodes 0 2>&1) || fail "keelson up: $out"
pki=$CLUSTER_DIR/pki http=${INGRESS_PORT:-23080}
landlock=$(python3 -c 'import ctypes; print(str(ctypes.CDLL(None).syscall(444, 0, 0, 1) > 0).lower())') # landlock_create_ruleset
cat >"$work/haproxy" <<SH
#!/bin/sh
if [ $landlock = true ] && head -c 1 $pki/admin.key >/dev/null 2>&1; then echo "[ALERT] the controller's key is readable" >&2; exit 1; fi
if grep -qs poison $state/haproxy.cfg $state/*.map; then echo "[ALERT] the configuration is poisoned" >&2; exit 1; fi
if [ -e $work/frozen ] && grep -qs newer $state/*.map; then echo "[ALERT] frozen" >&2; [ "\$1" = -c ]; exit; fi
exec $haproxy "\$@"
SH
chmod +x "$work/haproxy"
kubectl apply -f examples/gateway-definitions.yaml >/dev/null || fail "CRDs"
kubectl wait --for=condition=Established crd/{gatewayclasses,gateways,httproutes}.gateway.networking.k8s.io --timeout=60s >/dev/null || fail "CRDs"

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=tenant -keyout "$work/a.key" -out "$work/a.crt" 2>/dev/null &&
    openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:prime256v1 -out "$work/b.key" || fail "openssl"
secret() { # name, tls.crt, tls.key
    echo "{\"apiVersion\":\"v1\",\"kind\":\"Secret\",\"type\":\"kubernetes.io/tls\",\"metadata\":{\"name\":\"$1\"},
        \"data\":{\"tls.crt\":\"$(base64 -w0 <<<"$2")\",\"tls.key\":\"$(base64 -w0 <<<"$3")\"}}"
}
ingress() { # name, path, spec.tls. There is no Service, so a served host responds with 503 and any other with 404.
    echo "{\"apiVersion\":\"networking.k8s.io/v1\",\"kind\":\"Ingress\",\"metadata\":{\"name\":\"$1\",\"annotations\":{\"keelson.io/ssl-redirect\":\"false\"}},
        \"spec\":{\"tls\":[${3:-}],\"rules\":[{\"host\":\"$1.example\",\"http\":{\"paths\":[{\"path\":\"$2\",\"pathType\":\"Prefix\",
        \"backend\":{\"service\":{\"name\":\"none\",\"port\":{\"number\":80}}}}]}}]}}"
}
route() { # name, path
    echo "{\"apiVersion\":\"gateway.networking.k8s.io/v1\",\"kind\":\"HTTPRoute\",\"metadata\":{\"name\":\"$1\"},\"spec\":{\"parentRefs\":[{\"name\":\"main\"}],
        \"hostnames\":[\"$1.example\"],\"rules\":[{\"matches\":[{\"path\":{\"value\":\"$2\"}}],\"filters\":[{\"type\":\"RequestRedirect\",\"requestRedirect\":{}}]}]}}"
}
long=$(printf 's%.0s' {1..250})
crt=$(<"$work/a.crt") key=$(<"$work/a.key") broken=$'-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----'
{
    # With the classes, the first load has all objects. Later ones would need no load.
    echo '{"apiVersion":"networking.k8s.io/v1","kind":"IngressClass","spec":{"controller":"keelson.io/ingress"},
        "metadata":{"name":"keelson","annotations":{"ingressclass.kubernetes.io/is-default-class":"true"}}}
        {"apiVersion":"gateway.networking.k8s.io/v1","kind":"GatewayClass","metadata":{"name":"keelson"},"spec":{"controllerName":"keelson.io/ingress"}}'
    secret "$long" "$crt" "$key"
    secret behind-key "$crt" "$key"$'\n'"$broken"
    secret other-key "$crt"$'\n'"$(<"$work/b.key")" "$key"
    route bad-route /poison # older than its Gateway, which must not get the blame
    ingress first /
    ingress changed /old
    ingress bad /poison
    ingress long / "{\"secretName\":\"$long\"}"
    ingress behind-key / '{"secretName":"behind-key"}'
    ingress other-key / '{"secretName":"other-key"}'
    ingress many / "{\"secretName\":\"other-key\",\"hosts\":[$(printf '"h%d.example",' {1..2100})\"many.example\"]}"
    echo "{\"apiVersion\":\"gateway.networking.k8s.io/v1\",\"kind\":\"Gateway\",\"metadata\":{\"name\":\"main\"},
        \"spec\":{\"gatewayClassName\":\"keelson\",\"listeners\":[{\"name\":\"http\",\"port\":$http,\"protocol\":\"HTTP\"}]}}"
    route route /
} | kubectl create -f - >/dev/null || fail "create"
api=$(api_url)
no_api=https://127.0.0.1:$((http + 2)) # the controller's own health port, which has no TLS
start_controller() {                   # URL of the API
    haproxy=$work/haproxy start_ingress "$1" --haproxy-confine="$landlock" --address 127.0.0.1 \
        --http-port "$http" --https-port $((http + 1)) --listen-http "127.0.0.1:$((http + 2))"
}
start_controller "$api"

step "all but the refused objects are served"
responds() { [ "$(curl -s -m 10 -o /dev/null -w '%{http_code}' -H "Host: ${2%%/*}" "http://127.0.0.1:$http/${2#*/}")" = "$1" ]; }
until_true 60 "an HTTPRoute" responds 302 route.example/
until_true 60 "an Ingress" responds 503 first.example/
responds 404 bad.example/poison && responds 404 bad-route.example/poison || fail "a refused object is served"
for host in long behind-key other-key many h1 h2100; do
    expect "the certificate of $host" 'CN ?= ?tenant' \
        "$(openssl s_client -connect "127.0.0.1:$((http + 1))" -servername "$host.example" </dev/null 2>/dev/null | grep '^subject')"
done
events() { kubectl get events --field-selector reason=Refused -o 'jsonpath={range .items[*]}{.involvedObject.name}: {.message}{"\n"}{end}'; }
until_output 60 "the Ingress has an event" '^bad: not served: .*poisoned' events
until_output 60 "the HTTPRoute has an event" '^bad-route: not served: .*poisoned' events
refuse_output "events of the others" '^(first|long|behind-key|other-key|many|route|main):' events
until_output 60 "and a condition" '^False$' kubectl get httproute bad-route -o 'jsonpath={.status.parents[0].conditions[0].status}'

step "a corrected object is served"
ingress bad / | kubectl replace -f - >/dev/null || fail "replace"
until_true 60 "it responds" responds 503 bad.example/

step "HAProxy restarts from its last good files while it cannot start with the new ones"
touch "$work/frozen" # a backend with new settings needs a reload
{
    echo '{"apiVersion":"v1","kind":"Service","metadata":{"name":"slow","annotations":{"keelson.io/response-timeout":"5m"}},"spec":{"ports":[{"port":80}]}}'
    ingress changed /newer | sed 's/"none"/"slow"/' # a new host would follow the reload, after its record
} | kubectl apply -f - >/dev/null 2>&1 || fail "apply"
until_output 60 "the load fails" 'cannot update HAProxy.*frozen' cat "$work/ingress.log"
pid=$(haproxy_pid) && kill -9 "$pid" || fail "HAProxy does not run"
restarted() { local now && now=$(haproxy_pid) && [ "$now" != "$pid" ] && responds 503 first.example/; }
until_true 60 "it serves again" restarted
responds 404 changed.example/newer || fail "the new path is served"

step "after a reboot it serves the last good files, although the first new ones are refused"
is_gone() { ! haproxy_pid; }
reboot() { # URL of the API. Only the stored configuration is synced, so the other files may be lost.
    kill "$controller" && wait "$controller" || fail "the controller does not stop"
    pid=$(haproxy_pid) && kill -9 "$pid" || fail "HAProxy does not run"
    until_true 60 "HAProxy exits" is_gone
    find "$state" -type f ! -name last-good.pem -delete
    start_controller "$1"
}
reboot "$api"
until_output 60 "the load fails" 'cannot update HAProxy.*frozen' cat "$work/ingress.log"
until_true 60 "it serves again" restarted
responds 404 changed.example/newer || fail "the new path is served"
expect "the mode of the stored keys" '^600$' "$(stat -c %a "$state/last-good.pem")"
rm "$work/frozen"
until_true 60 "and then the new path" responds 503 changed.example/newer

step "without the API it serves the last routes, certificates and endpoints"
endpoints() { # port
    echo "{\"apiVersion\":\"discovery.k8s.io/v1\",\"kind\":\"EndpointSlice\",\"addressType\":\"IPv4\",\"ports\":[{\"name\":\"http\",\"port\":$1}],
        \"metadata\":{\"name\":\"web\",\"labels\":{\"kubernetes.io/service-name\":\"web\"}},\"endpoints\":[{\"addresses\":[\"192.0.2.1\"]}]}"
}
has_server() { haproxy_ask "show servers conn" | grep -F " 192.0.2.1 $1 "; } # no request is sent to it
{
    echo '{"apiVersion":"v1","kind":"Service","metadata":{"name":"web"},"spec":{"ports":[{"name":"http","port":80}]}}'
    endpoints 8001
    ingress web / | sed 's/"none"/"web"/'
} | kubectl create -f - >/dev/null || fail "create"
until_true 60 "HAProxy has the endpoint" has_server 8001
endpoints 8002 | kubectl replace -f - >/dev/null || fail "replace"
until_true 60 "a change without a reload is stored" grep -qaF 192.0.2.1:8002 "$state/last-good.pem"
ingress late / '{"secretName":"behind-key"}' | kubectl create -f - >/dev/null || fail "create"
until_true 60 "so is a certificate's new host" grep -qaE '\.pem late\.example' "$state/last-good.pem"
reboot "$no_api"
until_true 60 "it serves again" restarted
has_server 8002 >/dev/null || fail "HAProxy has an old endpoint"
expect "the certificate" 'CN ?= ?tenant' "$(openssl s_client -connect "127.0.0.1:$((http + 1))" -servername late.example </dev/null 2>/dev/null | grep '^subject')"
until_output 60 "the controller watches it" 'HAProxy serves the last good' cat "$work/ingress.log"
pid=$(haproxy_pid) && kill -9 "$pid" || fail "HAProxy does not run"
until_true 60 "it restarts when it exits" restarted

step "a damaged store is ignored"
truncate -s -1 "$state/last-good.pem" # this controller has stored nothing, and will not
reboot "$api"
until_true 60 "it serves what the API has" restarted
expect "the log" 'ignoring the stored configuration' "$(cat "$work/ingress.log")"
