#!/usr/bin/env bash
# When probes run, and which of their failures count. E2E_AGENT=kubelet confirms the expected values.
. tests/e2e/lib/devices.bash

probe() { echo "$1Probe: {exec: {command: [sh, -c, '$2']}, timeoutSeconds: 20, $3}"; } # kind, script, fields
slow_start='sleep 12; touch /tmp/up; sleep 600'
counted='test -e /tmp/up && echo >>/tmp/passed'
unhealthy=(events --field-selector 'involvedObject.name=flapping,reason=Unhealthy')
attempt_of() { get "pod/$1" '.status.containerStatuses[0].restartCount'; }
is_decided() { inside "$1/main" 'test -s /tmp/passed' || [ "$(attempt_of "$1")" != 0 ]; }
kubelet_is_older_than_a_period() { [ $((SECONDS - began)) -gt 60 ]; }

up
began=$SECONDS
# A kubelet that has just started delays each probe by a random part of its period.
! on_kubelet || until_true 70 "a settled kubelet" kubelet_is_older_than_a_period
for kind in liveness startup; do
    pod "$kind" "$(container main "$(probe "$kind" "$counted" 'periodSeconds: 10, failureThreshold: 2')" "$slow_start")"
done
pod dead "$(container main "$(probe liveness false 'periodSeconds: 5, failureThreshold: 2')" 'sleep 600')"
pod delayed "$(container main "$(probe liveness 'touch /tmp/probed' 'initialDelaySeconds: 900')" 'sleep 900')"
is_well='! rm /tmp/sick 2>/dev/null && test ! -e /tmp/down'
pod flapping "$(container main "$(probe readiness "$is_well" 'periodSeconds: 1')" 'sleep 600')"
pod lacking "$(container main 'livenessProbe: {exec: {command: [/missing]}, periodSeconds: 5, timeoutSeconds: 60,
    failureThreshold: 1}' 'sleep 600')"
hook='lifecycle: {postStart: {httpGet: {scheme: HTTPS, port: 8080}}}'
serving='lifecycle: {postStart: {exec: {command: [sh, -c, "until curl -s 127.0.0.1:8080; do sleep 0.2; done"]}}}'
pod plain "$(container server "$serving" 'exec httpd -f -p 8080'), $(container main "$hook" 'sleep 600')"
passes_once=$(probe startup 'mkdir /tmp/asked' 'failureThreshold: 100')
pod sidecar "$(container main '' 'sleep 600')" \
    "initContainers: [$(container side "restartPolicy: Always, $passes_once" 'sleep 600')]"

step "a container that misses its first readiness probe is Ready long before the next period"
pod quick "$(container main "$(probe readiness '! mkdir /tmp/asked' 'periodSeconds: 60')" 'sleep 600')"
until_output 90 "quick is Ready" true get pod/quick '.status.containerStatuses[0].ready'
started=$(date -d "$(get pod/quick '.status.containerStatuses[0].state.running.startedAt')" +%s)
ready=$(date -d "$(get pod/quick '.status.conditions[?(@.type=="Ready")].lastTransitionTime')" +%s)
echo "  $((ready - started)) s after its start"
[ $((ready - started)) -lt 40 ] || fail "quick waited for its period"

step "a program has failureThreshold × periodSeconds to start, and a dead one is restarted"
for kind in liveness startup; do
    until_true 60 "the $kind probe has decided" is_decided "$kind"
    refuse_output "the Events of $kind" Killing events "$kind"
done
until_output 60 "dead is restarted" '^[1-9]' attempt_of dead

step "a probe that cannot run only warns"
until_output 60 "its Event" '^Unhealthy Liveness probe errored' events lacking
refuse_output "the Events of lacking" Killing events lacking

step "a hook with the scheme HTTPS reaches a server without TLS"
runs plain
# A kubelet records this Event too, but a filter of its own drops it.
on_kubelet || until_output 30 "its Event" '^LifecycleHTTPFallback ' events plain

step "an Event that is gone returns when its cause repeats"
runs flapping
for count in 1 2; do
    inside flapping/main 'touch /tmp/sick' || fail "exec"
    until_output 30 "failure $count" "^$count\$" kubectl get "${unhealthy[@]}" -o 'jsonpath={.items[*].count}'
    kubectl delete "${unhealthy[@]}" >/dev/null || fail "delete the Event"
done
expect "its other Events" '^Started ' "$(events flapping)"

! on_kubelet || exit 0
step "readiness is reported while the pod waits for a pull"
read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
exec_beside "$agent" python3 -c 'import signal, socket
server = socket.create_server(("127.0.0.1", 5999))
print("listening", flush=True)
client = server.accept()
print("called", flush=True)
signal.pause()' >"$work/registry" &
helpers+=("$!")
until_true 20 "a registry that never responds" grep listening "$work/registry"
kubectl debug flapping --image 127.0.0.1:5999/slow:1 --profile baseline >/dev/null 2>&1 || fail "debug"
until_true 30 "the pull begins" grep called "$work/registry"
inside flapping/main 'touch /tmp/down' || fail "exec"
until_output 20 "flapping is unready" false get pod/flapping '.status.containerStatuses[0].ready'

step "a pod that was removed while the agent was down gets SIGTERM"
runs sidecar
kill -STOP "$agent"
kubectl delete pod quick --force >/dev/null 2>&1 || fail "delete"
kill_agent
# The Event goes with the signal. On a busy machine, a handler might not run within its two seconds.
until_output 60 "the signal" '^Killing Stopping container main' events quick

step "a restart of the agent keeps initialDelaySeconds, and the results of a sidecar's probes"
until_true 30 "the new agent serves" inside liveness/main 'rm -f /tmp/passed'
until_true 30 "the new agent probes" inside liveness/main 'test -s /tmp/passed'
inside delayed/main 'test ! -e /tmp/probed' || fail "delayed was probed"
expect "the pod with the sidecar" '^Running true$' \
    "$(get pod/sidecar '.status.phase} {.status.initContainerStatuses[0].ready')"
