#!/usr/bin/env bash
# Who may what: each decision of tests/cases/decisions/authorization.txt is asked for as a SubjectAccessReview.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/decisions.bash
if [ -n "${SERVER:-}" ]; then another_server decisions; else one_master && its_server; fi
mine() { sed -e "s/\\\$ns/$ns/g" -e "s/\\\$other/$ns-other/g" "$cases/$1"; }

step "who is bound to what"
mine authorization.yaml | kubectl apply -f - >"$work/out" 2>&1 || fail "$(cat "$work/out")"

step "what follows"
# One decision a line: expected, and the question's spec.
mine authorization.txt | jq -Rc --arg here "$here" '
    select(test("^[^#]")) | split("|") | map(gsub("^ +| +$"; "")) as [$who, $verbs, $what, $namespace, $expected]
    | ($who | split(",")) as $names | ($verbs | split(" ")[]) as $verb | ($what | split(" ")[])
    | {user: $names[0], groups: $names[1:]} + if startswith("/") then {nonResourceAttributes: {path: ., verb: $verb}} else
          capture("^(?<resource>[a-z]+)([.](?<group>[a-z0-9.]+))?(/(?<subresource>[a-z]+))?(:(?<name>.+))?$")
          | {resourceAttributes: (. + {verb: $verb, namespace: (if $namespace == "-" then null else $namespace end)} | del(..|nulls))} end
    | [($expected | sub($here; "") | sub("[,:].*"; "")), .]' >"$work/decisions" || fail "the table"
jq -s 'map({path: "/apis/authorization.k8s.io/v1/subjectaccessreviews", body: {spec: .[1]}})' "$work/decisions" >"$work/questions"
ask '"\n"'
jq -c '.status.allowed' "$work/answers" | paste -d' ' - "$work/decisions" >"$work/both"
[ "$(wc -l <"$work/both")" = "$(grep -cE '^(true|false) ' "$work/both")" ] || fail "$(grep -vE '^(true|false) ' "$work/both" | head -n 3)"
grep -vE '^(true \["yes"|false \["no")' "$work/both" >"$work/wrong" && fail "$(wc -l <"$work/wrong") decisions are others:
$(cat "$work/wrong")"
echo "  $(wc -l <"$work/both") decisions are as expected"
