#!/usr/bin/env bash
# An API server with --processes 3. All processes serve one port, a write is visible in each at once, each has its own audit
# log, and they end together.
. tests/e2e/lib/lib.sh
echo '{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata, resources: [{resources: [configmaps]}]}]}' >"$work/policy.yaml"
out=$(keelson up --masters 1 --nodes 0 --apiserver-arguments \
    "--processes 3 --audit-policy-file $work/policy.yaml --audit-log-path $work/audit.log" 2>&1) || fail "keelson up: $out"
pki=$CLUSTER_DIR/pki server=https://$(jq -r '.members[0].address' "$CLUSTER_DIR/cluster.json"):6443
maps=/api/v1/namespaces/default/configmaps
ask() { curl -fsS --cacert "$pki/ca.crt" --cert "$pki/admin.crt" --key "$pki/admin.key" "$server$1" "${@:2}"; } # path, arguments of curl
find_processes() {
    read -r first _ <"$CLUSTER_DIR/pids/master-1.apiserver"
    read -ra others <"/proc/$first/task/$first/children"
    [ "${#others[@]}" = 2 ] && [ "$(nsenter -t "$first" -n ss -Hltn 'sport = 6443' | wc -l)" = 3 ]
}
have_ended() { ! grep -qsE '^State:.[RSD]' "/proc/$first/status" "/proc/${others[0]}/status" "/proc/${others[1]}/status"; }
start_again() {
    keelson start master-1 >/dev/null || fail "keelson start"
    until_true 30 "three listeners" find_processes
}
until_true 30 "three listeners" find_processes

step "each request has a connection of its own, until all three processes have served a write and a list"
count=0
all_have_served() {
    local log
    for log in audit audit-process2 audit-process3; do
        grep -q '"verb":"create".*"name":"c[0-9]' "$work/$log.log" && grep -q '"verb":"list".*"userAgent":"curl' "$work/$log.log" || return 1
    done 2>/dev/null
}
until all_have_served; do
    [ $((count += 1)) -le 200 ] || fail "not all processes have served: $(wc -l "$work"/audit*.log)"
    ask "$maps" -H 'Content-Type: application/json' -d "{\"metadata\": {\"name\": \"c$count\"}}" -o /dev/null || fail "create c$count"
    expect "the list after a write" "\"name\": ?\"c$count\"" "$(ask "$maps")"
done

step "SIGTERM ends all of them without an error"
kill "$first"
until_true 20 "their end" have_ended
refuse_output "the log" 'a process of this server has exited' cat "$CLUSTER_DIR/logs/master-1.apiserver.log"

step "if the first one dies, the others die"
start_again
kill -9 "$first"
until_true 20 "their end" have_ended

step "if another one dies, the server exits so that its supervisor restarts it"
start_again
kill -9 "${others[1]}"
until_true 20 "their end" have_ended
expect "the log" "a process of this server has exited.* pid=${others[1]} .*signal=9" "$(cat "$CLUSTER_DIR/logs/master-1.apiserver.log")"

step "refusals"
expect "too many" 'must be 1 to 16' "$("$bin/apiserver" --store 127.0.0.1:1 --processes 17 2>&1)"
expect "a port that the kernel chooses" 'needs a fixed port' "$("$bin/apiserver" --store 127.0.0.1:1 --processes 2 --listen 127.0.0.1:0 2>&1)"
echo "passed"
