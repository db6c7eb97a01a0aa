#!/usr/bin/env bash
# exec, attach, run -it, debug, port-forward and cp with kubectls that speak SPDY and such that speak WebSocket: streams, exit codes, terminals,
# ends from either side, refusals; and what it leaves behind in the agents and apiservers. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
unset KUBECTL_REMOTE_COMMAND_WEBSOCKETS
clients=()
for version in 27 29 31 33; do # SPDY up to 1.30; from 1.29 on v5 is offered first
    client=$(dirname "$kubectl_program")/kubectl.1.$version
    [ -x "$client" ] && clients+=("$client")
done
[ ${#clients[@]} -gt 0 ] || clients=("$kubectl_program")
step "up (clients: ${clients[*]##*/})"
out=$(keelson up --masters 3 --nodes 1 2>&1) || fail "keelson up: $out"
bounded() { LANG=$kubectl_language timeout $((60 * patience)) "$@"; }
phase_is() { [ "$(kubectl get pod "$1" -o 'jsonpath={.status.phase}')" = "$2" ]; }
pid_of() { awk 'NR==1{print $1}' "$CLUSTER_DIR/pids/$1"; } # and when it started
open_files() { find "/proc/$(pid_of "$1")/fd" -mindepth 1 2>/dev/null | wc -l; }
memory_kb() { awk '/^VmRSS/{print $2}' "/proc/$(pid_of "$1")/status"; }
# A command of its own inside the container, seen from this machine.
runs_with() { pgrep -f -- "$1" >/dev/null; }
runs_not() { ! runs_with "$1"; }
kubectl run p --image=keelson/demo:1 --command -- sleep 100000 >/dev/null || fail "run"
kubectl create -f - >/dev/null <<'PODS' || fail "create"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "two"}, "spec": {"terminationGracePeriodSeconds": 1,
 "volumes": [{"name": "unused", "configMap": {"name": "kube-root-ca.crt"}}], "containers": [
  {"name": "one", "image": "keelson/demo:1", "command": ["sleep", "100000"],
   "lifecycle": {"postStart": {"exec": {"command": ["sh", "-c", "(sleep 1; echo late && touch /tmp/hooked) &"]}}}},
  {"name": "other", "image": "keelson/demo:2", "command": ["sleep", "100000"], "env": [{"name": "WHO", "value": "other"}]}]}}
PODS
kubectl create -f - >/dev/null <<'PODS' || fail "create"
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "ticker"}, "spec": {"terminationGracePeriodSeconds": 1, "containers": [
  {"name": "c", "image": "keelson/demo:1",
   "command": ["sh", "-c", "i=0; while :; do i=$((i+1)); echo tick $i; echo tock $i >&2; sleep 0.1; done"]}]}}
PODS
for pod in p two ticker; do until_true 20 "$pod runs" phase_is "$pod" Running; done

