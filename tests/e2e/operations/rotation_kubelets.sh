#!/usr/bin/env bash
# A CA rotation is refused while a Node has a kubelet, and one that has begun can be left as the manual says.
# A kubelet is simulated by its Node and its client certificate. Needs root.
. tests/e2e/lib/lib.sh
hosts=2
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash
register() { # name, version
    kubectl delete node "$1" --ignore-not-found >/dev/null && kubectl create -f - >/dev/null <<<"---
{apiVersion: v1, kind: Node, metadata: {name: $1},
    status: {nodeInfo: {kubeletVersion: $2}, conditions: [{type: Ready, status: 'True'}]}}" || fail "Node $1"
}
issue() { host 1 kubeconfig --user system:node:h1 --group system:nodes >"$work/kubelet.conf" || fail "kubeconfig"; }
connects() { kubectl --kubeconfig "$work/kubelet.conf" get node h1 >/dev/null; }
succeeds 1 init --host h1
use 1
issue
cas=("$work"/1/pki/{ca,store-ca,front-proxy-ca}.crt)
before=$(cat "${cas[@]}")

step "a master has a kubelet"
register h1 v1.34.3
is_refused "kubelets of these Nodes: h1" 1 pki rotate-ca
is_gone secret -n kube-system keelson-authorities && [ "$(cat "${cas[@]}")" = "$before" ] || fail "it has begun"
connects || fail "the kubelet is locked out"

step "a rotation that waits for a worker is abandoned"
register h1 v1.37.0+keelson && register worker v1.37.0+keelson
nsenter --net="/run/netns/$name-1" "$bin/keelson" pki rotate-ca --dir "$work/1" >"$work/rotation.log" 2>&1 &
rotation=$!
helpers+=("$rotation")
until_output 60 "it waits" 'nodes: trust' kubectl get configmap -n kube-public keelson-authorities -o yaml
kill -9 "$rotation" && wait "$rotation" 2>/dev/null
register worker v1.34.3
is_refused "worker.*abandon" 1 pki rotate-ca
is_refused "worker.*abandon" 1 pki rotate-ca --finish --force
kubectl delete configmap -n kube-public keelson-authorities >/dev/null &&
    kubectl delete secret -n kube-system keelson-authorities >/dev/null || fail "delete its objects"
for file in "${cas[@]}"; do sed -i '/END CERTIFICATE/q' "$file"; done
[ "$(cat "${cas[@]}")" = "$before" ] || fail "the CAs differ, so keelson migrate back would refuse"
refuse "status" rotation "$(host 1 status 2>&1)"
connects || fail "the kubelet is locked out"
new_lines 1
succeeds 2 "${master[@]}" --host h2
succeeds 2 down

step "a rotation that has issued certificates is finished by hand"
kubectl delete node worker >/dev/null || fail "delete"
succeeds 1 pki rotate-ca
register h1 v1.34.3 && register worker v1.34.3
succeeds 1 pki rotate-ca
is_refused "h1, worker.*--force" 1 pki rotate-ca --finish
connects || fail "the kubelet is locked out"
issue
succeeds 1 pki rotate-ca --finish --force
connects || fail "the kubelet's new certificate is refused"
