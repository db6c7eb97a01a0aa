#!/usr/bin/env bash
# A pod with `restartPolicy: Never` repeats no work after it has lost its sandbox.
# E2E_AGENT=kubelet confirms that.
. tests/e2e/lib/devices.bash
. tests/e2e/lib/storage.bash
up

processes() { # pod, name of the program
    local pid uid
    uid=$(get "pod/$1" .metadata.uid) && [ -n "$uid" ] || fail "$1 is missing"
    for pid in $(pgrep -x "$2"); do
        ! grep -qsF "pod$uid" "/proc/$pid/cgroup" || echo "$pid"
    done
}

lost_sandbox() {
    local init main
    step "the sandbox ends between two containers"
    init=$(container init 'volumeMounts: [{name: m, mountPath: /m}]' 'echo ran >>/m/init')
    main=$(container main 'envFrom: [{configMapRef: {name: absent}}]')
    pod once "$main" "restartPolicy: Never, initContainers: [$init], volumes: [{name: m, hostPath: {path: $work/m}}]"
    until_output 60 "the second waits" ConfigError get pod/once '.status.containerStatuses[0].state'
    kill -KILL "$(processes once pause)" || fail "end the sandbox"

    if on_kubelet; then # it leaves the pod pending forever
        pause 30
        expect "its phase" '^Pending$' "$(get pod/once .status.phase)"
    else
        until_output 30 "the pod fails" '^Failed$' get pod/once .status.phase
    fi
    expect "the runs of its init container" '^ran$' "$(xargs <"$work/m/init")"
    remove once
}

lost_sandbox