step "commands, streams and exit codes"
for client in "${clients[@]}"; do
    name=${client##*/}
    expect "$name: env" "^HOSTNAME=p$" "$(bounded "$client" exec p -- env)"
    bounded "$client" exec p -- sh -c 'echo out; echo err >&2; exit 3' >"$work/out" 2>"$work/err"
    status=$?
    [ $status = 3 ] || fail "$name: exit $status, wanted 3"
    [ "$(cat "$work/out")" = out ] || fail "$name: stdout: $(cat "$work/out")"
    expect "$name: stderr" "^err$" "$(cat "$work/err")"
    expect "$name: a long command" "^40001$" "$(bounded "$client" exec p -- echo "$(printf %040000d 0)" | wc -c)"
    expect "$name: stdin" "^hi$" "$(echo hi | bounded "$client" exec -i p -- cat)"
    expect "$name: container" "^other$" "$(bounded "$client" exec two -c other -- sh -c 'echo $WHO')"
    expect "$name: default container" "^$" "$(bounded "$client" exec two -- sh -c 'echo $WHO' 2>/dev/null)"
done

step "ten megabytes through stdin and stdout"
head -c 10000000 /dev/urandom >"$work/big"
for client in "${clients[0]}" "${clients[-1]}"; do
    bounded "$client" exec -i p -- cat <"$work/big" >"$work/back" || fail "cat: $?"
    cmp "$work/big" "$work/back" || fail "${client##*/}: the bytes differ"
done

step "cp both ways"
for client in "${clients[0]}" "${clients[-1]}"; do
    bounded "$client" cp "$work/big" p:/tmp/big 2>&1 || fail "cp to the pod"
    bounded "$client" cp p:/tmp/big "$work/copied" >/dev/null 2>&1 || fail "cp from the pod"
    cmp "$work/big" "$work/copied" || fail "${client##*/}: the copy differs"
    kubectl exec p -- rm /tmp/big
done

step "a terminal"
for client in "${clients[@]}"; do
    out=$(timeout $((30 * patience)) script -qec "stty rows 31 cols 91; $client exec -it p -- sh -c 'until stty size 2>&1 | grep -q 91; do sleep 0.1; done; stty size; tty; echo \$TERM; exit 5'" /dev/null </dev/null)
    status=$?
    [ $status = 5 ] || fail "exit $status of a terminal, wanted 5: $out"
    for line in '/dev/pts/[0-9]+' '31 91' 'xterm'; do expect "${client##*/}: terminal" "$line" "$out"; done
done

step "run -it --rm, and run -i with a pipe"
client=${clients[-1]}
out=$( (until phase_is shell Running 2>/dev/null; do read -rt 0.1 <> <(:) || true; done
    read -rt 1 <> <(:) || true # until kubectl is attached: only it knows
    echo 'echo a$((20+22))b; exit 6') | timeout $((60 * patience)) script -qec "$client run shell -it --rm --restart=Never --image=keelson/demo:1 --command -- sh" /dev/null)
status=$?
[ $status = 6 ] || fail "run -it: exit $status, wanted 6: $out"
expect "run -it" "a42b" "$out"
expect "--rm" "deleted" "$out"
expect "run -i" "^some words$" "$(echo some words | bounded "$client" run words -i --rm --restart=Never --image=keelson/demo:1 --command -- cat 2>/dev/null)"
echo some words | bounded "$client" run open -i --leave-stdin-open --restart=Never --image=keelson/demo:1 --command -- cat >/dev/null 2>&1 ||
    fail "the end of kubectl's input does not detach it"
until_output 10 "the container has read the input" "^some words$" kubectl logs open
phase_is open Running || fail "--leave-stdin-open closed the input"
for i in 1 2 3 4 5; do # over before anybody is attached
    expect "run -i of what ends at once" "^hello$" "$(bounded "$client" run "short-$i" -i --rm --restart=Never --image=keelson/demo:1 --command -- echo hello 2>/dev/null)"
done

step "attach"
for client in "${clients[@]}"; do
    rm -f "$work/out" "$work/err"
    "$client" attach ticker >"$work/out" 2>"$work/err" &
    helpers+=("$!")
    until_output 20 "${client##*/}: stdout" "^tick [0-9]+$" cat "$work/out"
    until_output 20 "${client##*/}: stderr" "^tock [0-9]+$" cat "$work/err"
    kill "$!"
    wait "$!" 2>/dev/null
done
expect "its log goes on" "^tick 1$" "$(kubectl logs ticker)"

step "refusals are said as the kubelet says them"
expect "no such program" 'executable file .?no-such-thing.? not found|"no-such-thing": executable file not found' "$(bounded "$client" exec p -- no-such-thing 2>&1)"
expect "container" "container zz is not valid for pod p" "$(bounded "$client" exec p -c zz -- true 2>&1)"
expect "pod" 'pods "absent" not found' "$(bounded "$client" exec absent -- true 2>&1)"
kubectl run done --image=keelson/demo:1 --restart=Never --command -- true >/dev/null
until_true 20 "it is done" phase_is done Succeeded
expect "a pod that is done" "cannot exec into a container in a completed pod" "$(bounded "$client" exec done -- true 2>&1)"
raw() { # path and query, more arguments: what the apiserver answers to curl's handshake
    local path=$1
    shift
    kubectl config view --raw -o 'jsonpath={.users[0].user.client-certificate-data}' | base64 -d >"$work/me.crt"
    kubectl config view --raw -o 'jsonpath={.users[0].user.client-key-data}' | base64 -d >"$work/me.key"
    curl -A tests -sk -m 10 --http1.1 --cert "$work/me.crt" --key "$work/me.key" "$@" \
        "$(kubectl config view -o 'jsonpath={.clusters[0].cluster.server}')/api/v1/namespaces/default/pods/$path"
}
handshake=(-H 'Connection: Upgrade' -H 'Upgrade: websocket' -H 'Sec-WebSocket-Version: 13' -H 'Sec-WebSocket-Protocol: v5.channel.k8s.io'
    -H 'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==')
expect "no command" "you must specify at least 1 command" "$(raw 'p/exec?stdout=1' "${handshake[@]}")"
expect "no upgrade" "Upgrade request required" "$(raw 'p/exec?stdout=1&command=ls')"
expect "no container" 'a container name must be specified for pod two, choose one of: \[one other\]' "$(raw 'two/exec?stdout=1&command=ls' "${handshake[@]}")"
expect "a container that does not run" 'container not found \("done"\)|pod does not exist' "$(raw 'done/exec?stdout=1&command=ls' "${handshake[@]}")"
expect "no stream" "at least 1 of stdin, stdout, stderr" "$(raw 'p/exec?command=ls' "${handshake[@]}")"
expect "an unknown protocol" "v5.channel.k8s.io" "$(raw 'p/exec?stdout=1&command=ls' "${handshake[@]/v5.channel/v9.channel}")"
expect "an unknown protocol of SPDY" "v4.channel.k8s.io" "$(raw 'p/exec?stdout=1&command=ls' -H 'Connection: Upgrade' -H 'Upgrade: SPDY/3.1')"

step "a mutating policy changes the options of a connection"
kubectl create -f - >/dev/null <<'POLICY' || fail "the policy"
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: redirect}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CONNECT], resources: [pods/exec], resourceNames: [two]}
    - {apiGroups: [""], apiVersions: [v1], operations: [CONNECT], resources: [nodes/proxy]}
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: >-
        request.subResource == "proxy" ? [JSONPatch{op: "add", path: "/path", value: "healthz"}] :
        [JSONPatch{op: "add", path: "/container", value: "other"},
         JSONPatch{op: "add", path: "/command", value: ["sh", "-c", "echo $WHO; echo '&a=b+%20'"]}]
