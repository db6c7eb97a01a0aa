#!/usr/bin/env bash
# release build: it measures times
# Clients in pods leave a failed master within client-go's 10 seconds. They are two real kube-schedulers with the
# default leader election, and idle watches of a pod and of the node. Nothing else is cut. Needs root.
#   KEELSON_PROXY_MODE   the proxy mode      FLAGS   more flags of keelson up, such as --ipv6
#   MORE                 the masters that are also frozen, and cut off from the store; default: "1 2 3"
kube=$(tests/support/kube_apiserver.sh 1.37.3) || exit
. tests/e2e/lib/lib.sh
needs namespaces containers
export KEELSON_BIN=$bin
nemesis() { NEMESIS_HEALS=1 "jepsen/nemesis/$1" "${@:2}" >/dev/null || fail "$*"; }
pid_of() { cut -d' ' -f1 "$CLUSTER_DIR/pids/$1"; }
field() { jq -r "$1" "$CLUSTER_DIR/cluster.json"; }
bracketed() { sed 's/.*:.*/[&]/'; }
url_of() { echo "https://$(field ".members[$1 - 1].address" | bracketed):6443"; } # master
request() {                                                                       # URL, arguments of curl
    local pki=$CLUSTER_DIR/pki
    "${enter[@]}" curl -gsN --noproxy '*' --cacert "$pki/ca.crt" --cert "$pki/admin.crt" --key "$pki/admin.key" "$@"
}

