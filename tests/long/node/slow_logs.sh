#!/usr/bin/env bash
# kubectl logs into a reader that stands still for over a minute, as a pager does: every line arrives, and the
# API server does not hold the backlog. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
lines=18000 # of 1000 bytes: twice what a stream may lag, and one rotation
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
memory_kb() { awk '/^VmRSS/{print $2}' "/proc/$(awk 'NR==1{print $1}' "$CLUSTER_DIR"/pids/*apiserver*)/status"; }
kubectl run flood --image=keelson/demo:1 --restart=Never --command -- sh -c "echo ready
    until [ -e /tmp/go ]; do sleep 0.1; done
    i=0; while [ \$i -lt $lines ]; do i=\$((i+1)); echo \$i $(printf '%01000d' 0); done" >/dev/null || fail "run"
until_output 30 "the pod waits" "^ready$" kubectl logs flood

step "a reader that stands still"
{ kubectl logs -f flood 2>"$work/errors" || echo "failed" >>"$work/errors"; } | {
    read -r _ && touch "$work/following"
    while [ ! -e "$work/resume" ] && [ -d "$work" ]; do sleep 0.2; done
    cut -d' ' -f1 >"$work/numbers"
} &
reader=$!
helpers+=("$reader")
until_true 20 "kubectl follows" test -e "$work/following"
before=$(memory_kb)
kubectl exec flood -- touch /tmp/go 2>/dev/null
until_output 120 "the flood ends" "^Succeeded$" kubectl get pod flood -o 'jsonpath={.status.phase}'
sleep 65 # other streams are cut after 60 s without progress
grown=$(($(memory_kb) - before))

step "it goes on (the API server grew by $grown kB)"
touch "$work/resume"
wait "$reader"
[ ! -s "$work/errors" ] || fail "after $(wc -l <"$work/numbers") lines: $(cat "$work/errors")"
seq "$lines" | cmp - "$work/numbers" || fail "lines are missing"
[ "$grown" -lt 6000 ] || fail "the API server grew by $grown kB"
