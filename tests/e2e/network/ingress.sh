#!/usr/bin/env bash
# Requests from outside reach pods by the rules of Ingresses: hosts, paths, TLS, and no request lost while pods, rules and
# certificates change. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
out=$(keelson up --masters 1 --ingress --nginx --gateway-api --load-balancer 2>&1) || fail "keelson up: $out"
expect "the controller's log" INFO "$(keelson logs ingress)"
network=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1)
ip=$network.101 # of node-1; clients are on this machine, outside the cluster
certificate() { # name of its owner
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj "/CN=$1" -addext "subjectAltName=DNS:a.example" \
        -keyout "$work/$1.key" -out "$work/$1.crt" 2>/dev/null || fail "openssl"
    kubectl create secret tls certificate --cert="$work/$1.crt" --key="$work/$1.key" --dry-run=client -o yaml | kubectl apply -f - >/dev/null || fail "secret"
}

# Three pods that answer each path with their name, and tell what they were asked with.
certificate first
named() {
    cat <<JSON
{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "$1"}, "spec": {"selector": {"name": "$1"}, "ports": [{"name": "http", "port": 80, "targetPort": 8080}]}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "$1", "labels": {"name": "$1"}}, "spec": {"terminationGracePeriodSeconds": 0, "containers": [{"name": "c",
  "image": "keelson/demo:1", "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1}, "command": ["sh", "-c",
  "mkdir -p /tmp/cgi-bin; cd /tmp; echo $1 >name; echo E404:/tmp/name >conf; printf '#!/bin/sh\\\\necho\\\\nenv' >cgi-bin/env; chmod +x cgi-bin/env; exec httpd -f -p 8080 -c conf -h /tmp"]}]}}
JSON
}
path() { echo "{\"path\": \"$1\", \"pathType\": \"$2\", \"backend\": {\"service\": {\"name\": \"$3\", \"port\": {\"name\": \"http\"}}}}"; }
kubectl create -f - >/dev/null <<JSON || fail "create"
{"apiVersion": "v1", "kind": "List", "items": [$(named one), $(named two), $(named three),
{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "names"}, "spec": {"rules": [
  {"host": "a.example", "http": {"paths": [$(path / Prefix one), $(path /x Prefix two), $(path /x/y/ Prefix three), $(path /x/y Exact one)]}},
  {"host": "*.b.example", "http": {"paths": [$(path /x Exact two), $(path /gone Prefix gone)]}}]}},
{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "rest"}, "spec": {"defaultBackend": {"service": {"name": "three", "port": {"number": 80}}},
  "rules": [{"host": "c.example"}]}},
{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "wrong"}, "spec": {"tls": [{"hosts": ["d.example"], "secretName": "none"}],
  "rules": [{"host": "a.example", "http": {"paths": [$(path /x Prefix one)]}}]}}]}
JSON
kubectl create deployment web --image=keelson/demo:1 --replicas=2 >/dev/null && kubectl expose deployment web --port=80 --target-port=8080 >/dev/null || fail "deployment"

step "hosts and paths"
ask() { curl -s --connect-timeout 2 -m 10 -H "Host: ${1%%/*}" "http://$ip/${1#*/}"; }
is() { [ "$(ask "$1")" = "$2" ]; }
while read -r url answer; do until_true 15 "$url: $answer" is "$url" "$answer"; done <<'TABLE'
a.example/ one
a.example/xy one
a.example/x two
a.example/x/?q=1 two
A.example:80/x/yy two
a.example./x two
any.b.example.:80/x two
a.example/x/y one
a.example/x/y/ three
a.example/x/y/z three
any.b.example/x two
any.b.example/x/ no rule has this host and path
b.example/x no rule has this host and path
more.any.b.example/x no rule has this host and path
c.example/any three
TABLE
expect "a Service that is not there" "503 Service Unavailable" "$(ask any.b.example/gone)"
seen=$(curl -s -H "Host: a.example" -H "X-Forwarded-For: 192.0.2.1" "http://$ip/cgi-bin/env")
expect "the pod is told who asks, and no lies" "^HTTP_X_FORWARDED_FOR=$network.254\$" "$seen"
large=()
for i in $(seq 500); do large+=(-H "X-$i: $(printf %050d 0)"); done
expect "500 headers of 30 KB" "^two$" "$(curl -s -H "Host: a.example" "${large[@]}" "http://$ip/x")"
expect "headers of 60 KB" "^400$" "$(curl -s -o /dev/null -w '%{http_code}' -H "Host: a.example" -H "X: $(printf %060000d 0)" "http://$ip/x")"
addresses() { [ "$(kubectl get ingress names -o 'jsonpath={.status.loadBalancer.ingress[*].ip}')" = "$ip $network.102" ]; }
until_true 5 "its addresses" addresses

