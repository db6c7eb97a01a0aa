#!/usr/bin/env bash
# A node may be upgraded before its masters, so the ingress must work with the role of release 0.3. With isolated
# hosts, it waits for the record of their owners instead. Needs root.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/ingress.bash

readiness() { curl -s -m 5 --noproxy '*' -w ' %{http_code}' http://127.0.0.1:10254/readyz | tr -d '\n'; }
allow() { # name, resources
    kubectl create clusterrole "$1" --verb=list,watch --resource="$2" >/dev/null &&
        kubectl create clusterrolebinding "$1" --clusterrole="$1" --user=older >/dev/null || fail "the role $1"
}

ingress_cluster
pki=$CLUSTER_DIR/pki
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=older \
    -CA "$pki/ca.crt" -CAkey "$pki/ca.key" -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth \
    -keyout "$pki/older.key" -out "$pki/older.crt" 2>/dev/null || fail "the certificate"
allow older ingresses,ingressclasses,endpointslices,services,secrets,nodes

step "without isolation"
INGRESS_USER=older start_ingress "$(api_url)" --address 127.0.0.1
until_output 30 "it is ready" ' 200$' readiness
kill "$controller" && wait "$controller"

step "with isolation"
kubectl annotate ingressclass keelson keelson.io/isolate-hosts=true >/dev/null || fail "annotate"
INGRESS_USER=older start_ingress "$(api_url)" --address 127.0.0.1
has_asked_often() { [ "$(grep -c 'list failed.*keelson-ingress-hosts' "$work/ingress.log")" -ge 5 ]; }
until_output 30 "it names the record" 'keelson-ingress-hosts has not been listed yet.* 503$' readiness
until_true 30 "it keeps asking" has_asked_often
expect "it still waits" ' 503$' "$(readiness)"
allow record configmaps
until_output 30 "it is ready with the record" ' 200$' readiness