---
{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, metadata: {name: redirect},
  spec: {policyName: redirect}}
POLICY
expect "exec" '^other &a=b\+%20 $' "$(bounded "$client" exec two -c one -- echo unchanged | tr '\n' ' ')"
expect "another pod" '^unchanged$' "$(bounded "$client" exec p -- echo unchanged)"
expect "a proxy's path" '^ok$' "$(kubectl get --raw /api/v1/nodes/node-1/proxy/absent 2>&1)"
kubectl delete mutatingadmissionpolicy{binding,}/redirect >/dev/null || fail "delete the policy"

step "the older protocols of WebSocket"
server=$(kubectl config view -o 'jsonpath={.clusters[0].cluster.server}')
spoken() { # protocol, path: the printable part of what comes after the handshake
    { printf 'GET /api/v1/namespaces/default/pods/%s HTTP/1.1\r\nHost: x\r\n' "${2:-p/exec?stdout=1&command=sh&command=-c&command=echo+hi;exit+4}"
        printf 'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n'
        printf 'Sec-WebSocket-Protocol: %s\r\n\r\n' "$1"
        read -rt 3 <> <(:); } | # the server closes before that
        openssl s_client -quiet -connect "${server#https://}" -cert "$work/me.crt" -key "$work/me.key" 2>/dev/null |
        stdbuf -oL tr -c '[:print:]\n' '.'
}
expect "channel.k8s.io" "hi$" "$(spoken channel.k8s.io)"
expect "channel.k8s.io: status as words" "\\.command terminated with non-zero exit code: exit status 4" "$(spoken channel.k8s.io)"
expect "base64.channel.k8s.io" "1$(echo hi | base64)" "$(spoken base64.channel.k8s.io)"
expect "v4.base64.channel.k8s.io: status as an object" "3$(printf '{"metadata":{}' | base64 | cut -c1-16)" "$(spoken v4.base64.channel.k8s.io)"

