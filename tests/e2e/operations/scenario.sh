#!/usr/bin/env bash
# keelson chaos run --scenario and replay: the verdicts, their files, and that nothing stays. tests/long/faults has the
# faults' effects.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/scenario.bash

operator_reset
small() { # more lines
    cat >"$operator/small.yaml" <<END
setup: {apply: crd.yaml}
program: echo \$\$ >>pids; exec node operator.mjs
objects: [databases, configmaps]
workload:
  - apply: shop.yaml
  - wait: databases.all(d, has(d.status))
  - {patch: databases/shop, with: {spec: {backup: first}}}
  - wait: databases.all(d, has(d.status.backup))
settle: 300ms
$1
END
}
plant operator.mjs 'await election.win();' '' # a restart would wait for the Lease
plant operator.mjs 'election.check();' ''

step "a wrong file is refused before anything starts"
small 'always: [widgets.size() < 2]'
chaos_exits 3 run --scenario "$operator/small.yaml"
expect "the cause" "small.yaml: line 10: .*undeclared reference to 'widgets'" "$said"
small 'check: {apply: absent.yaml}'
chaos_exits 3 run --scenario "$operator/small.yaml"
expect "a missing manifest" "line 10: .*absent.yaml" "$said"
small ''
chaos_exits 3 run --scenario "$operator/small.yaml" --time 1m
[ ! -e "$operator/pids" ] && [ ! -e "$work/reports" ] || fail "something has started"

step "a repeated create fails at its revision, and is shrunk to one fault"
plant operator.mjs 'if ((await listChildren(' 'if (false && (await listChildren('
small "always: {name: one <backup>, rule: 'configmaps.filter(c, has(c.metadata.generateName)).size() < 2'}
faults: [{fault: crash, step: 1, write: 2}, {fault: lost-response, step: 3, write: 1}]"
chaos_exits 1 run --scenario "$operator/small.yaml"
expect "the failure" 'line 10: the invariant "one <backup>" is false at revision [0-9]+: create configmaps' "$said"
expect "JSON" '^failed always program-1 create configmaps default/shop-backup-.* lost-response$' \
    "$(reported '[.result, .cause.kind, .cause.author, .cause.write, .faults[].fault] | join(" ")')"
python3 -c 'import sys, xml.etree.ElementTree as x
assert "one <backup>" in x.parse(sys.argv[1]).find(".//failure").text' "$report/junit.xml" || fail "junit.xml"
expect "the mark in the picture" 'id="failure"' "$(<"$report/report.html")"
expect "the program's log" "504" "$(cat "$report"/run-*/program-1.log)"
ls "$report"/run-*/cluster/*apiserver.log >/dev/null || fail "the cluster's logs are missing"

step "the replay passes after the fix"
plant operator.mjs 'if (false && (await' 'if ((await'
chaos_exits 0 replay "$report" --runs 1
expect "the fault" "lost-response: 1 run" "$said"

step "no process of the program stays"
while read -r pid; do [ ! -e "/proc/$pid" ] || fail "the program $pid still runs"; done <"$operator/pids"
echo "ok"
