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
kubectl create configmap global --from-literal=global-auth-url=http://login.test >/dev/null || fail "a ConfigMap"
warning='ConfigMap default/global: not enforced: global-auth-url '
expect "a global guard" "^$warning" "$("$bin/keelson" ingress check --kubeconfig "$KUBECONFIG")"
out=$(kubectl get configmap global -o yaml | "$bin/keelson" ingress check -)
[ $? = 3 ] || fail "the exit code for a global guard: $out"
expect "a global guard in a file" "$warning" "$out"

step "a global guard of a class that is served already"
status_of() { curl -s -m 5 --noproxy '*' -o /dev/null -w '%{http_code}' -H "Host: $1.test" http://127.0.0.1; }
statuses() { echo "$(status_of bare) $(status_of ranged) $(status_of public) $(status_of bystander)"; }
redirects() { # name, class, further flags
    kubectl create ingress "$1" --class "$2" --rule "$1.test/*=one:80" \
        --annotation nginx.ingress.kubernetes.io/permanent-redirect=http://far.test "${@:3}" >/dev/null || fail "$1"
}
set_guards() { # namespace, name, data
    kubectl -n "$1" apply -f - >/dev/null <<<"---
{apiVersion: v1, kind: ConfigMap, metadata: {name: $2}, data: {$3}}" || fail "the ConfigMap $2"
}
redirects bare nginx
redirects ranged nginx --annotation nginx.ingress.kubernetes.io/allowlist-source-range=127.0.0.0/8
redirects public nginx --annotation nginx.ingress.kubernetes.io/enable-global-auth=false
redirects bystander keelson
until_output 20 "a tenant's ConfigMap closes nothing" '^301 301 301 301$' statuses
kubectl create namespace ingress-nginx >/dev/null || fail "the namespace"
set_guards ingress-nginx ingress-nginx-controller 'whitelist-source-range: 198.51.100.0/24'
until_output 20 "source ranges" '^403 301 403 301$' statuses
set_guards ingress-nginx ingress-nginx-controller 'whitelist-source-range: "0.0.0.0/0, ::/0"'
until_output 20 "ranges that admit all" '^301 301 301 301$' statuses
set_guards ingress-nginx ingress-nginx-controller 'server-snippet: "deny all;"'
until_output 20 "a snippet" '^403 403 403 301$' statuses
set_guards ingress-nginx ingress-nginx-controller 'enable-modsecurity: "False"'
set_guards ingress-nginx 'internal, labels: {app.kubernetes.io/instance: internal}' \
    'global-auth-url: "http://login.test"'
until_output 20 "a ConfigMap with another name" '^403 403 301 301$' statuses
kubectl label ingressclass nginx app.kubernetes.io/instance=public >/dev/null || fail "the class's release"
set_guards ingress-nginx 'internal, labels: {app.kubernetes.io/instance: internal}' \
    'whitelist-source-range: 198.51.100.0/24'
until_output 20 "a class that is managed apart from its release" '^403 301 403 301$' statuses
kubectl create -f - >/dev/null <<<'---
{apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {controller: k8s.io/internal},
    metadata: {name: internal, labels: {app.kubernetes.io/instance: internal}}}' || fail "the other release's class"
until_output 20 "that of another release" '^301 301 301 301$' statuses
set_guards kube-system edge-ingress-nginx-controller 'global-auth-url: "http://login.test"'
kubectl patch ingressclass nginx -p '{"metadata": {"labels": {"app.kubernetes.io/instance": "edge"},
    "annotations": {"meta.helm.sh/release-namespace": "kube-system"}}}' >/dev/null || fail "the class"
until_output 20 "the authentication of a Helm release" '^403 403 301 301$' statuses
until_output 20 "the cause" '^bare: not served: global-auth-url in .* kube-system/edge-ingress-nginx-controller' events
refuse_output "the controller's log" ERROR cat "$work/ingress.log"