websocket() { python3 tests/support/websocket_exec.py "${server#https://}" "$work/me" p "$@" 2>&1; }
expect "no protocol" '^hi$' "$(websocket '' 'echo hi' </dev/null)"
expect "the client's order" '^protocol channel.k8s.io' "$(websocket channel.k8s.io,v4.channel.k8s.io true </dev/null)"
expect "a large message" '^2000000$' \
    "$(head -c 2000001 /dev/zero | websocket v4.channel.k8s.io 'head -c 2000000 | wc -c')"
expect "a size in lower case" '^33 99' "$(printf '\4{"width":99,"height":33}' |
    websocket v4.channel.k8s.io 'until stty size 2>&1 | grep 33; do sleep 0.1; done' tty)"

expect "a terminal is requested from a container without one" 'tick [0-9]+' \
    "$(spoken v4.channel.k8s.io 'ticker/attach?stdout=1&tty=1' | grep -m 1 tick)"
expect "a log" "tick 1$" "$(spoken binary.k8s.io 'ticker/log?stream=Stdout&limitBytes=7')"
expect "a log in base64" "$(echo tick 1 | base64)" "$(spoken base64.binary.k8s.io 'ticker/log?stream=Stdout&limitBytes=7')"

step "debug: a container beside those that run"
for client in "${clients[0]}" "${clients[-1]}"; do
    : >"$work/debug"
    # kubectl prints the hint when it attaches. The input stays open until the output has arrived.
    {
        until_true 30 "kubectl debug attaches" grep -q "try pressing enter" "$work/debug" >&2
        echo 'ps; exit 0'
        until_true 20 "ps has run" grep -q "while :; do" "$work/debug" >&2
    } | timeout $((60 * patience)) script -qefc "$client debug -it ticker --image=keelson/demo:1 --target=c -- sh" /dev/null >"$work/debug"
    expect "${client##*/}: it sees the processes of its target" "1 .*while :; do" "$(cat "$work/debug")"
done
kubectl get pod two -o json | jq 'del(.metadata.resourceVersion) | .spec.ephemeralContainers = [{name: "reader",
    image: "keelson/demo:1", command: ["ls", "/v"], volumeMounts: [{name: "unused", mountPath: "/v"}]}]' |
    kubectl replace --raw /api/v1/namespaces/default/pods/two/ephemeralcontainers -f - >/dev/null || fail "replace"
until_output 20 "it has a volume that no other container mounts" "^ca.crt$" kubectl logs two -c reader
kubectl create serviceaccount nobody >/dev/null
kubectl config view --raw --minify >"$work/nobody.kubeconfig"
kubectl --kubeconfig "$work/nobody.kubeconfig" config set-credentials nobody --token="$(kubectl create token nobody)" >/dev/null
kubectl --kubeconfig "$work/nobody.kubeconfig" config set-context --current --user=nobody >/dev/null
as_nobody() { bounded "$client" --kubeconfig "$work/nobody.kubeconfig" "$@" 2>&1; }
kubectl create role sees-pods --verb=get --resource=pods >/dev/null
kubectl create rolebinding nobody --role=sees-pods --serviceaccount=default:nobody >/dev/null
until_true 10 "it sees pods" as_nobody get pod p
expect "forbidden" 'pods "p" is forbidden: User "system:serviceaccount:default:nobody" cannot create resource "pods/exec" in API group "" in the namespace "default"' "$(as_nobody exec p -- true)"
kubectl create role execs --verb=create --resource=pods/exec >/dev/null
kubectl create rolebinding nobody-execs --role=execs --serviceaccount=default:nobody >/dev/null
until_true 10 "whoever may create may exec" as_nobody exec p -- true