step "each process of a node has one connection to the API server"
connected() { # the processes at node-1's ends of those connections
    local agent
    read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
    nsenter -t "$agent" -n ss -Htnp state established dport = :6443 | cut -d '"' -f 2 | sort | xargs
}
until_output 5 "three connections" '^ingress netproxy nodeagent$' connected

step "HTTPS"
kubectl patch ingress names -p '{"spec": {"tls": [{"hosts": ["a.example"], "secretName": "certificate"}]}}' >/dev/null || fail "patch"
secure() { curl -s -m 2 --cacert "$work/$1.crt" --resolve "a.example:443:$ip" https://a.example/x; }
by() { [ "$(secure "$1")" = two ]; }
until_true 5 "with its certificate" by first
expect "HTTP leads there" "^location: https://a.example/x\?q=1" "$(curl -si -H "Host: a.example" "http://$ip/x?q=1")"

step "no request is lost while pods, rules, certificates and the controller change"
kubectl create ingress web --rule="load/*=web:80" >/dev/null || fail "create ingress"
until_true 20 "2 pods" running app=web 2
answers() { ask load/ | grep -q 'keelson demo 1'; }
until_true 5 "they answer" answers
build/images/demo load "$ip:80" 4 >"$work/new" 2>&1 &
helpers+=($!)
build/images/demo load "$ip:80" keep-alive 4 >"$work/kept" 2>&1 &
helpers+=($!)
kubectl set image deployment/web demo=keelson/demo:2 >/dev/null || fail "set image"
certificate second
until_true 5 "the new certificate" by second
read -r pid _ <"$CLUSTER_DIR/pids/node-1.ingress" && kill -9 "$pid" || fail "kill the controller"
kubectl create ingress another --rule="another.example/*=two:80" >/dev/null || fail "create ingress"
is another.example/ two && fail "nobody is there to tell HAProxy"
keelson start node-1 >/dev/null || fail "start"
until_true 5 "another rule" is another.example/ two
kubectl rollout status deployment/web --timeout=30s >/dev/null || fail "rollout"
until_true 5 "only new pods" eval '! answers'
kill "${helpers[@]}"
wait "${helpers[@]}" 2>/dev/null
for name in new kept; do
    echo "  $name: $(grep '^asked' "$work/$name")"
    expect "$name" '^asked [0-9]{2,} failed 0 ' "$(cat "$work/$name")"
done

step "an HTTPRoute on the same ports"
kubectl wait --for=condition=Established crd/{gatewayclasses,gateways,httproutes}.gateway.networking.k8s.io --timeout=10s >/dev/null || fail "definitions"
kubectl create -f - >/dev/null <<'JSON' || fail "create a Gateway"
{"apiVersion": "v1", "kind": "List", "items": [
{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway", "metadata": {"name": "main"}, "spec": {"gatewayClassName": "keelson",
  "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}]}},
{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "metadata": {"name": "names"}, "spec": {"parentRefs": [{"name": "main"}], "hostnames": ["r.example"], "rules": [
  {"backendRefs": [{"name": "one", "port": 80}]},
  {"matches": [{"headers": [{"name": "X-To", "value": "it's 'two'"}]}], "backendRefs": [{"name": "two", "port": 80}]},
  {"matches": [{"path": {"type": "PathPrefix", "value": "/in"}}], "backendRefs": [{"name": "three", "port": 80}], "filters": [
    {"type": "URLRewrite", "urlRewrite": {"path": {"type": "ReplacePrefixMatch", "replacePrefixMatch": "/"}}},
    {"type": "RequestHeaderModifier", "requestHeaderModifier": {"set": [{"name": "X-Share", "value": "100%"}]}}]},
  {"matches": [{"path": {"type": "PathPrefix", "value": "/old"}}], "filters": [{"type": "RequestRedirect", "requestRedirect": {
    "statusCode": 301, "path": {"type": "ReplacePrefixMatch", "replacePrefixMatch": "/new"}}}]}]}},
{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "metadata": {"name": "copies"}, "spec": {"parentRefs": [{"name": "main"}],
  "rules": [{"filters": [{"type": "ExtensionRef"}]}]}}]}
JSON
until_true 10 "it answers" is r.example/x one
[ "$(curl -s -H "Host: r.example" -H "X-To: it's 'two'" "http://$ip/")" = two ] || fail "a match by header"
expect "a rewritten path, and a header" "HTTP_X_SHARE=100%" "$(curl -s -H "Host: r.example" "http://$ip/in/cgi-bin/env")"
expect "a redirect" "^location: http://r.example/new/x\?y=1" "$(curl -si -H "Host: r.example" "http://$ip/old/x?y=1")"
told() { [ "$(kubectl get httproute "$1" -o 'jsonpath={.status.parents[0].conditions[0].status}: {.status.parents[0].conditions[0].message}')" = "$2" ]; }
until_true 5 "it is accepted" told names "True: "
until_true 5 "one that asks for more is not" told copies "False: filters.type: 'ExtensionRef' is not supported"

step "dedicated Gateways have their own addresses and any port"
dedicated() { # name, Service
    cat <<YAML
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: $1, namespace: edge}, spec: {gatewayClassName: keelson-dedicated,
  listeners: [{name: usual, port: 80, protocol: HTTP}, {name: other, port: 8080, protocol: HTTP}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: $1, namespace: edge}, spec: {parentRefs: [{name: $1}],
  rules: [{backendRefs: [{name: $2, namespace: default, port: 80}]}]}}
YAML
}
kubectl create namespace edge >/dev/null && { dedicated public one && dedicated internal two; } | kubectl create -f - >/dev/null || fail "create Gateways"
kubectl wait -n edge --for=condition=Programmed gateway --all --timeout=20s >/dev/null || fail "the Gateways are not programmed"
read -r internal public < <(kubectl get gateway -n edge -o 'jsonpath={.items[*].status.addresses[0].value}')
until_output 10 "a Service of another namespace" 'leads to no Service' curl -s -m 2 "http://$public/"
kubectl create -f - >/dev/null <<<'---
{apiVersion: gateway.networking.k8s.io/v1beta1, kind: ReferenceGrant, metadata: {name: edge},
  spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: edge}], to: [{group: "", kind: Service}]}}' || fail "the grant"
