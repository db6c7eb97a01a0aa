# The sections of tests/bench/kubernetes with simulated nodes: a kubelet and kube-proxy for the peer, and LIKE=keelson for keelson.
# shellcheck shell=bash
. tests/bench/nodes.bash
like=([0]="${LIKE:-keelson}" [1]=kubernetes)
slices=/apis/discovery.k8s.io/v1/namespaces/bench/endpointslices
rest() { read -rt "$1" <> <(:) || true; } # the time is what is measured
cpu_ns() { for p in ${processes[$1]}; do cat "/proc/$p"/task/*/schedstat; done | awk '{sum += $1} END {printf "%.0f", sum}'; }
requests() { # side, arguments of bench_scale
    build/release/bench_scale --server "https://${endpoint[$1]}" --ca "$pki/ca.crt" --cert "$pki/admin.crt" --key "$pki/admin.key" "${@:2}" >"$work/out" 2>&1 ||
        fail "$(cat "$work/out")"
}

# Ten ready pods. The first one's address depends on the number of the request.
slice_endpoints() {
    jq -cn '[range(10) | {addresses: [if . == 0 then "10.2.{n/100}.{n%200}" else "10.1.\(.).{n%200}" end], nodeName: "simulated-\(.)",
        conditions: {ready: true, serving: true, terminating: false},
        targetRef: {kind: "Pod", namespace: "bench", name: "s{n%200}-5d8f7c9b6d-x\(.)k2p", uid: "7b1e4c52-9d3a-4f68-b0c7-2e5a8d1f6c3\(.)"}}]'
}
change_slices() { # side, number of the first change, milliseconds between changes, seconds: prints the CPU time for each in ms
    local count=$(($4 * 1000 / $3)) began=$EPOCHREALTIME before last
    before=$(cpu_ns "$1")
    requests "$1" --each "$count" --first "$2" --every "$3" --method PATCH --path "$slices/s{n%200}" --body "{\"endpoints\": $(slice_endpoints)}"
    last=$(ask "$1" "$slices/s$((($2 + count - 1) % 200))" | jq -r .metadata.resourceVersion)
    await_simulators all_nodes_have "$last"
    awk "BEGIN {printf \"%.3f\", ($(cpu_ns "$1") - $before - $idle_ns * ($EPOCHREALTIME - $began)) / $count / 1e6}"
}
endpoints() {
    local side before every i results=() nodes=${NODES:-500} periods=(100 20)
    for side in "${sides[@]}"; do
        requests "$side" --each 200 --method POST --path "$slices" --body "{\"metadata\": {\"name\": \"s{n}\", \"labels\": {\"kubernetes.io/service-name\": \"s{n}\"}},
            \"addressType\": \"IPv4\", \"ports\": [{\"name\": \"http\", \"port\": 8080}], \"endpoints\": $(slice_endpoints)}"
        simulate "$pki" "https://${endpoint[side]}" "${like[side]}" "$nodes"
        rest 10
        before=$(cpu_ns "$side") && rest 20
        idle_ns=$((($(cpu_ns "$side") - before) / 20))
        cell[side]=$(awk "BEGIN {printf \"%.1f %% of a core\", $idle_ns / 1e7}") cost[side]=$idle_ns
        for i in "${!periods[@]}"; do
            results[2 * i + side]=$(change_slices "$side" $((200 + 2000 * i)) "${periods[i]}" 20) || exit
        done
        end_simulators
    done
    recorded "$nodes idle nodes"
    for i in "${!periods[@]}"; do
        for side in "${sides[@]}"; do cost[side]=${results[2 * i + side]} cell[side]="${results[2 * i + side]} ms of CPU"; done
        recorded "an endpoint changes every ${periods[i]} ms, and reaches $nodes nodes"
    done
}

written_bytes() { for p; do cat "/proc/$p/io"; done | awk '$1 == "write_bytes:" {sum += $2} END {printf "%.0f", sum}'; } # processes
disk() {
    local side part before=() all=([0]="${processes[0]} $(pid controllers) $(pid scheduler)" [1]="${processes[1]}") seconds=${SECONDS_IDLE:-300}
    if compares; then
        sed "s|:6443|:6553|" "$work/c/admin.kubeconfig" >"$work/c/peer.kubeconfig"
        for part in controller-manager scheduler; do
            inside "kube-$part" --kubeconfig "$work/c/peer.kubeconfig" --secure-port 0 >/dev/null 2>&1 &
            started=("$!" "${started[@]}") all[1]+=" $!"
        done
    fi
    for side in "${sides[@]}"; do simulate "$pki" "https://${endpoint[side]}" "${like[side]}" 10; done
    rest 30
    # shellcheck disable=SC2086 # one word for each process
    {
        for side in "${sides[@]}"; do before[side]=$(written_bytes ${all[side]}); done
        rest "$seconds"
        for side in "${sides[@]}"; do
            kill -0 ${all[side]} || fail "a process has ended"
            cost[side]=$((($(written_bytes ${all[side]}) - before[side]) / seconds)) && cell[side]="${cost[side]} bytes a second"
        done
    }
    recorded "an idle master with 10 nodes writes to disk"
    end_simulators
}
