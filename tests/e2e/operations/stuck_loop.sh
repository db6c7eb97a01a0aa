#!/usr/bin/env bash
# The health port of every process responds while its event loop is stuck: ptrace stops the main threads, and no others. Needs root.
. tests/e2e/lib/lib.sh
needs containers
out=$(keelson up --masters 1 --nodes 1 --ingress 2>&1) || fail "keelson up: $out"
node=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1).101
declare -A address=(["master-1.raftstore"]=127.0.0.1:2381 ["master-1.apiserver"]=127.0.0.1:10251 ["master-1.controllers"]=127.0.0.1:10257
    ["master-1.scheduler"]=127.0.0.1:10259 ["node-1.nodeagent"]=127.0.0.1:10248 ["node-1.netproxy"]=$node:10256 ["node-1.ingress"]=$node:10254)
declare -A pid
for process in "${!address[@]}"; do read -r "pid[$process]" _ <"$CLUSTER_DIR/pids/$process" || fail "$process does not run"; done
get() { nsenter -t "${pid[$1]}" -n curl -sS -m 60 -w '\nstatus %{http_code}' "http://${address[$1]}$2" 2>&1; } # process, path
own_metric() { echo "^${1#*.}_loop_long_turns_total [0-9]"; }                                                  # process

step "running"
for process in "${!pid[@]}"; do
    until_output 30 "$process is ready" '^status 200$' get "$process" /readyz
    until_output 30 "$process has metrics" '^keelson_loop_stall_seconds 0\.000$' get "$process" /metrics
    thread=$(grep -lx health "/proc/${pid[$process]}"/task/*/comm | head -n 1)
    expect "the signals that the thread of $process blocks" '^SigBlk:.*feff$' "$(cat "${thread%/comm}/status")"
done
refuse "metrics that require authorization" 'apiserver_request|kubelet_' "$(get master-1.apiserver /metrics)$(get node-1.nodeagent /metrics)"

step "stuck"
python3 tests/support/stop_threads.py "$work/stopped" "${pid[@]}" &
tracer=$!
helpers+=("$tracer")
until_true 20 "the main threads are stopped" test -e "$work/stopped"
probes=()
for process in "${!pid[@]}"; do
    get "$process" /livez >"$work/$process.livez" &
    probes+=("$!")
done
wait "${probes[@]}"
for process in "${!pid[@]}"; do
    expect "/livez of $process" 'stuck: .* for [1-9][0-9]*\.[0-9] s  status 503' "$(tr '\n' ' ' <"$work/$process.livez")"
    expect "/readyz of $process" '^status 503$' "$(get "$process" /readyz)"
    out=$(get "$process" /metrics)
    for line in '^status 200$' '^keelson_loop_stall_seconds [1-9]' '^process_resident_memory_bytes [1-9]' "$(own_metric "$process")"; do
        expect "/metrics of $process" "$line" "$out"
    done
    refuse "metrics that $process repeats" . "$(grep '^# TYPE' <<<"$out" | sort | uniq -d)"
done
get master-1.raftstore /health | sed -n 1p | jq -e '.health == "false"' >/dev/null || fail "/health: $(get master-1.raftstore /health)"

step "running again"
kill "$tracer"
helpers=()
for process in "${!pid[@]}"; do
    until_output 30 "$process is live" '^status 200$' get "$process" /livez
done
expect "the store's other routes" '^member .* role ' "$(get master-1.raftstore /debug/state)"