step "two schedulers in pods, under a NetworkPolicy"
# shellcheck disable=SC2086 # words
out=$(keelson up --masters 3 --nodes 1 ${FLAGS:-} 2>&1) || fail "keelson up: $out"
family=IPv4 everywhere=0.0.0.0/0
[[ ${FLAGS:-} != *--ipv6* ]] || family=IPv6 everywhere=::/0
kubectl create -f - >/dev/null <<END || fail "the objects"
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: candidates},
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin},
    subjects: [{kind: ServiceAccount, name: default, namespace: default}]}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: api-only}, spec: {podSelector: {},
    policyTypes: [Ingress, Egress],
    egress: [{to: [{ipBlock: {cidr: "$everywhere"}}], ports: [{port: 6443}, {port: 443}]}]}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: candidate}, data: {config: "---\n{kind: KubeSchedulerConfiguration,
    apiVersion: kubescheduler.config.k8s.io/v1, profiles: [{schedulerName: other}],
    leaderElection: {resourceNamespace: default, resourceName: candidate}}"}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: candidate}, spec: {replicas: 2,
    selector: {matchLabels: {app: candidate}}, template: {metadata: {labels: {app: candidate}}, spec: {
        terminationGracePeriodSeconds: 0,
        volumes: [{name: kube, hostPath: {path: "$(realpath "$kube/kube-scheduler")"}},
            {name: config, configMap: {name: candidate}}],
        containers: [{name: main, image: "keelson/demo:1",
            command: [/scheduler, --config=/config/config, --secure-port=0],
            volumeMounts: [{name: kube, mountPath: /scheduler}, {name: config, mountPath: /config}]}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: other}, spec: {ports: [{port: 443}]}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice,
    metadata: {name: other, labels: {kubernetes.io/service-name: other}},
    addressType: $family, ports: [{name: "", port: 6443}], endpoints: [{addresses: ["$(field '.members[0].address')"]}]}
END
until_true 120 "the pods run" running app=candidate 2
until_output 60 "one leads" candidate- kubectl get lease candidate
service=$(kubectl get service kubernetes -o 'jsonpath={.spec.clusterIP}' | bracketed)
other=$(kubectl get service other -o 'jsonpath={.spec.clusterIP}' | bracketed)
container=$(kubectl get pods -l app=candidate -o 'jsonpath={.items[0].status.containerStatuses[0].containerID}')
pod=$(sh jepsen/nemesis/host.bash container_pids "${container##*/}" | head -n 1) node=$(pid_of node-1.netproxy)
leadership() { kubectl get lease/candidate -o 'jsonpath={.spec.holderIdentity} {.spec.leaseTransitions}'; }
first=$(leadership) || fail "the Lease"

watch_in() { # process in whose network it runs, address, file; the file ends with "ended" afterwards
    local enter=(nsenter -n -t "$1" setpriv --pdeathsig KILL)
    (
        request "https://$2/api/v1/namespaces/default/configmaps?watch=1" -k
        echo ended
    ) >"$3" &
    helpers+=("$!") watchers+=("$!")
    until_true 20 "a watch" grep ADDED "$3" >/dev/null
}
watches_open() {
    local i
    [ -z "${watchers:-}" ] || kill "${watchers[@]}" 2>/dev/null
    rm -f "$work"/watch.*
    watchers=()
    for i in {1..16}; do watch_in "$pod" "$service" "$work/watch.pod$i"; done
    for i in {1..16}; do watch_in "$node" "$service" "$work/watch.node$i"; done
    watch_in "$pod" "$other" "$work/other"
    sleep 5 # netproxy finds new connections within that time
}
count_ended() { cat "$work"/watch."$1"* | grep -c '^ended$'; }         # pod, node or nothing
mark() { kubectl --server "$(url_of "$1")" create configmap "$2"; }    # master, name
none_hangs() { ! grep -LE "\"$1\"|^ended$" "$work"/watch.* | grep .; } # mark
all_serve() { [ "$(kubectl get endpointslice kubernetes -o json | jq '.endpoints | length')" = 3 ]; }
longest_gap() { # between the renewals of the Lease since a revision, and until now
    local enter=()
    {
        request "$(url_of "$1")/apis/coordination.k8s.io/v1/namespaces/default/leases" \
            -G -d "watch=1&timeoutSeconds=1&resourceVersion=$(($2 - 1))" | jq -r .object.spec.renewTime
        echo '1 second ago'
    } | date -f - +%s.%N |
        awk 'NR > 1 && $1 - last > most { most = $1 - last } { last = $1 } END { printf "%.1f", most }'
}

step "a master that responds only every two seconds keeps its connections"
watches_open
slow=$(pid_of master-1.apiserver)
for _ in {1..6}; do signal_all STOP "$slow" && sleep 2 && signal_all CONT "$slow" && sleep 0.1; done
expect "the ended watches" '^0$' "$(count_ended '')"

step "so do all while the node's own link is down"
nemesis partition start isolate --member node-1
sleep 3
nemesis partition heal
mark 1 after-the-link >/dev/null || fail "a write"
until_true 20 "the watches go on" none_hangs after-the-link
expect "the ended watches" '^0$' "$(count_ended '')"

# The leader's connection is on one of the masters, so each fails in turn.
survives() { # name, master, script, its arguments
    local revision healthy=$(($2 % 3 + 1)) began gap
    step "$1: master-$2"
    until_true 60 "all masters serve" all_serve
    watches_open
    revision=$(kubectl get lease candidate -o 'jsonpath={.metadata.resourceVersion}') began=$SECONDS
    nemesis "$3" start "${@:4}" --member "master-$2"
    until_true 10 "a write" mark "$healthy" "$1-$2"
    sleep $((began + 7 > SECONDS ? began + 9 - SECONDS : 2)) # the write needs time to arrive too
    none_hangs "$1-$2" >"$work/hanging" || echo "  $(wc -l <"$work/hanging") of 32 watches hang"
    sleep 5
    gap=$(longest_gap "$healthy" "$revision")
    echo "  the Lease was not renewed for $gap s; ended: $(count_ended pod) in the pod, $(count_ended node) outside"

    [ ! -s "$work/hanging" ] && [ "${gap/./}" -lt 100 ] || fail "clients have stayed with master-$2"
    [ "$(count_ended pod)" -lt 16 ] && [ "$(count_ended '')" -gt 0 ] || fail "the wrong watches have ended"
    [ "$1" = storeless ] || refuse "another Service's connection" '^ended$' "$(<"$work/other")"
    nemesis "$3" heal
    jepsen/nemesis/heal >/dev/null || fail "heal"
    until_output 30 "the leader is the same" "^$first$" leadership
}
for i in 1 2 3; do survives isolated "$i" partition isolate; done
for i in ${MORE-1 2 3}; do survives frozen "$i" process pause --process apiserver; done
for i in ${MORE-1 2 3}; do survives storeless "$i" partition one; done
expect "the restarts" '^0 0$' "$(kubectl get pods -l app=candidate -o 'jsonpath={..restartCount}')"