until_output 10 "with a grant" '^one$' curl -s -m 2 "http://$public/"
until_output 10 "the other Gateway" '^two$' curl -s -m 2 "http://$internal:8080/"
expect "the client and its port" "HTTP_X_FORWARDED_FOR=$network.254 .*HTTP_X_FORWARDED_PORT=8080 " "$(curl -s "http://$internal:8080/cgi-bin/env" | sort | tr '\n' ' ')"
expect "the nodes' own address" '^no rule has' "$(ask unknown.example/)"
kubectl delete gateway -n edge internal >/dev/null || fail "delete a Gateway"
until_true 10 "its Service is deleted" eval '[ "$(kubectl get services -n edge -o name | wc -l)" = 1 ]'

step "what is wrong is told, and nobody else is hurt by it"
# A controller waits three seconds before it reports a problem, and the one that was killed starts to count again.
events() { kubectl get events --field-selector involvedObject.kind=Ingress -o 'jsonpath={range .items[*]}{.involvedObject.name}: {.message}{"\n"}{end}'; }
until_output 10 "a Secret" '^wrong: Secret default/none: not found' events
until_output 10 "a path that another one has" '^wrong: a.example/x/ is already routed by Ingress default/names' events
until_output 10 "a Service" '^names: Service default/gone not found' events
refuse_output "what the ingresses say" "ERROR" cat "$CLUSTER_DIR"/logs/node-?.ingress.log