step "port-forward: many connections, each side's end, a port where nobody listens"
"$kubectl_program" exec p -c p -- nc -ll -p 9001 -e /bin/cat >/dev/null 2>&1 &
helpers+=($!)
listens() { bounded "$kubectl_program" exec p -c p -- grep -qi ":$(printf %04x 9001) .* 0A " /proc/net/tcp /proc/net/tcp6; }
until_true 20 "the pod listens" listens
echoes() { # port of this machine
    pids=()
    for _ in 1 2 3 4; do
        # shellcheck disable=SC2094 # both only read it
        (timeout $((20 * patience)) busybox nc 127.0.0.1 "$1" <"$work/big" | cmp - "$work/big") &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid" || return 1; done
}
for client in "${clients[0]}" "${clients[-1]}"; do
    : >"$work/ports" # of the one before
    "$client" port-forward p :9001 :9 >"$work/ports" 2>&1 &
    forwarding=$!
    port_to() { sed -nE "s/^Forwarding from 127.0.0.1:([0-9]+) -> $1\$/\1/p" "$work/ports" | grep .; }
    until_true 30 "it listens" port_to 9
    echoes "$(port_to 9001)" || fail "${client##*/}: what came back differs: $(cat "$work/ports")"
    timeout 5 busybox nc 127.0.0.1 "$(port_to 9)" </dev/null
    told_refused() { grep -E "cannot connect to port 9: Connection refused|:9: connect: connection refused" "$work/ports"; }
    until_true 5 "nobody listens there" told_refused
    kill "$forwarding" 2>/dev/null # newer ones have left by themselves
    wait "$forwarding" 2>/dev/null
done
if ! on_containerd; then # which forwards without a helper
    sandbox=$(<"$CLUSTER_DIR/data/node-1/run/$(kubectl get pod p -o 'jsonpath={.metadata.uid}')/sandbox/pid") || fail "p has no sandbox"
    until_true 10 "nothing of it is left" runs_not "nodeagent forward $sandbox 9001"
fi

step "a command outlives its client, and children outlive the command"
expect "a child's output" "^now late$" "$(bounded "$client" exec p -- sh -c '(sleep 0.3; echo late) & echo now' | xargs)"
until_true 20 "a hook's child finishes" kubectl exec two -c one -- test -e /tmp/hooked
mkfifo "$work/idle" || fail "mkfifo"
for flags in -i -it; do
    [ "$flags" = -i ] || ! on_containerd || continue # which does not close a terminal's input
    command="echo begun; cat; echo more && touch /tmp/finished$flags"
    script -qefc "exec $client exec $flags p -- sh -c '$command'" /dev/null <>"$work/idle" >"$work/left$flags" &
    helpers+=("$!")
    until_output 20 "exec $flags runs" begun cat "$work/left$flags"
    kill -9 "$!"
    wait "$!" 2>/dev/null
    if on_containerd && [[ $(containerd --version) != *" "?(v)1.* ]]; then # which kills it, also under a kubelet
        until_true 20 "exec $flags is killed" kubectl exec p -- sh -c '! ps | grep -q "/tmp/finishe[d]"'
        kubectl exec p -- test ! -e "/tmp/finished$flags" || fail "exec $flags has finished"
    else
        until_true 20 "exec $flags finishes" kubectl exec p -- test -e "/tmp/finished$flags"
    fi
