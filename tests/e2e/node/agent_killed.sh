#!/usr/bin/env bash
# Containers have a life of their own: whenever the node's agent is killed, each of them is started once, runs on, and ends as it should.
# The moments are those at which files of a pod's folder come and go, one for each thing that an agent does for a pod. Needs root.
#   PODS=250 tests/e2e/node/agent_killed.sh        so many at once in the last part
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
pods=${PODS:-20}
run=$CLUSTER_DIR/data/node-1/run seen=$work/seen
mkdir -p "$seen"
step "up"
export KEELSON_MAX_PODS=300 # of each agent that is started
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"

pod() { # name: two containers, one after the other, that note each of their starts
    cat <<POD
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "$1", "labels": {"app": "${1%%-*}"}}, "spec": {"terminationGracePeriodSeconds": 1,
 "volumes": [{"name": "seen", "hostPath": {"path": "$seen"}}],
 "initContainers": [{"name": "first", "image": "keelson/demo:1", "command": ["sh", "-c", "echo first >>/seen/$1"], "volumeMounts": [{"name": "seen", "mountPath": "/seen"}]}],
 "containers": [{"name": "main", "image": "keelson/demo:1", "command": ["sh", "-c", "echo main >>/seen/$1; exec sleep 1000"], "volumeMounts": [{"name": "seen", "mountPath": "/seen"}]}]}}
POD
}
count() { # file of a pod's folder, "" for that itself: how many pods have it
    # shellcheck disable=SC2206 # it is a pattern
    local all=("$run"/*/$1)
    n=0
    [ ! -e "${all[0]}" ] || n=${#all[@]}
}
at_least() { count "$1" && [ "$n" -ge "$2" ]; }
at_most() { count "$1" && [ "$n" -le "$2" ]; }
at_once() { # command…: until_true would look too seldom. The time limit begins anew whenever the count changes.
    local end=0 last=none
    until "$@"; do
        [ "${n:-}" = "$last" ] || last=${n:-} end=$((SECONDS + 100 * patience))
        [ "$SECONDS" -lt "$end" ] || fail "$*: there are $n"
    done
}
started_once() { # label
    local name
    for name in $(kubectl get pods -l "app=$1" -o 'jsonpath={.items[*].metadata.name}'); do
        at_once grep -qsx main "$seen/$name" # a container is Running before its shell has written
        [ "$(xargs <"$seen/$name")" = "first main" ] || fail "$name: its containers started: $(xargs <"$seen/$name")"
    done
    refuse_output "restarts" "[1-9]" kubectl get pods -l "app=$1" -o 'jsonpath={.items[*].status.containerStatuses[*].restartCount} {.items[*].status.initContainerStatuses[*].restartCount}'
}

step "killed while a pod begins"
i=0
for file in pod.json sandbox/shim.pid sandbox/pid etc/hosts containers/first/0/shim.pid containers/first/0/started containers/first/0/exit \
    containers/main/0/shim.pid containers/main/0/started; do
    count "$file"
    before=$n i=$((i + 1))
    pod "one-$i" | kubectl create -f - >/dev/null &
    at_once at_least "$file" $((before + 1))
    kill_agent
    wait "$!"
    until_true 30 "killed at $file: it runs" running app=one "$i"
done

step "a container that the killed agent has begun ends before the next one has its pods"
read -r apiserver _ <"$CLUSTER_DIR/pids/master-1.apiserver"
is_beginning() { # sets $shim
    local attempt
    for attempt in "$run"/*/containers/first/0; do
        [ -e "$attempt/started" ] || ! [ -s "$attempt/shim.pid" ] || { shim=$(<"$attempt/shim.pid") && return; }
    done
    return 1
}
i=$((i + 1))
pod "one-$i" | kubectl create -f - >/dev/null &
has_begun() { is_beginning || at_least containers/first/0/started "$i"; } # the loop may miss the moment
shim=""
at_once has_begun
# shellcheck disable=SC2086 # it may be empty
kill -STOP -- $shim "-$apiserver"
kill_agent
until_true 10 "the next agent has looked at the containers" curl -sk -m 1 "https://$(grep -oE -m 1 '172\.30\.[0-9]+' "$KUBECONFIG").101:10250"
[ -z "$shim" ] || { kill -CONT "$shim" && until_true 10 "the container has ended" test ! -e "/proc/$shim"; }
signal_all CONT "$apiserver"
wait "$!"
until_true 30 "the pod runs" running app=one "$i"
started_once one

step "killed while a pod ends"
# These files exist for milliseconds. If the loop misses one, the agent is killed when the pod's directory is gone.
reached() { at_most "" "$i" || { [ -n "$1" ] && at_least "$1" $((before + 1)); }; } # file
for file in containers/main/0/exit sandbox/exit ""; do
    count "$file"
    before=$n i=$((i - 1))
    kubectl delete pod "one-$((i + 1))" --wait=false >/dev/null || fail "delete"
    at_once reached "$file"
    kill_agent
    until_true 30 "killed at ${file:-the end of its folder}: it is gone" running app=one "$i"
    at_once at_most "" "$i"
    [ "$n" = "$i" ] || fail "folders of $n pods are left"
done

others=() # a node's network has addresses for 253 pods
while [ "$i" -gt 1 ]; do others+=("one-$i") i=$((i - 1)); done
kubectl delete pod "${others[@]}" >/dev/null || fail "delete"

step "killed while $pods begin at once"
count containers/main/0/started
was=$n
for each in $(seq "$pods"); do pod "many-$each"; done | kubectl create -f - >/dev/null &
for part in 1 2 3; do
    at_once at_least containers/main/0/started $((was + pods * part / 4))
    kill_agent
done
wait "$!"
until_true 200 "all run" running app=many "$pods"
started_once many

step "without the API a container that ends starts again"
uid=$(kubectl get pod one-1 -o 'jsonpath={.metadata.uid}')
keelson kill master-1 >/dev/null || fail "kill master-1"
kill -9 "$(<"$run/$uid/containers/main/0/pid")" || fail "no process"
again() { [ "$(xargs <"$seen/one-1")" = "first main main" ]; }
until_true 20 "it runs" again

step "killed while there is no API"
processes() { # those that live
    local file
    for file in "$run"/*/containers/main/*/pid; do kill -0 "$(<"$file")" 2>/dev/null && echo "$(<"$file")"; done | sort
}
before=$(processes)
kill_agent
keelson start master-1 >/dev/null || fail "start master-1"
until_true 60 "the API is back" running app=many "$pods"
started_once many
[ "$(processes)" = "$before" ] || fail "other processes run: $(processes | xargs), before $(echo "$before" | xargs)"
[ "$(wc -l <<<"$before")" = $((pods + i)) ] || fail "containers have ended"
echo "agent_killed: all of it holds"
