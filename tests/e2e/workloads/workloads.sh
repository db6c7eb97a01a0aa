#!/usr/bin/env bash
# DaemonSets, StatefulSets, Jobs and CronJobs, from kubectl to the running container, while the controllers' leader is killed.
# All nodes are on this machine, so a folder of it tells what really ran: who begins marks his name, and finds it if another has it.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
out=$(keelson up --masters 3 --nodes 2 2>&1) || fail "keelson up: $out"
shared=$work/shared
mkdir -p "$shared/names"
rolled_out() { kubectl rollout status "$1" --timeout 60s >"$work/rollout" 2>&1 || fail "$1: $(tail -n 2 "$work/rollout")"; }
kill_leader() { # of the controllers; the master's other processes go with it
    local master
    master=$(kubectl get lease -n kube-system kube-controller-manager -o 'jsonpath={.spec.holderIdentity}')
    keelson kill "$master" >/dev/null && keelson start "$master" >/dev/null || fail "$master was not killed and started"
    echo "  $master, which led the controllers, was killed"
}
manifest() { # kind, name, spec before the template, command of the container, spec of the pod
    cat <<EOF
apiVersion: apps/v1
kind: $1
metadata: {name: $2}
spec:
  selector: {matchLabels: {app: $2}}
  $3
  template:
    metadata: {labels: {app: $2}}
    spec:
      terminationGracePeriodSeconds: 5
      volumes: [{name: shared, hostPath: {path: $shared}}]
      containers:
        - name: main
          image: keelson/demo:1
          command: [sh, -c, '$4']
          volumeMounts: [{name: shared, mountPath: /shared}]
EOF
}

step "a CronJob, looked at in the end"
kubectl create cronjob tick --image=keelson/demo:1 --schedule='*/1 * * * *' -- date >/dev/null || fail "create cronjob"

step "a DaemonSet runs on each node, is updated, and goes back"
manifest DaemonSet logs "" 'exec sleep 1000' | kubectl apply -f - >"$work/out" 2>&1 || fail "$(cat "$work/out")"
rolled_out ds/logs
expect "nodes" "^node-1 node-2$" "$(kubectl get pods -l app=logs -o 'jsonpath={.items[*].spec.nodeName}' | tr ' ' '\n' | sort | tr '\n' ' ' | sed 's/ $//')"
kubectl set env ds/logs LEVEL=debug >/dev/null || fail "set env"
rolled_out ds/logs
expect "history" "^2 " "$(kubectl rollout history ds/logs)"
kubectl rollout undo ds/logs >/dev/null || fail "undo"
rolled_out ds/logs
refuse_output "after undo" "LEVEL" kubectl get pods -l app=logs -o yaml

step "a StatefulSet comes in order, and no name runs twice, whoever dies during its update"
mark='mkdir /shared/names/$HOSTNAME || echo $HOSTNAME >>/shared/twice; trap "rmdir /shared/names/$HOSTNAME; exit" TERM; while :; do sleep 1 & wait $!; done'
manifest StatefulSet db "replicas: 4
  serviceName: db" "$mark" | kubectl apply -f - >"$work/out" 2>&1 || fail "$(cat "$work/out")"
rolled_out sts/db
mapfile -t created < <(kubectl get pods -l app=db --sort-by=.metadata.creationTimestamp -o name)
[ "${created[*]}" = "pod/db-0 pod/db-1 pod/db-2 pod/db-3" ] || fail "order: ${created[*]}"
kubectl set env sts/db LEVEL=debug >/dev/null || fail "set env"
kill_leader
rolled_out sts/db
expect "every member has the new template" "^4$" "$(kubectl get pods -l app=db -o yaml | grep -c 'name: LEVEL')"
kubectl scale sts/db --replicas=1 >/dev/null || fail "scale"
until_true 40 "one is left" running app=db 1
[ ! -e "$shared/twice" ] || fail "ran twice at once: $(cat "$shared/twice")"
expect "names" "^db-0$" "$(ls "$shared/names")"

step "each completion of a Job counts once, whoever dies meanwhile"
kubectl apply -f - >"$work/out" 2>&1 <<EOF || fail "$(cat "$work/out")"
apiVersion: batch/v1
kind: Job
metadata: {name: many}
spec:
  completions: 12
  parallelism: 4
  completionMode: Indexed
  template:
    spec:
      restartPolicy: Never
      volumes: [{name: shared, hostPath: {path: $shared}}]
      containers:
        - name: main
          image: keelson/demo:1
          command: [sh, -c, 'echo \$JOB_COMPLETION_INDEX >>/shared/done']
          volumeMounts: [{name: shared, mountPath: /shared}]
EOF
some_done() { [ -s "$shared/done" ]; }
until_true 20 "the first has ended" some_done
kill_leader
kubectl wait --for=condition=complete job/many --timeout=90s >/dev/null || fail "$(kubectl describe job many)"
expect "its count" "^12 0-11$" "$(kubectl get job many -o 'jsonpath={.status.succeeded} {.status.completedIndexes}')"
[ "$(sort -n "$shared/done" | tr '\n' ' ')" = "0 1 2 3 4 5 6 7 8 9 10 11 " ] || fail "ran: $(sort -n "$shared/done" | tr '\n' ' ')"

step "a Job that fails says why, and one that is deleted leaves nothing"
kubectl create job bad --image=keelson/demo:1 --dry-run=client -o yaml -- sh -c 'exit 3' | sed 's/^spec:/spec:\n  backoffLimit: 0/' |
    kubectl apply -f - >"$work/out" 2>&1 || fail "$(cat "$work/out")"
kubectl wait --for=condition=failed job/bad --timeout=30s >/dev/null || fail "$(kubectl describe job bad)"
expect "why" "^BackoffLimitExceeded$" "$(kubectl get job bad -o 'jsonpath={.status.conditions[?(@.type=="Failed")].reason}')"
kubectl delete job many >/dev/null || fail "delete"
no_pods() { [ -z "$(kubectl get pods -l job-name=many -o name)" ]; }
until_true 20 "its pods are gone" no_pods

step "the CronJob has run, by itself and by hand"
kubectl create job --from=cronjob/tick now >/dev/null || fail "create job --from"
kubectl wait --for=condition=complete job/now --timeout=30s >/dev/null || fail "$(kubectl describe job now)"
has_run() { kubectl get jobs -o name | grep -E 'tick-[0-9]+'; }
until_true 65 "its minute has come" has_run