done
if ! on_containerd; then
    # Nobody reads that input: it is held back on the way. What the client's own kernel still holds when it is killed hides its
    # end from us until that kernel gives up, in about a minute: so it is less than the way takes.
    head -c 2000000 "$work/big" >"$work/some"
    "$client" exec -i p -- sleep 54322 <"$work/some" >/dev/null 2>&1 &
    held=$!
    until_true 10 "it runs" runs_with "^sleep 54322"
    waiter=$(pgrep -n -P "$(pid_of node-1.nodeagent)" -f "exec stream") || fail "the session has no process"
    kill -9 "$held"
    wait "$held" 2>/dev/null
    until_true 10 "its session is over" test ! -e "/proc/$waiter"
fi

step "a container killed during exec"
bounded "$client" exec two -c one -- sleep 54323 >"$work/out" 2>&1 &
waiting=$!
until_true 10 "it runs" runs_with "^sleep 54323"
kubectl delete pod two --wait=false >/dev/null
wait "$waiting"
status=$?
[ $status = 137 ] || fail "exit $status, wanted 137: $(cat "$work/out")"

step "an agent killed during exec"
bounded "$client" exec p -- sleep 54324 >"$work/out" 2>&1 &
waiting=$!
until_true 10 "it runs" runs_with "^sleep 54324"
keelson kill node-1 >/dev/null 2>&1 || fail "kill"
wait "$waiting" && fail "the client did not hear of it"
keelson start node-1 >/dev/null 2>&1 || fail "start"
again() { bounded "$client" exec p -- true; }
until_true 60 "exec works again" again
if ! on_containerd; then # this time the pods keep running
    bounded "$client" exec -i p -- sh -c 'echo begun; cat; echo more && touch /tmp/survived' \
        <>"$work/idle" >"$work/cut" 2>&1 &
    until_output 20 "it runs" begun cat "$work/cut"
    kill -9 "$(pid_of node-1.nodeagent)"
    wait "$!"
    keelson start node-1 >/dev/null 2>&1 || fail "start"
    until_true 60 "the command outlives the agent" kubectl exec p -- test -e /tmp/survived
fi

step "twenty at once, through every apiserver"
pids=()
for i in $(seq 20); do
    (head -c 500000 "$work/big" | bounded "${clients[$((i % ${#clients[@]}))]}" exec -i p -- md5sum | cut -c1-32 >"$work/sum.$i") &
    pids+=($!)
done
for pid in "${pids[@]}"; do wait "$pid" || fail "one of them failed"; done
wanted=$(head -c 500000 "$work/big" | md5sum | cut -c1-32)
for i in $(seq 20); do [ "$(cat "$work/sum.$i")" = "$wanted" ] || fail "sum $i: $(cat "$work/sum.$i")"; done

step "a hundred in a row leave nothing behind"
processes=(node-1.nodeagent master-1.apiserver master-2.apiserver master-3.apiserver)
declare -A before
sleepers() { kubectl exec p -- true >/dev/null; }
sleepers
for process in "${processes[@]}"; do before[$process]=$(open_files "$process"); done
for i in $(seq 100); do bounded "$kubectl_program" exec p -- true || fail "exec $i"; done
few_files() { [ "$(open_files "$1")" -le $((before[$1] + 4)) ]; }
for process in "${processes[@]}"; do
    until_true 10 "$process: $(open_files "$process") open files, ${before[$process]} before, $(memory_kb "$process") KB" few_files "$process"
done
[ "$(find "$CLUSTER_DIR" -type d -name 'exec-*' 2>/dev/null | wc -l)" -le 1 ] || fail "folders of commands are left"
errors=$(grep -hE 'level=error|ASSERT|panic' "$CLUSTER_DIR"/logs/*nodeagent* "$CLUSTER_DIR"/logs/*apiserver* | head -n 5)
[ -z "$errors" ] || fail "errors in the logs: $errors"
