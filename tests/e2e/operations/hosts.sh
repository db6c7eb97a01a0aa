#!/usr/bin/env bash
# Hosts that share nothing: each has a network namespace and a folder of its own. Three masters and two nodes join with the
# lines that the first one prints; pods reach each other; a master dies; what is typed wrong is answered. Needs root.
. tests/e2e/lib/lib.sh
hosts=6
. tests/e2e/lib/hosts.bash
mkdir "$work/programs" && cp -R "$bin"/* "$work/programs" && bin=$work/programs || fail "programs of their own"

step "the first master"
out=$(host 1 init --host Alpha 2>&1) || fail "init: $out"
refuse "a line twice" . "$(grep ^waiting <<<"$out" | uniq -d)"
expect "init" "ready: https://$network.1:6443" "$out"
take_lines "$out"
export KUBECONFIG=$work/1/admin.kubeconfig
request /api/v1/namespaces/default/endpoints/kubernetes || fail "init returned before other hosts can join"
again=$(host 1 init 2>&1) || fail "init once more: $again"
expect "init once more" "resuming the installation" "$again"

step "what is wrong is told with its remedy"
wrong() { # host, expected, arguments
    local host=$1 wanted=$2 said
    shift 2
    said=$(host "$host" "$@" 2>&1 >/dev/null) && fail "$* was taken: $said"
    expect "$*" "$wanted" "$said"
    [ "$(grep -c . <<<"$said")" = 1 ] || fail "$*: more than a line: $said"
    [ ! -e "$work/$host/cluster.json" ] || fail "$* has left a cluster"
}
wrong 6 "keelson token" join "${node[1]}" --token abc --ca-hash "${node[5]}"
wrong 6 "does not match the CA of the cluster" join "${node[1]}" --token "${node[3]}" --ca-hash "sha256:$(printf %064d 0)"
wrong 6 "has expired: run keelson token" join "${node[1]}" --token aaaaaa.aaaaaaaaaaaaaaaa --ca-hash "${node[5]}"
wrong 6 "is a master's token" join "${node[1]}" --token "${master[3]}" --ca-hash "${node[5]}"
wrong 6 "is a node's token" join "${node[1]}" --token "${node[3]}" --ca-hash "${node[5]}" --master
wrong 6 "$network.99" join "https://$network.99:6443" --token "${node[3]}" --ca-hash "${node[5]}"
wrong 6 "loopback address" init --address 127.0.1.1
wrong 6 "this host has no such address" init --address 192.0.2.7
nsenter --net="/run/netns/$name-6" python3 -c "import signal, socket; s = socket.create_server(('$network.6', 2380)); signal.pause()" >/dev/null 2>&1 &
helpers+=("$!")
listens() { on 6 ss -ltn | grep :2380; }
until_true 10 "somebody has a port" listens
wrong 6 "port 2380 of $network.6 is in use" init --host foxtrot

step "two more masters, two nodes, one of them on a master"
host 2 "${master[@]}" --host bravo || fail "join as a master"
host 3 "${master[@]}" --host charlie --pods || fail "join as a master with pods"
host 4 "${node[@]}" --host delta || fail "join as a node"
read -ra node <<<"$(host 2 token | grep -oE 'join .*')"
host 5 "${node[@]}" --host echo || fail "join with another master's token"
expect "a member with a wrong hash" "does not match the CA of the cluster" "$(host 5 join "${node[1]}" --token "${node[3]}" --ca-hash "sha256:$(printf %064d 0)" 2>&1)"
expect "join once more" "this host has already joined" "$(host 5 "${node[@]}" 2>&1)"
nodes() { [ "$(kubectl get nodes --no-headers | awk '{print $1, $2}' | tr '\n' ' ')" = "charlie Ready delta Ready echo Ready " ]; }
until_true 20 "three nodes are Ready" nodes
until_true 20 "three stores are healthy" stores
[ "$(kubectl get nodes -o 'jsonpath={.items[*].spec.podCIDR}' | tr ' ' '\n' | sort -u | wc -l)" = 3 ] || fail "pods of two nodes have the same addresses"

step "pods of all nodes, behind a Service"
kubectl create deployment web --image=keelson/demo:1 --replicas=6 >/dev/null && kubectl expose deployment web --port=80 --target-port=8080 >/dev/null || fail "a deployment"
until_true 60 "6 of 6 Running" running app=web 6
[ "$(kubectl get pods -l app=web -o 'jsonpath={.items[*].spec.nodeName}' | tr ' ' '\n' | sort -u | wc -l)" = 3 ] || fail "not on every node: $(kubectl get pods -o wide)"
address=$(kubectl get service web -o 'jsonpath={.spec.clusterIP}')
reaches_all() { # from a host
    local pod
    for pod in $(kubectl get pods -l app=web -o 'jsonpath={.items[*].status.podIP}'); do
        on "$1" curl -sf -m 1 -o /dev/null "$pod:8080" || return 1
    done
    on "$1" curl -sf -m 2 "$address"
}
for i in 3 4 5; do until_true 20 "every pod answers host $i" reaches_all "$i"; done
pod=$(kubectl get pods -l app=web -o 'jsonpath={.items[0].metadata.name}')
expect "exec" "^$pod$" "$(kubectl exec "$pod" -- hostname 2>&1)"
expect "from pod to the API" "^ok$" "$(kubectl exec "$pod" -- curl -sS -m 5 --cacert /var/run/secrets/kubernetes.io/serviceaccount/ca.crt https://kubernetes.default.svc/readyz 2>&1)"
expect "from pod to Service by name" "$pod|web-" "$(kubectl exec "$pod" -- curl -sf -m 5 http://web.default.svc.cluster.local 2>&1)"

step "a node holds three connections: the agent's, netproxy's, and one for health checks"
masters_of() { on "$1" ss -Htn state established dst "$network.0/24" dport = :6443 | awk '{ print $4 }' | uniq -c | xargs; }
for i in 4 5; do until_output 10 "all of host $i to one master" '^3 [^ ]+$' masters_of "$i"; done

step "what people see of it"
expect "master list" "alpha +$network.1:2379 +leader" "$(host 2 master list 2>&1)"
expect "status" "charlie, a master that runs pods" "$(host 3 status 2>&1)"
expect "status of the nodes" "^charlie +Ready" "$(host 3 status 2>&1)"
summary() { host 2 status -o json | jq -r '(.masters[] | select(.role == "leader") | "\(.name) leader \(.behind) ") + (.nodes | length == 3 and all(.ready) | tostring)'; }
until_output 10 "status for programs" '^alpha leader 0 true$' summary # a write between two members' responses shows as lag
expect "status of a node" "node +$network.4 +nodeagent +running" "$(host 4 status 2>&1)"
expect "logs" "node is registered" "$(host 4 logs nodeagent 2>&1)"
said=$(host 3 doctor 2>&1)
case $? in 0 | 3) ;; *) fail "doctor: $said" ;; esac
refuse "doctor" "not Ready|does not respond|has exited|cannot read|is missing" "$said"

step "a node's certificates are good for nothing else"
as_node() { on 4 curl -s -o /dev/null -w '%{http_code}' --cacert "$work/4/pki/ca.crt" --cert "$work/4/pki/node.crt" --key "$work/4/pki/node.key" "https://127.0.0.1:6443$1"; }
until_output 30 "it cannot list all pods" '^403$' as_node /api/v1/pods
expect "a master's kubelet" "^ *IP Address:$network.3$" "$(openssl x509 -noout -ext subjectAltName -in "$work/3/pki/kubelet-node.crt")"
expect "a node's kubelet" "^ *IP Address:$network.4$" "$(openssl x509 -noout -ext subjectAltName -in "$work/4/pki/kubelet-node.crt")"

step "a node takes requests from outside, and no more"
expect "on a node" "kubectl create clusterrolebinding .* --user=keelson:ingress:delta" "$(host 4 ingress on 2>&1)"
kubectl create clusterrolebinding keelson:ingress:delta --clusterrole=keelson:ingress --user=keelson:ingress:delta >/dev/null &&
    kubectl create ingress web --class=keelson --rule="web.example/*=web:80" >/dev/null || fail "create"
from_outside() { on 1 curl -sf -m 1 -H "Host: web.example" "http://$network.4"; }
until_true 20 "it answers" from_outside
its_address() { [ "$(kubectl get ingress web -o 'jsonpath={.status.loadBalancer.ingress[*].ip}')" = "$network.4" ]; }
until_true 10 "the address of the Ingress" its_address
echo 'ingress: {nginx: true, gatewayAPI: true}' >"$work/settings.yaml"
kubectl create configmap global --from-literal=whitelist-source-range=192.0.2.0/24 >/dev/null || fail "create"
out=$(host 1 config apply "$work/settings.yaml" 2>&1) && fail "the class nginx is served without its global guard"
expect "a global guard" 'whitelist-source-range in the ConfigMap default/global ' "$out"
refuse_output "the classes" nginx kubectl get ingressclasses
kubectl patch configmap global -p '{"data": {"whitelist-source-range": "0.0.0.0/0"}}' >/dev/null || fail "patch"
out=$(host 1 config apply "$work/settings.yaml" 2>&1) || fail "config apply: $out"
kubectl create ingress old --class=nginx --rule="old.example/*=web:80" --annotation nginx.ingress.kubernetes.io/app-root=/start >/dev/null || fail "create"
until_output 20 "the class nginx" '^http://old.example/start$' on 1 curl -s -m 1 -o /dev/null -w '%{redirect_url}' -H "Host: old.example" "http://$network.4"
kubectl create -f - >/dev/null <<'END' || fail "create a Gateway"
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: own}
spec: {gatewayClassName: keelson-dedicated, listeners: [{name: http, port: 8088, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web}
spec: {parentRefs: [{name: own}], rules: [{backendRefs: [{name: web, port: 80}]}]}
END
through_gateway() { on 1 curl -sf -m 1 "http://$(kubectl get gateway own -o 'jsonpath={.status.addresses[0].value}'):8088"; }
until_true 30 "a dedicated Gateway" through_gateway
kubectl delete gateway/own httproute/web ingress/old >/dev/null || fail "delete"
expect "off" "kubectl delete clusterrolebinding" "$(host 4 ingress off 2>&1)"
until_true 10 "it answers no more" eval '! from_outside'

step "a node's proxy that does not get ready"
host 4 stop balance >/dev/null && host 4 stop node >/dev/null && host 4 start node >/dev/null || fail "a node without a way to the masters"
named() { grep "netproxy of delta is not ready.*Services and EndpointSlices have not been listed" <<<"$(host 4 doctor 2>&1)"; }
until_true 20 "doctor names it" named
host 4 start balance >/dev/null || fail "start"
recovered() { ! grep netproxy <<<"$(host 4 doctor 2>&1)"; }
until_true 30 "it is ready" recovered

step "the first master dies"
host 1 kill master >/dev/null && host 1 kill balance >/dev/null && ip link set "$name.1" down || fail "kill"
at=2 KUBECONFIG=$work/2/admin.kubeconfig
scaled() { kubectl scale deployment/web --replicas=8; }
until_true 20 "another master takes a write" scaled
until_true 40 "8 of 8 Running" running app=web 8
expect "doctor" "the master alpha .* does not respond" "$(host 2 doctor 2>&1)"

step "and comes back"
ip link set "$name.1" up && host 1 start master >/dev/null && host 1 start balance >/dev/null || fail "start"
at=1 KUBECONFIG=$work/1/admin.kubeconfig
until_true 30 "three stores are healthy" stores

step "newer programs, under load"
expect "nothing to do" "nothing to do" "$(host 1 upgrade 2>&1)"
for file in "$work"/programs/*; do
    [ -d "$file" ] || { cp "$file" "$file.new" && mv "$file.new" "$file"; } || fail "install"
done
writes() { # until the file is gone
    local n=0 pki=$work/1/pki
    while [ -e "$work/load" ]; do
        on 1 curl -sSf -m 20 -o /dev/null --cacert "$pki/ca.crt" --cert "$pki/admin.crt" --key "$pki/admin.key" -H 'Content-Type: application/json' \
            -d "{\"metadata\":{\"name\":\"load-$((n += 1))\"}}" https://127.0.0.1:6443/api/v1/namespaces/default/configmaps 2>>"$work/failed" ||
            echo "write $n failed" >>"$work/failed"
    done
    echo "$n" >"$work/written"
}
touch "$work/load"
writes &
load=$!
for i in 1 2 3 4 5; do host "$i" upgrade >"$work/upgrade.$i" 2>&1 & done
for i in 1 2 3 4 5; do until_true 120 "host $i runs them" grep "runs the installed release" "$work/upgrade.$i"; done
rm "$work/load"
wait "$load"
[ ! -s "$work/failed" ] || fail "of $(cat "$work/written") writes meanwhile: $(head -n 5 "$work/failed")"
echo "  $(cat "$work/written") writes meanwhile, none failed"
[ "$(kubectl get configmaps -o name | grep -c load-)" = "$(cat "$work/written")" ] || fail "a write is lost"
running app=web 8 || fail "pods: $(kubectl get pods)"

step "a node is emptied"
expect "drain" "delta is drained" "$(host 2 node drain delta 2>&1)"
[ "$(kubectl get pods -o 'jsonpath={range .items[*]}{.spec.nodeName}{"\n"}{end}' | grep -c '^delta$')" = 0 ] || fail "pods are left: $(kubectl get pods -o wide)"
expect "resume" "delta is schedulable again" "$(host 2 node resume delta 2>&1)"
until_true 40 "8 of 8 Running" running app=web 8

step "a master leaves for good"
expect "itself" "run this command on another master" "$(host 1 master remove alpha 2>&1)"
expect "remove" "bravo is no longer a master: run keelson down there" "$(host 1 master remove bravo 2>&1)"
out=$(host 2 down 2>&1) || fail "down: $out"
expect "doctor" "has two masters and loses quorum" "$(host 1 doctor 2>&1)"
read -ra master <<<"$(host 1 token --master | grep -oE 'join .*')"
host 2 "${master[@]}" --host bravo || fail "join again"
until_true 30 "three stores are healthy" stores

step "a node that leaves keeps its volumes, and its pod finds them again"
kubectl apply -f - >/dev/null <<'YAML' || fail "a pod with a claim"
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: db}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: db, labels: {app: db}}
spec:
  nodeSelector: {kubernetes.io/hostname: echo}
  volumes: [{name: data, persistentVolumeClaim: {claimName: db}}]
  containers: [{name: db, image: keelson/demo:1, volumeMounts: [{name: data, mountPath: /data}]}]
YAML
until_true 30 "the pod writes" kubectl exec db -- sh -c 'echo precious >/data/f'
expect "down" "persistent volumes kept in $work/5/data/node/volumes: 1" "$(host 5 down 2>&1)"
expect "what is left" "^volumes volumes-made $" "$(ls -A "$work/5/data/node" | tr '\n' ' ')"
read -ra node <<<"$(host 1 token | grep -oE 'join .*')"
out=$(host 5 "${node[@]}" --host echo 2>&1) || fail "join again: $out"
until_true 30 "the pod has its file" kubectl exec db -- grep precious /data/f

step "hosts leave nothing"
for i in 5 4 3 2 1; do
    out=$(host "$i" down --delete-volumes 2>&1) || fail "down: $out"
    [ ! -e "$work/$i/data" ] && [ ! -e "$work/$i/cluster.json" ] || fail "host $i: a cluster is left"
done
[ -z "$(pgrep -f "$work/[1-6]/")" ] || fail "processes are left: $(pgrep -af "$work/[1-6]/")"
