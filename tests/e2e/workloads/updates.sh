#!/usr/bin/env bash
# A Deployment of 50 pods, a StatefulSet and a Job are updated again and again while masters are killed. What became of each pod is
# read from the store's own history afterwards, so nothing is missed: never more pods than the surge allows, never fewer that
# serve than may be missing, members in their order, each completion counted once. Nodes are hollow.
. tests/e2e/lib/lib.sh
port=25201
own_ports port
step "up"
out=$(keelson up --masters 3 --nodes 0 2>&1) || fail "keelson up: $out"
# shellcheck disable=SC1091 # written by keelson up
. "$CLUSTER_DIR/rsctl.env"
server=$(kubectl config view --minify -o 'jsonpath={.clusters[0].cluster.server}')
pki=$CLUSTER_DIR/pki
"$bin/nodeagent" --hollow 10 --apiservers "$server" --ca "$pki/ca.crt" --cert "$pki/admin.crt" --key "$pki/admin.key" \
    --listen-http "127.0.0.1:$port" 2>"$work/hollow.log" &
helpers+=($!)
until_true 30 "the nodes are registered" curl -fs "127.0.0.1:$port/readyz"
until_true 20 "the default account" kubectl get serviceaccount default
kubectl create deployment web --image=x:1 --replicas=50 >/dev/null || fail "create deployment"
kubectl apply -f - >"$work/out" 2>&1 <<'EOF' || fail "$(cat "$work/out")"
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 5
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: c, image: "x:1"}]}
---
apiVersion: batch/v1
kind: Job
metadata: {name: sum}
spec:
  completions: 300
  parallelism: 10
  template:
    metadata: {labels: {app: sum}}
    spec: {restartPolicy: Never, containers: [{name: c, image: "x:1"}]}
EOF
rolled_out() { kubectl rollout status "$1" --timeout 60s >"$work/rollout" 2>&1 || fail "$1: $(tail -n 2 "$work/rollout")"; }
rolled_out deploy/web

step "five updates, and a master is killed during each"
for round in 1 2 3 4 5; do
    until kubectl set env deploy/web sts/db "ROUND=$round" >/dev/null 2>&1; do read -rt 0.1 <> <(:) || true; done
    master=master-$((round % 3 + 1))
    keelson kill "$master" >/dev/null && keelson start "$master" >/dev/null || fail "$master was not killed and started"
    rolled_out deploy/web
    rolled_out sts/db
done
kubectl wait --for=condition=complete job/sum --timeout=60s >/dev/null || fail "$(kubectl describe job sum)"

step "what the history of their pods says"
last=$(rsctl get --prefix /registry/pods/default/ -w json | jq '[.kvs[].mod_revision] | max')
"$bin/rsctl" watch --prefix /registry/pods/default/ --rev 1 -w json >"$work/history" 2>"$work/watch.log" &
helpers+=($!)
# Pods that go after the last write are in the history too, or not yet.
is_read() { tail -n 1 "$work/history" | jq -e --argjson last "$last" '.events[-1].kv.mod_revision >= $last'; }
until_true 30 "the history is read" is_read
jq -n -r '
    def pod: .kv.value | if . == null then null else @base64d | fromjson end;
    def serves: any(.status.conditions[]?; .type == "Ready" and .status == "True");
    def count(app; f): [.pods[] | select(.app == app and .there) | select(f)] | length;
    reduce (inputs | .events[]) as $e ({pods: {}, settled: false, done: 0, most: 0, least: 50, wrong: []};
        ($e.kv.key | @base64d) as $key
        | if $e.type == "DELETE" then del(.pods[$key]) else
            ($e | pod) as $p
            | ($p.metadata.labels.app) as $app
            | if .pods[$key] == null and $app == "db" then
                ($key | capture("-(?<n>[0-9]+)$").n | tonumber) as $n
                | if count("db"; .serves) < $n then .wrong += ["\($key) comes before the members below it serve"] else . end
              else . end
            | if $p.status.phase == "Succeeded" and .pods[$key].phase != "Succeeded" then .done += 1 else . end
            | .pods[$key] = {app: $app, phase: $p.status.phase, serves: ($p | serves),
                             there: ($p.metadata.deletionTimestamp == null and $p.status.phase != "Succeeded")}
          end
        | count("web"; true) as $there | count("web"; .serves) as $serving
        | .settled = (.settled or $serving == 50)
        | .most = ([.most, $there] | max)
        | if .settled then .least = ([.least, $serving] | min) else . end)
    | .wrong[], "\(.most) \(.least) \(.done)"' "$work/history" >"$work/verdict" || fail "the history cannot be judged"
cp "$work/history" "${HISTORY:-/dev/null}"
read -r most least finished < <(tail -n 1 "$work/verdict")
[ "$(wc -l <"$work/verdict")" = 1 ] || fail "$(head -n 5 "$work/verdict")"
echo "  at most $most pods, 63 may be; at least $least of them served, 38 have to"
[ "$most" -le 63 ] || fail "more pods than the surge allows"
[ "$least" -ge 38 ] || fail "too few pods served"
[ "$finished" = 300 ] && [ "$(kubectl get job sum -o 'jsonpath={.status.succeeded}')" = 300 ] || fail "$finished pods ended well, for 300 completions"
