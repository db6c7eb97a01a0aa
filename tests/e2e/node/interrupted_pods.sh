#!/usr/bin/env bash
# A pod with `restartPolicy: Never` repeats no work after it has lost its sandbox, and completes none in a shutdown.
# STEPS names the parts to run. E2E_AGENT=kubelet confirms the first one.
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

    step "a deletion between two containers loses no sandbox"
    init=$(container init '' true)
    apply "{apiVersion: v1, kind: Pod, metadata: {name: held, finalizers: [example.com/hold]},
        spec: {restartPolicy: Never, initContainers: [$init], containers: [$main]}}"
    until_output 60 "the second waits" ConfigError get pod/held '.status.containerStatuses[0].state'
    must delete pod held --wait=false
    until_output 30 "the pod fails" '^Failed$' get pod/held .status.phase
    expect "its readiness" '^ContainersNotReady$' "$(get pod/held '.status.conditions[?(@.type=="Ready")].reason')"
    must patch pod held --type merge -p '{"metadata": {"finalizers": null}}'
}

# Runs the script of keelson-pods.service for this node, on a host that shuts down and has no agent.
stop_pods() {
    install -D /dev/stdin "$work/path/systemctl" <<'END'
#!/bin/sh
[ "$1" != is-system-running ] || echo stopping
END
    # shellcheck disable=SC2016 # a script
    PATH=$work/path:$PATH unshare --mount sh -ec 'mount -t tmpfs lib /var/lib; mkdir -p /var/lib/keelson/data
        ln -s "$CLUSTER_DIR/data/node-1" /var/lib/keelson/data/node; exec tools/stop_pods' || fail "stop_pods"
}

soft_reboot() {
    local script='trap "exit 0" TERM; echo ready; sleep 1000 & wait' shell
    step "a shutdown without an agent, and a reboot that keeps the boot ID"
    pod halted "$(container main '' "$script")" 'restartPolicy: Never'
    pod again "$(container main '' "$script")" 'restartPolicy: OnFailure'
    until_output 60 "one runs" '^ready$' kubectl logs halted
    until_output 60 "the other runs" '^ready$' kubectl logs again
    shell=$(processes halted sh && processes again sh)

    agent_signal TERM
    agent_await_exit
    stop_pods
    # shellcheck disable=SC2086 # a list
    ! on_containerd || kill $shell || fail "stop the containers, as systemd does"
    keelson start node-1 >/dev/null || fail "start node-1"
    until_output 60 "the pod ends" '^(Succeeded|Failed)$' get pod/halted .status.phase
    expect "its exit code 0 completes nothing" '^Failed$' "$(get pod/halted .status.phase)"

    step "the next attempt can succeed"
    until_output 60 "it starts" '^1 true$' get pod/again '..restartCount} {..containerStatuses[0].ready'
    until_output 60 "it runs" '^ready$' kubectl logs again
    kill "$(processes again sh)" || fail "end it"
    until_output 60 "its phase" '^Succeeded$' get pod/again .status.phase
}

parts=lost_sandbox
on_kubelet || parts+=" soft_reboot"
for part in ${STEPS:-$parts}; do "$part"; done
