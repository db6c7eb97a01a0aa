#!/usr/bin/env bash
# An API server with --processes 3. All processes serve one port, and a write is visible in each at once. They have one set of
# metrics, the same limits and one audit log, and they end together.
. tests/e2e/lib/lib.sh
echo '{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Request, verbs: [create], resources: [{resources: [configmaps]}]}]}' >"$work/policy.yaml"
printf '%s\n' seated,seated,1 watcher,watcher,2 >"$work/tokens.csv"
echo '{apiVersion: v1, kind: Config, clusters: [{name: c, cluster: {server: "http://127.0.0.1:9080"}}], users: [{name: u, user: {}}],
    contexts: [{name: c, context: {cluster: c, user: u}}], current-context: c}' >"$work/webhook.yaml"
mkdir "$work/audit"
out=$(keelson up --masters 1 --nodes 0 --apiserver-arguments "--processes 3 --token-auth-file $work/tokens.csv --shutdown-delay-duration $((3 * patience))s \
    --audit-policy-file $work/policy.yaml --audit-log-path $work/audit/audit.log --audit-log-maxsize 1 \
    --audit-webhook-config-file $work/webhook.yaml --audit-webhook-truncate-enabled --audit-webhook-truncate-max-event-size 4000" 2>&1) || fail "keelson up: $out"
address=$(api_address 1)
client() { node tests/e2e/lib/processes_client.js "$1" "https://$address" "$CLUSTER_DIR/pki" "$first" || fail "$1"; }
find_processes() {
    read -r first _ <"$CLUSTER_DIR/pids/master-1.apiserver"
    read -ra others <"/proc/$first/task/$first/children"
    [ "${#others[@]}" = 2 ] && [ "$(exec_beside "$first" ss -Hltn "sport = ${address#*:}" | wc -l)" = 3 ]
}
have_ended() { ! grep -qsE '^State:.[RSD]' "/proc/$first/status" "/proc/${others[0]}/status" "/proc/${others[1]}/status"; }
start_again() { # limit of open files, or nothing
    (ulimit -n "${1:-hard}" && keelson start master-1 >/dev/null) || fail "keelson start"
    until_true 30 "three listeners" find_processes
}
until_true 30 "three listeners" find_processes
exec_beside "$first" node tests/e2e/lib/processes_client.js webhooks >"$work/batches" &
helpers+=($!)
webhooks_listen() { exec_beside "$first" ss -Hltn 'sport = 9443' | grep -q .; }
until_true 20 "the webhooks" webhooks_listen

step "each process serves the metrics of all, also while one is stopped"
client metrics

step "a user's share holds for all processes, and one connection can use all of it"
kubectl create rolebinding users --clusterrole=cluster-admin --user=seated --user=watcher >/dev/null || fail "the binding"
client shares

step "SIGTERM ends all of them without an error, and one rotated log and the webhook have every event once"
client audited
kill "$first"
until_true 20 "their end" have_ended
refuse_output "the log" 'a process of this server has exited' cat "$CLUSTER_DIR/logs/master-1.apiserver.log"
expect "the files" '^(audit-[0-9T.-]+\.log ){2}audit\.log$' "$(cd "$work/audit" && LC_ALL=C && echo *)"
refuse_output "files beyond the size" . find "$work/audit" -size +1024k
expect "events; different ones" '^\[60,60\]$' \
    "$(jq -sc 'map(.requestObject.metadata.name // empty | select(startswith("audited-"))) | [length, (unique | length)]' "$work"/audit/*)"
expect "truncated events at the webhook" '^60$' \
    "$(jq -s '[.[].items[] | select(.stage == "ResponseComplete" and .annotations["audit.k8s.io/truncated"])] | length' "$work/batches")"

step "the limit of connections holds for all processes; if the first one dies, the others die"
start_again 400 # the server leaves half of so few descriptors to itself
client connections
kill -9 "$first"
until_true 20 "their end" have_ended

step "seats hold for all processes; if one dies its seats are free, and the server exits so that its supervisor restarts it"
start_again
kubectl create -f - >/dev/null <<'YAML' || fail "the level and the webhook"
# A comment keeps kubectl from taking this for JSON.
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: silent}, webhooks: [{
  name: silent.example.com, clientConfig: {url: "https://127.0.0.1:9443"}, timeoutSeconds: 30, sideEffects: None, admissionReviewVersions: [v1],
  objectSelector: {matchLabels: {held: "yes"}}, rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]}]}
---
{apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: PriorityLevelConfiguration, metadata: {name: seated}, spec: {type: Limited,
  limited: {nominalConcurrencyShares: 2, borrowingLimitPercent: 0, limitResponse: {type: Reject}}}}
---
{apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: FlowSchema, metadata: {name: seated}, spec: {priorityLevelConfiguration: {name: seated},
  rules: [{subjects: [{kind: User, user: {name: seated}}], resourceRules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"], namespaces: ["*"]}]}]}}
YAML
client seats
until_true 20 "their end" have_ended
expect "the log" "a process of this server has exited.* pid=${others[0]} .*signal=9" "$(cat "$CLUSTER_DIR/logs/master-1.apiserver.log")"

step "on demand, a further process serves only once the first stays busy"
keelson down >/dev/null || fail "keelson down"
authentication() { echo "{apiVersion: apiserver.config.k8s.io/v1, kind: $1, jwt: []}" >"$work/new" && mv "$work/new" "$work/authentication.yaml"; }
authentication AuthenticationConfiguration
out=$(keelson up --masters 1 --nodes 0 --apiserver-arguments "--processes 2 --processes-on-demand --worker-threshold 1000000000 \
    --authentication-config $work/authentication.yaml" 2>&1) || fail "keelson up: $out"
address=$(api_address 1)
serving() {
    read -r first _ <"$CLUSTER_DIR/pids/master-1.apiserver"
    read -ra others <"/proc/$first/task/$first/children"
    [ "$(exec_beside "$first" ss -Hltn "sport = ${address#*:}" | wc -l)" = "$1" ] &&
        [ "$(kubectl get --raw /metrics | awk '/^apiserver_(unresponsive_)?processes/ { printf "%s ", $2 }')" = "$1 0 " ]
}
serving 1 || fail "an idle server has more than one process that serves"
kill "$first"
until_true 20 "their end" test ! -e "/proc/${others[0]}" -a ! -e "/proc/$first"
refuse_output "the log" 'a process of this server has exited' cat "$CLUSTER_DIR/logs/master-1.apiserver.log"

keelson start master-1 >/dev/null || fail "keelson start"
until_true 30 "the API" serving 1
authentication Mistyped
client demand
both_have_refused() { [ "$(grep -c 'cannot reload the authentication' "$CLUSTER_DIR/logs/master-1.apiserver.log")" = 2 ]; }
until_true 30 "both processes refuse the file" both_have_refused
! serving 2 || fail "a process serves with settings that may be outdated"
authentication AuthenticationConfiguration
until_true 30 "two processes serve" serving 2

step "refusals"
expect "too many" 'must be 0 to 16' "$("$bin/apiserver" --store 127.0.0.1:1 --processes 17 2>&1)"
expect "a port that the kernel chooses" 'needs a fixed port' "$("$bin/apiserver" --store 127.0.0.1:1 --processes 2 --listen 127.0.0.1:0 2>&1)"
echo "passed"
