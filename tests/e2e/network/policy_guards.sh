#!/usr/bin/env bash
# Nothing gets round NetworkPolicies: no container starts before they are in force, no frame but a pod's own IP packets
# crosses the bridge, and a new pod inherits nothing with its address. Needs root.
#   OLD=DIRECTORY: it ends with the netproxy of an earlier release
own_mounts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/frames.bash
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
data=$CLUSTER_DIR/data/node-1

pod() { # namespace, name, script, more of the spec
    jq -n --arg namespace "$1" --arg name "$2" --arg script "$3" --argjson more "${4:-{\}}" '
        {apiVersion: "v1", kind: "Pod", metadata: {$namespace, $name, labels: {role: $name}},
         spec: ({nodeName: "node-1", terminationGracePeriodSeconds: 0, automountServiceAccountToken: false,
                 containers: [{name: "c", image: "keelson/demo:1", command: ["sh", "-c", $script]}]} + $more)}'
}
policy() { # namespace, spec
    jq -n --arg namespace "$1" --argjson spec "$2" \
        '{apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: {$namespace, name: "p"}, $spec}'
}
create() { kubectl create -f - >/dev/null || fail "create"; }
address() { kubectl get pod -n "${1%/*}" "${1#*/}" -o 'jsonpath={.status.podIP}'; }
process_of() { cut -d' ' -f1 "$CLUSTER_DIR/pids/node-1.$1"; }
end_netproxy() { # signal
    netproxy=$(process_of netproxy)
    kill "$1" "$netproxy" && until_true 10 "netproxy exits" test ! -e "/proc/$netproxy/fd/0"
}
says() { cut -d' ' -f4- "$data"/logs/pods/*_"$1"_*/"${2:-c}"/*.log | xargs; } # name, container; also without a status

step "pods that run before the first policy"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
for namespace in closed inward picky late; do
    echo "{\"apiVersion\": \"v1\", \"kind\": \"Namespace\", \"metadata\": {\"name\": \"$namespace\"}}"
done | create
until_true 20 "the ServiceAccounts" kubectl get serviceaccount default -n late
{ pod default web 'exec demo' && pod default other 'exec demo' && pod closed shy 'exec demo'; } | create
until_output 30 "they run" '^(Running ?){3}$' kubectl get pods -A -o 'jsonpath={.items[*].status.phase}'
web=$(address default/web) other=$(address default/other) shy=$(address closed/shy)
host=$(kubectl get pod web -o 'jsonpath={.status.hostIP}')
for name in default/web default/other closed/shy; do enter_pod "$name"; done
pod_process[node]=$(process_of netproxy)
pod_mac[node]=$(nsenter -t "${pod_process[node]}" -n ip -j link show cni0 | jq -r '.[0].address')
report_frames node serve
node_namespace=/run/netns/$(ip netns identify "${pod_process[node]}")
on_node() { nsenter --net="$node_namespace" "$@"; }
{ echo "flush ruleset" && on_node nft list ruleset; } >"$work/nftables.conf" || fail "save the ruleset"

to_web='[{"to": [{"ipBlock": {"cidr": "'$web'/32"}}]}]'
{
    policy closed '{"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}'
    policy inward '{"podSelector": {}, "policyTypes": ["Ingress"]}'
    policy picky '{"podSelector": {"matchExpressions": [{"key": "role", "operator": "Exists"}]}, "egress": '"$to_web}"
} | create

# A lost SYN would be sent again.
first_command="curl -sf $web:8080 >/dev/null && awk '/^Tcp: [0-9]/ {print \"resent\", \$13}' /proc/net/snmp
    curl -sf -m 0.5 $other:8080 >/dev/null && echo leaked || echo guarded"
first_pod() { pod "$1" "$2" "$first_command; exec demo" "${3:-}"; }
was_guarded() { # name, container
    until_output 30 "$1 has tried" 'guarded|leaked' says "$@"
    expect "the first packets of $1" '^resent 0 guarded' "$(says "$@")"
}

step "the API refuses every status of a pod"
create <<'JSON'
{"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingAdmissionPolicy", "metadata": {"name": "mute"},
 "spec": {"validations": [{"expression": "false"}], "matchConstraints": {"resourceRules": [
   {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["pods/status"]}]}}}
{"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingAdmissionPolicyBinding",
 "metadata": {"name": "mute"}, "spec": {"policyName": "mute", "validationActions": ["Deny"]}}
JSON
until_output 20 "it is in force" mute kubectl patch pod web --subresource status -p '{"status": {"message": "x"}}'
init=$(pod picky init "$first_command" | jq '{initContainers: [.spec.containers[0] | .name = "init"]}')
first_pod picky mute "$init" | create
was_guarded mute init
was_guarded mute
first_pod picky static | jq 'del(.spec.nodeName)' | curl -fsS --cacert "$CLUSTER_DIR/pki/ca.crt" --data-binary @- \
    --cert "$CLUSTER_DIR/pki/admin.crt" --key "$CLUSTER_DIR/pki/admin.key" \
    "https://$host:10250/pods" >/dev/null || fail "a static pod"
was_guarded static-node-1
kubectl delete validatingadmissionpolicybinding mute >/dev/null || fail "delete"

step "frames from an isolated pod, to a pod and to the node"
gateway=${web%.*}.1
send_frames closed/shy default/web "$web" plain multicast link-local all-nodes own-ipv6 other-source other-mac vlan \
    not-ip other-arp router reserved-plain reserved-other-source reserved-other-mac arp
send_frames closed/shy node "$gateway" plain link-local all-nodes other-source reserved-plain reserved-all-nodes \
    reserved-other-source
send_frames default/other default/web "$web" multicast broadcast plain
send_frames default/other node "$gateway" plain
expect_frames "a pod gets only its ARP" default/web shy-arp other-multicast other-broadcast other-plain
expect_frames "the node gets nothing" node other-broadcast other-plain
learned=$(nsenter -t "${pod_process[node]}" -n bridge fdb show br cni0) || fail "bridge fdb"
refuse "the bridge's MAC addresses" 02:00:00:00:00:77 "$learned"

step "frames to an isolated pod"
send_frames default/other closed/shy "$shy" plain multicast broadcast link-local all-nodes other-target vlan not-ip arp
expect_frames "it gets only ARP" closed/shy other-arp
expect_loadable_ports_table "${pod_process[node]}"

step "a new pod gets the address of a deleted one"
{ pod default former 'exec demo' | create; } && until_true 30 "the former pod runs" running role=former 1
former=$(address default/former)
enter_pod default/former
: >"$work/frames-default-other"
send_frames default/former default/other "$other" plain
expect_frames "it has a connection" default/other former-plain
kubectl delete pod former >/dev/null || fail "delete"
until_true 30 "its address is free" test ! -e "$data/cni/keelson/$former"
printf %s "${former%.*}.$((${former##*.} - 1))" >"$data/cni/keelson/last_reserved_ip.0"
pod inward heir 'exec demo' | create
until_output 30 "the heir has its address" "^Running $former$" \
    kubectl get pod -n inward heir -o 'jsonpath={.status.phase} {.status.podIP}'
enter_pod inward/heir
send_frames default/other inward/heir "$former" plain arp
expect_frames "a reply to the former pod is dropped" inward/heir other-arp

step "netproxy is paused, and then restarts, while a policy, a pod and a new sandbox arrive"
netproxy=$(process_of netproxy)
kill -STOP "$netproxy"
{ policy late '{"podSelector": {}, "egress": '"$to_web}" && first_pod late paused; } | create
pod default host 'echo runs; exec demo' '{"hostNetwork": true}' | create
uid=$(kubectl get pod -n inward heir -o 'jsonpath={.metadata.uid}')
kill -9 "$(<"$data/run/$uid/sandbox/pid")" || fail "end the heir's sandbox"
waits() { kubectl get events -A --field-selector reason=NetworkNotReady -o 'jsonpath={.items[*].involvedObject.name}'; }
until_output 30 "both wait" 'heir.*paused' waits
until_output 30 "a pod in the host's network starts" runs says host
expect "the heir" '^0$' "$(kubectl get pod -n inward heir -o 'jsonpath={.status.containerStatuses[0].restartCount}')"
kubectl exec other -- curl -sf "$web:8080" >/dev/null || fail "running pods do not reach each other"
end_netproxy -KILL

step "another user confirms every pod at netproxy's port"
impostor='
import http.server, sys
class Yes(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", "131")
        self.end_headers()
        self.wfile.write(b"ok " + b"0" * 128)
http.server.HTTPServer((sys.argv[1], 10256), Yes).serve_forever()'
nsenter -t "$(process_of nodeagent)" -n setpriv --reuid 65534 /usr/bin/python3 -c "$impostor" "$host" 2>/dev/null &
helpers+=($!)
until_true 20 "it listens" curl -sf "$host:10256/readyz"
first_pod late deceived | create
until_output 30 "the pod waits" "deceived.*lacks netproxy's signature" kubectl get events -n late
readiness() {
    kubectl get node node-1 -o 'jsonpath={range .status.conditions[?(@.type=="Ready")]}{.status} {.message}{end}'
}
until_output 60 "the Node says why it is not ready" "^False .*lacks netproxy's signature" readiness
kill "${helpers[-1]}" && wait "${helpers[-1]}"
kill_agent
was_guarded paused
was_guarded deceived
until_output 30 "the heir runs again" '1/1 +Running +1' kubectl get pod -n inward heir
expect "a question from a pod" "only this node's agent" \
    "$(kubectl exec web -- curl -s "$host:10256/readyz?podNamespace=late")"

step "a policy's stored value is corrupt, also while netproxy restarts"
# shellcheck source=/dev/null
. "$CLUSTER_DIR/rsctl.env"
key=/registry/networkpolicies/picky/p
value=$(rsctl get "$key" --print-value-only)
stays_in_force() {
    expect "$1" '^allowed guarded$' "$(kubectl exec -n picky mute -c c -- sh -c "curl -sf $web:8080 >/dev/null &&
        echo allowed; curl -sf -m 0.5 $other:8080 >/dev/null && echo leaked || echo guarded" | xargs)"
    kubectl exec web -- curl -sf "$other:8080" >/dev/null || fail "$1: the bystanders do not reach each other"
}
rsctl put --force "$key" "${value:0:100}" >/dev/null || fail "rsctl put"
until_output 20 "the API has noticed" corrupt kubectl get networkpolicies -A
first_pod picky held | create
pod default unrelated 'echo runs; exec demo' | create
until_output 30 "a pod of another namespace starts" runs says unrelated
stays_in_force "the corrupt policy"

end_netproxy -TERM
keelson start node-1 >/dev/null || fail "start node-1"
until_output 20 "its list fails" "$key is corrupt" cat "$CLUSTER_DIR/logs/node-1.netproxy.log"
stays_in_force "the corrupt policy after the restart"
expect "a new pod of its namespace" ContainerCreating "$(kubectl get pod -n picky held)"
rsctl put "$key" "$value" >/dev/null || fail "repair"
was_guarded held

step "a pod without an address on its interface, as under gVisor, gets its port"
plain=default/unrelated
enter_pod "$plain"
uid=$(kubectl get pod unrelated -o 'jsonpath={.metadata.uid}')
links() { nsenter -t "$(process_of netproxy)" -n ip "$@"; }
port=$(links -j link | jq -r --arg uid "$uid" '.[] | select(.ifalias // "" | contains($uid)) | .ifname')
links link set "$port" alias "" && nsenter -t "${pod_process[$plain]}" -n ip -4 address flush dev eth0 || fail "ip"
kill_agent
until_output 30 "it has its owner" "alias keelson default $uid" links link show "$port"

step "the kernel lacks br_netfilter"
# The module cannot be unloaded here, so netproxy only misses its sysctls.
nsenter -t "$(process_of netproxy)" -n -m mount -t tmpfs hidden /proc/sys/net/bridge || fail "hide the module"
first_pod picky moduleless | create
until_output 60 "the Node says why it is not ready" '^False .*modprobe br_netfilter' readiness
expect "the pod" ContainerCreating "$(kubectl get pod -n picky moduleless)"
nsenter -t "$(process_of netproxy)" -n -m umount /proc/sys/net/bridge || fail "show the module"
was_guarded moduleless

step "the firewall is reloaded while netproxy and the API are down"
enter_pod picky/mute
asks() { nsenter -n -t "${pod_process[$1]}" curl -sf -m "$3" -o /dev/null "$2:8080"; } # pod, address, seconds
is_guarded() {
    asks picky/mute "$web" 20 || fail "$1: the allowed server does not respond"
    asks default/web "$other" 20 || fail "$1: the bystanders do not reach each other"
    ! asks picky/mute "$other" 0.5 || fail "$1: the denied server responds"
}
holders() { on_node ss -Hxlp | grep -oP '"keelson-locks",pid=\K[0-9]+' | xargs; }
has_new_holder() { [[ $(holders) =~ ^[0-9]+$ && ${BASH_REMATCH[0]} != "$holder" ]]; }
read -r apiserver _ <"$CLUSTER_DIR/pids/master-1.apiserver"
cp "/proc/$(process_of netproxy)/cmdline" "$work/netproxy-words" || fail "its arguments"
kill -STOP "$apiserver" && end_netproxy -KILL
is_guarded "without netproxy"
on_node nft flush ruleset || fail "flush"
is_guarded "after a flush"
on_node nft -f "$work/nftables.conf" || fail "load the ruleset"
is_guarded "with a ruleset from before the policies"

holder=$(holders)
keelson start node-1 >/dev/null || fail "start node-1"
until_output 20 "the next netproxy restores the originals" 'kube-policies' on_node nft list tables
until_true 20 "it replaces the holder" has_new_holder
holder=$(holders)
kill -9 "$holder" && until_true 20 "and a killed one" has_new_holder
end_netproxy -TERM
on_node nft flush ruleset || fail "flush"
is_guarded "after a stop and a flush"

step "the next netproxy enforces a change"
kill -CONT "$apiserver"
if [ -n "${OLD:-}" ]; then
    mapfile -d '' words <"$work/netproxy-words"
    (cd "$CLUSTER_DIR" && exec nsenter --net="$node_namespace" "$OLD/netproxy" "${words[@]:1}") &>"$work/old.log" &
    helpers+=($!)
else
    keelson start node-1 >/dev/null || fail "start node-1"
fi
until_true 60 "the API is back" \
    kubectl patch networkpolicy -n picky p --type merge -p "{\"spec\": {\"egress\": ${to_web/$web/$other}}}"
until_true 60 "the other server responds" asks picky/mute "$other" 1
! asks picky/mute "$web" 0.5 || fail "the former server responds"
