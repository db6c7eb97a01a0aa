#!/usr/bin/env bash
# Scenarios with faults of a throw-away cluster of three masters: overlap, probes, shrinking and an interruption.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/scenario.bash

operator_reset
web() { # more lines
    cat >"$operator/web.yaml" <<END
cluster: {masters: 3, nodes: 1}
objects: [deployments]
workload:
  - run: echo "\$KEELSON_DIR" >>clusters; kubectl create deployment web --image=web
  - {patch: deployments/web, with: {spec: {replicas: 3}}}
  - wait: deployments.all(d, d.status.readyReplicas == 3)
timeout: 60s
$1
END
}
probe() { # limit
    echo "probes: [{outage: $1, run: 'kubectl annotate --overwrite namespace default at=\$\$'}]"
}

step "a script's own refusal gets the fault's line"
web 'faults: [partition nobody]'
chaos_exits 3 run --scenario "$operator/web.yaml"
expect "the cause" "web.yaml, line 8: partition nobody: " "$said"

step "the controllers survive faults that overlap"
web "$(probe 30s)
faults:
  - {fault: partition leader, step: 2, steps: 2, for: 8s}
  - {fault: process kill --process controllers, step: 2, steps: 2, after: 1s, for: 3s}"
chaos_exits 0 run --scenario "$operator/web.yaml"
expect "the faults" "^true true$" "$(reported '[.runs[-1].faults[].ran | tostring] | join(" ")')"
expect "their targets" "kill .*controllers.*master-[123]" "$(<"$report/report.html")"

step "a lost quorum exceeds a probe's limit, and the harmless fault is dropped"
web "$(probe 8s)
faults:
  - {fault: process pause --process scheduler, for: 1s}
  - {fault: process pause --member majority, step: 2, for: 20s}"
chaos_exits 1 run --scenario "$operator/web.yaml"
expect "the failure" "line 8: the probe .* has not succeeded for over 8 s" "$said"
expect "the saved faults" '^process pause --member majority$' "$(reported '.faults[].fault')"

step "an interruption leaves nothing"
web 'check: {run: "touch waiting; sleep 50"}
random: [partition one]'
"$bin/keelson" chaos run --scenario "$operator/web.yaml" --out "$work/reports" --jobs 1 >"$work/log" 2>&1 &
running=$!
helpers+=("$running")
until_true 120 "the check" test -e "$operator/waiting"
kill "$running"
wait "$running"
expect "the verdict" "^2 UNDECIDED: it was interrupted" "$? $(<"$work/log")"
while read -r directory; do [ ! -e "$directory" ] || fail "$directory is left"; done <"$operator/clusters"
echo "ok"
