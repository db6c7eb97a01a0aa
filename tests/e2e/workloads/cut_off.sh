#!/usr/bin/env bash
# A node falls silent while its containers run on: no second pod may take the name of one of a StatefulSet's, also when the node comes back.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
out=$(keelson up --masters 1 --nodes 2 2>&1) || fail "keelson up: $out"
shared=$work/shared
mkdir -p "$shared/names"
kubectl apply -f - >"$work/out" 2>&1 <<EOF || fail "$(cat "$work/out")"
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 2
      tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 0}]
      volumes: [{name: shared, hostPath: {path: $shared}}]
      containers:
        - name: main
          image: keelson/demo:1
          command: [sh, -c, 'mkdir /shared/names/\$HOSTNAME || echo \$HOSTNAME >>/shared/twice; trap "rmdir /shared/names/\$HOSTNAME; exit" TERM; while :; do sleep 1 & wait \$!; done']
          volumeMounts: [{name: shared, mountPath: /shared}]
EOF
until_true 40 "both run" running app=db 2

step "a node falls silent"
node=$(kubectl get pod db-1 -o 'jsonpath={.spec.nodeName}')
uid=$(kubectl get pod db-1 -o 'jsonpath={.metadata.uid}')
agent=$(keelson status | awk -v node="$node" '$1 == node && $3 == "nodeagent" {print $5}')
kill -STOP "$agent" || fail "no agent on $node"
helpers+=("$agent") # ends it should the story end here
is_leaving() { [ -n "$(kubectl get pod db-1 -o 'jsonpath={.metadata.deletionTimestamp}')" ]; }
until_true 100 "its pod is to go" is_leaving
# By then the controllers have seen that it is going. They must leave its name alone for as long as nobody knows its end.
kubectl scale sts/db --replicas=3 >/dev/null || fail "scale"
until_true 30 "others come meanwhile" kubectl wait --for=condition=ready pod/db-2 --timeout=1s
[ "$(kubectl get pod db-1 -o 'jsonpath={.metadata.uid}')" = "$uid" ] || fail "another pod has the name of one that may still run"

step "it comes back"
kill -CONT "$agent"
is_another() { [ "$(kubectl get pod db-1 -o 'jsonpath={.metadata.uid}')" != "$uid" ] && running app=db 3; }
until_true 60 "the next one runs" is_another
[ ! -e "$shared/twice" ] || fail "ran twice at once: $(cat "$shared/twice")"
