#!/usr/bin/env bash
# Ingresses with the annotations of ingress-nginx, on the real HAProxy; the cases are in tests/ingress/annotations.py. Pods, the DNS server
# and the servers at loopback and link-local addresses are the test's own. With NGINX_PROGRAM=PATH, that program serves the cases that it can. Needs root.
own_mounts=1
. tests/e2e/lib/lib.sh
needs namespaces
. tests/e2e/lib/ingress.bash
ip addr add 169.254.7.7/32 dev lo || fail "a link-local address"
resolve_names --address=/outside.test/192.0.2.10 --address=/near.outside.test/127.0.0.1
if [ -n "${NGINX_PROGRAM:-}" ]; then
    trap 'status=$?; [ ! -s "$work/nginx.pid" ] || kill "$(<"$work/nginx.pid")"; (exit "$status"); cleanup' EXIT
    ip addr add 192.0.2.10/24 dev lo && cp tests/ingress/nginx.conf "$work" && ingress_python annotations.py
    exit
fi

step "requests"
ingress_without_nodes --address :: --proxies 127.0.0.9 --proxy-protocol-from 127.0.0.10
ingress_python annotations.py || fail "the cases"

step "Events"
events() { kubectl get events -A -o 'jsonpath={range .items[*]}{.involvedObject.name}: {.message}{"\n"}{end}'; }
until_output 20 "an unknown annotation" '^unknown: the annotation .*ssl-ciphers has no effect' events
until_output 20 "a snippet" '^snippet: not served: .*snippets are never interpreted' events
until_output 20 "a canary of another namespace" '^thief: the canary for paths.test/ is not served' events

step "keelson ingress check"
out=$("$bin/keelson" ingress check --kubeconfig "$KUBECONFIG")
[ $? = 3 ] || fail "the exit code: $out"
for line in 'default/rewrite: works' '  works: rewrite-target, x-forwarded-prefix' 'default/unknown: differs' '  needless: proxy-buffers-number: .*' \
    '  differs: ssl-ciphers: .*' 'default/digest: refused' '  refused: configuration-snippet: .*' 'Ingresses that work: [0-9]+; that differ: 1; that are refused: 3'; do
    expect "the cluster" "^$line\$" "$out"
done
mkdir -p "$work/manifests/shop" && kubectl get ingress rewrite -o yaml >"$work/manifests/shop/a.yaml" && echo 'replicas: 2' >"$work/manifests/values.yaml"
out=$("$bin/keelson" ingress check "$work/manifests") || fail "a directory: $out"
expect "a difference of all Ingresses" '^  header names: ' "$out"
expect "a directory" 'shop/a.yaml: default/rewrite: works$' "$out"
expect "standard input" '^standard input: default/digest: refused$' "$(kubectl get ingress -o json | "$bin/keelson" ingress check -)"
printf 'kind: Ingress\nmetadata: {{ .Values }\n' >"$work/manifests/template.yaml"
out=$("$bin/keelson" ingress check "$work/manifests") && fail "a template counts as read: $out"
expect "a template" 'template.yaml: not read: ' "$out"
for value in '*sesame' '!!int sesame'; do
    out=$(printf 'kind: Secret\nstringData: {password: %s }\n' "$value" | "$bin/keelson" ingress check - 2>&1)
    expect "an invalid Secret" 'not read: ' "$out"
    refuse "the value of an invalid Secret" sesame "$out"
done
kubectl annotate ingressclass nginx keelson.io/nginx-configmap=none >/dev/null || fail "the class"
kubectl create configmap global --from-literal=global-auth-url=http://login.test >/dev/null || fail "a ConfigMap"
warning='ConfigMap default/global: not enforced: global-auth-url '
expect "a global guard" "^$warning" "$("$bin/keelson" ingress check --kubeconfig "$KUBECONFIG")"
out=$(kubectl get configmap global -o yaml | "$bin/keelson" ingress check -)
[ $? = 3 ] || fail "the exit code for a global guard: $out"
expect "a global guard in a file" "$warning" "$out"

step "a global guard and a served class exclude each other"
guards() { # namespace, name, data
    kubectl -n "$1" apply -f - 2>&1 <<<"{\"apiVersion\": \"v1\", \"kind\": \"ConfigMap\",
        \"metadata\": {\"name\": \"$2\"}, \"data\": {$3}}"
}
annotate() { kubectl annotate --overwrite ingressclass nginx "$@" 2>&1; }
status_of() { curl -s -m 5 --noproxy '*' -o /dev/null -w '%{http_code}' -H "Host: $1" http://127.0.0.1; }
ranges='"whitelist-source-range": "198.51.100.0/24"' named=keelson.io/nginx-configmap
tenants='forbidden: global-auth-url in the ConfigMap default/global may restrict the class nginx'
edge='forbidden: whitelist-source-range in the ConfigMap kube-public/edge may restrict the class nginx'
kubectl create ingress bare --class nginx --rule "bare.test/*=one:80" \
    --annotation nginx.ingress.kubernetes.io/permanent-redirect=http://far.test >/dev/null || fail "an Ingress"
expect "a class for which any ConfigMap counts" "$tenants" "$(annotate "$named-")"
expect "a name without its namespace" "$tenants" "$(annotate "$named=edge")"
expect "the administrator names another" annotated "$(annotate "$named=kube-public/edge")"
expect "a tenant's ConfigMap" configured "$(guards default global '"server-snippet": "deny all;"')"
expect "the named ConfigMap" "$edge" "$(guards kube-public edge "$ranges")"
until_output 20 "no tenant closes an Ingress" '^301$' status_of bare.test
kubectl delete configmap global >/dev/null || fail "delete"
expect "a class without a ConfigMap" annotated "$(annotate "$named-")"
expect "keys that restrict nothing" created \
    "$(guards kube-public edge '"whitelist-source-range": "0.0.0.0/0, ::/0", "enable-modsecurity": "False"')"
expect "a later key, in any namespace" "$edge" "$(guards kube-public edge "$ranges")"
expect "the class is no longer served" annotated "$(annotate keelson.io/serve-)"
expect "a key of ingress-nginx alone" configured "$(guards kube-public edge "$ranges")"
expect "a class that is annotated by hand" "$edge" "$(annotate keelson.io/serve=true)"
until_output 20 "the class stays unserved" '^404$' status_of bare.test
kubectl -n kube-public delete configmap edge >/dev/null || fail "delete"
ingress_python class_race.py "$(api_url)" || fail "of two writes at once, exactly one is stored"
refuse_output "the controller's log" ERROR cat "$work/ingress.log"
