#!/usr/bin/env bash
# What admission says: each request of tests/cases/decisions/admission.txt is sent, with dryRun, to a cluster that has what admission.yaml says.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/decisions.bash
if [ -n "${SERVER:-}" ]; then
    another_server admitted
else # a cluster of its own, as default classes are for everybody
    out=$(keelson up --masters 1 --nodes 0 --apiserver-arguments "--enable-admission-plugins OwnerReferencesPermissionEnforcement" 2>&1) || fail "keelson up: $out"
    its_server
    until_true 20 "the default class of every cluster is none" kubectl annotate storageclass local-path storageclass.kubernetes.io/is-default-class-
fi

step "a cluster"
csr() { openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$work/csr.key" -subj "$1" 2>/dev/null | base64 -w0; }
plain=$(csr /CN=asked) masters=$(csr /O=system:masters/CN=asked) node=
mine() { sed -e "s/\\\$csr_plain/$plain/g" -e "s/\\\$csr_masters/$masters/g" -e "s/\\\$uid_n1/$node/g" "$cases/$1"; }
put() { # file, kinds that it has; a kind that has just come may take a moment
    mine "$1" | kubectl apply -f - >"$work/out" 2>&1
}
until_true 20 "what it has" put admission.yaml
node=$(kubectl get node n1 -o 'jsonpath={.metadata.uid}')
for namespace in $(kubectl get namespaces -o name); do
    account() { kubectl get serviceaccount default -n "${namespace#*/}" || { [ "$here" = '^$' ] && kubectl create serviceaccount default -n "${namespace#*/}"; }; }
    until_true 20 "the account of ${namespace#*/}" account >"$work/out"
done
# Who counts is a controller; without one the first count is made here.
counted() { [ "$(kubectl get resourcequotas -A -o json | jq '[.items[] | select((.status.used // {} | keys) != (.spec.hard | keys))] | length')" = 0 ]; }
if [ "$here" = '^$' ]; then
    kubectl get resourcequotas -A -o json | jq -c '.items[] | {kind, apiVersion, metadata, status: {hard: .spec.hard, used: (.spec.hard | map_values("0"))}}' >"$work/quotas"
    while read -r quota; do
        kubectl replace --raw "$(jq -r '"/api/v1/namespaces/\(.metadata.namespace)/resourcequotas/\(.metadata.name)/status"' <<<"$quota")" -f - <<<"$quota" >"$work/out" || fail "$(cat "$work/out")"
    done <"$work/quotas"
fi
until_true 20 "the quotas count" counted
until_true 20 "what is there already" put admission-used.yaml
if [ "$here" = '^$' ]; then
    kubectl patch persistentvolumeclaim growing fixed -n plain --subresource status -p '{"status": {"phase": "Bound", "capacity": {"storage": "1Gi"}}}' >"$work/out" || fail "$(cat "$work/out")"
fi
until_true 20 "claims are bound" kubectl wait -n plain --for 'jsonpath={.status.phase}=Bound' persistentvolumeclaim growing fixed
kubectl delete namespace ending --wait=false >"$work/out" || fail "$(cat "$work/out")"
until_true 20 "a namespace ends" eval '[ "$(kubectl get namespace ending -o "jsonpath={.status.phase}")" = Terminating ]'
until_true 20 "the policies judge" eval '! kubectl create configmap asked --from-literal=size=0 -n judged --dry-run=server'

# A table becomes two functions: the decisions that are asked for, and what has to hold of the answer to a line's.
rows='select(test("^[^#]")) | split(" | ") | input_line_number as $line | .[:3] as [$who, $request, $body] | (.[3:] | join(" | ")) as $expected
    | ($expected | if $here then sub("^.*, here "; "") else sub(", here .*"; "") end) as $expected'
[ "$here" = '^$' ] && ours=false || ours=true
judge() { # table
    mine "$1" | jq -Rr --argjson here "$ours" "$rows"' | "(\($body)) as $body | {line: \($line), who: \($who | tojson), request: \($request | tojson), $body, expected: \($expected | tojson)}"
        | "(\(.)),"' >"$work/asked" || fail "the table"
    mine "$1" | jq -Rr --argjson here "$ours" "$rows"' | $expected | select(startswith("yes: ")) | "if $line == \($line) then \(.[5:]) else empty end,"' >"$work/held" || fail "the table"
    {
        mine admission.jq
        cat "$work/asked"
        echo empty
    } >"$work/asked.jq"
    { echo 'def held($line; $warnings): first(' && cat "$work/held" && echo 'true);' && cat; } >"$work/judge.jq" <<'JQ'
[., $questions] | transpose | map(.[1] as {$line, $who, $request, $body, $expected} | .[0] as [$answer, $code, $headers]
    | ($headers.warning // []) as $warnings | ($expected | capture("^(?<word>yes|no|warn)( (?<code>[0-9]+))?(: (?<text>.*))?$")) as $e
    | select(($code < 300) != ($e.word != "no") or ($e.word == "no" and ($code != ($e.code // "403" | tonumber) or ($answer.message | contains($e.text) | not)))
        or ($e.word == "warn" and ($warnings | any(gsub("\\\\\""; "\"") | contains($e.text)) | not)) or ($e.word == "yes" and ($answer | held($line; $warnings) | not)))
    | "line \($line): \($who) \($request) \($body)\n  wanted \($expected)\n  got \($code) \($answer.message // ($answer | del(.metadata.managedFields))) \($warnings)")
JQ
    jq -nc -f "$work/asked.jq" >"$work/decisions" || fail "the table"
    jq -s 'map((.request / " ") as [$verb, $what, $namespace] | (.who / ",") as $names
        | ($what | capture("^(?<resource>[a-z]+)([.](?<group>[a-z0-9.]+))?(/(?<subresource>[a-z]+))?(:(?<name>.+))?$")) as $w | {
        path: ("/" + (if $w.group == null then ["api", "v1"] else ["apis", $w.group, "v1"] end
            + if $namespace == null then [] else ["namespaces", $namespace] end + [$w.resource, $w.name, $w.subresource] | map(values) | join("/")) + "?dryRun=All"),
        method: {create: "POST", patch: "PATCH", delete: "DELETE"}[$verb], body,
        headers: (["Content-Type: application/" + if $verb != "patch" then "json" elif $w.group == "example.com" then "merge-patch+json" else "strategic-merge-patch+json" end]
            + if .who == "-" then [] else ["Impersonate-User: " + $names[0]] + ($names[1:] | map("Impersonate-Group: " + .)) end)})' "$work/decisions" >"$work/questions" || fail "the questions"
    ask '"\n%{http_code} %{header_json}\n"'
    jq -s '[range(0; length; 3) as $i | .[$i:$i + 3]]' "$work/answers" >"$work/triples" || fail "$(head -c 1000 "$work/answers")"
    jq -r --slurpfile questions "$work/decisions" -f "$work/judge.jq" "$work/triples" >"$work/wrong" || fail "the answers"
    [ "$(jq length "$work/wrong")" = 0 ] || fail "$(jq length "$work/wrong") of $(wc -l <"$work/decisions") decisions are others:
$(jq -r '.[]' "$work/wrong")"
    echo "  $(wc -l <"$work/decisions") decisions are as expected"
}

step "what it says"
judge admission.txt

step "rules that may cost too much"
judge costs.txt
