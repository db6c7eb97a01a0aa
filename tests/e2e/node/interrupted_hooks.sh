#!/usr/bin/env bash
# A postStart hook runs to its end although the agent ends before or during it, and it does not delay the agent's exit.
. tests/e2e/lib/devices.bash
. tests/e2e/lib/storage.bash
! on_containerd || { echo "skipped: it delays crun" && exit 77; }

install -D /dev/stdin "$work/path/crun" <<END
#!/bin/sh
case " \$* " in *" start "*.slow*) touch $work/in-start && while [ -e $work/hold ]; do sleep 0.1; done ;; esac
exec $(command -v crun) "\$@"
END
PATH=$work/path:$PATH
up
mkdir -m 777 "$work/marks"

hooked() { # pod, container. The hook ends once the file POD.go exists
    local hook="echo begun >>/m/$1; until [ -e /m/$1.go ]; do sleep 0.1; done; echo ended >>/m/$1"
    local fields="volumeMounts: [{name: m, mountPath: /m}],
        lifecycle: {postStart: {exec: {command: [sh, -c, '$hook']}}}"
    pod "$1" "$(container "$2" "$fields" 'sleep 1000')" "volumes: [{name: m, hostPath: {path: $work/marks}}]"
}
marks() { xargs <"$work/marks/$1"; }
finish() { # pod, its marks so far
    until_output 60 "the hook has begun" "^$2\$" marks "$1"
    touch "$work/marks/$1.go"
    runs "$1"
    expect "the hook" "^$2 ended\$" "$(marks "$1")"
}
hold_start() { # pod
    rm -f "$work/in-start" && touch "$work/hold"
    hooked "$1" slow
    until_true 60 "its start has begun" test -e "$work/in-start"
}
next_agent() { agent_await_exit && keelson start node-1 >/dev/null || fail "start node-1"; }

step "SIGTERM during the hook"
hooked during main
until_output 60 "the hook has begun" '^begun$' marks during
agent_signal TERM
next_agent
finish during "begun begun"

for signal in TERM KILL; do
    step "SIG$signal during the container's start"
    hold_start "${signal,,}"
    agent_signal "$signal"
    rm "$work/hold"
    next_agent
    finish "${signal,,}" begun
done

step "SIGTERM after a failed hook"
hook='lifecycle: {postStart: {exec: {command: [sh, -c, "echo failed >>/m/failed; false"]}}}'
apply "{apiVersion: v1, kind: Pod, metadata: {name: failed}, spec: {terminationGracePeriodSeconds: 600,
  volumes: [{name: m, hostPath: {path: $work/marks}}],
  containers: [$(container main "volumeMounts: [{name: m, mountPath: /m}], $hook" 'sleep 1000')]}}"
until_output 60 "its failure" FailedPostStartHook events failed
agent_signal TERM
next_agent
until_output 60 "the next agent sees it too" '^failed failed$' marks failed
expect "its readiness" '^false$' "$(get pod/failed '.status.containerStatuses[0].ready')"

step "a preStop hook runs although the sandbox has died"
pod lost "$(container main "volumeMounts: [{name: m, mountPath: /m}],
    lifecycle: {preStop: {exec: {command: [sh, -c, 'echo stopping >/m/lost']}}}" 'sleep 1000')" \
    "volumes: [{name: m, hostPath: {path: $work/marks}}]"
runs lost
kill -9 "$(<"$CLUSTER_DIR/data/node-1/run/$(get pod/lost .metadata.uid)/sandbox/pid")" || fail "end the sandbox"
until_output 60 "the hook" '^stopping$' marks lost

expect "a finished hook does not run again" '^begun begun ended$' "$(marks during)"

step "a shutdown that the API does not see, and a reboot that keeps the boot ID"
pod halted "$(container main '' 'trap "exit 0" TERM; echo ready; sleep 1000 & wait')" 'restartPolicy: Never'
until_output 60 "it runs" '^ready$' kubectl logs halted
kubectl delete pod during term kill failed lost --force >/dev/null 2>&1 || fail "delete" # they would delay it
keelson stop master-1 >/dev/null || fail "stop master-1"
agent_signal PWR
agent_await_exit
keelson start master-1 >/dev/null && keelson start node-1 >/dev/null || fail "start"
until_output 60 "the pod ends" '^(Succeeded|Failed)$' get pod/halted .status.phase
expect "its exit code 0 completes nothing" '^Failed$' "$(get pod/halted .status.phase)"
