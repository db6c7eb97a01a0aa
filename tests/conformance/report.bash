# Decides whether a run of Kubernetes' suite has passed, from $work/selected and $results/report.json. Sourced.
# shellcheck disable=SC2016 # a program of jq
readonly specs='.[0].SpecReports[] | select(.LeafNodeType == "It") | .name = ((.ContainerHierarchyTexts // []) + [.LeafNodeText] | map(select(. != "")) | join(" "))'

patterns() { sed -E '/^(#|$)/d' "tests/conformance/$1"; }

# Lines of "passed|skipped|failed TAB name TAB message". A test that the suite skips itself has a message. One that was not
# selected has none. Steps such as AfterSuite are listed only if they fail.
verdicts() {
    jq -r "(($specs"' | select(.State != "skipped" or .Failure.Message)),
        (.[0].SpecReports[] | select(.LeafNodeType != "It" and .State != "passed" and .State != "skipped") | .name = .LeafNodeType),
        (.[0].SpecialSuiteFailureReasons // [] | .[] | {name: "the suite", Failure: {Message: .}})) |
        [if .State == "passed" or (.State == "skipped" and (.name | contains("[Conformance]") | not)) then .State else "failed" end,
            .name, (.Failure.Message // "" | gsub("\\s+"; " ") | .[:300])] | join("\t")' "$results/report.json"
}

failed_names() { awk -F '\t' '$1 == "failed" { print $2 }' "$results/verdicts"; }
add_failure() { printf 'failed\t%s\t%s\n' "$1" "$2" >>"$results/verdicts"; }

# Succeeds if all conformance tests have passed, and failing.txt lists every other failure.
report() { # ginkgo's exit code, groups
    local missing name count excused unlisted expected=${CONFORMANCE_TESTS:-462}
    verdicts >"$results/verdicts" || fail "the suite wrote no report: $(tail -n 20 "$results/output")"
    # Failed tests explain the code 1, and no other.
    [ "$1" = 0 ] || { [ "$1" = 1 ] && [ -n "$(failed_names)" ]; } || add_failure ginkgo "it exited with $1"
    mapfile -t missing < <(cut -f 2 "$results/verdicts" | sort -u | comm -13 - "$work/selected")
    for name in "${missing[@]}"; do add_failure "$name" "it did not run"; done
    count=$(grep -cF '[Conformance]' "$work/selected")
    [[ " ${*:2} " != *" conformance "* ]] || [ "$count" = "$expected" ] ||
        add_failure "the selection" "it has $count conformance tests instead of $expected: unset FOCUS and SKIP, or set CONFORMANCE_TESTS"
    awk -F '\t' '$1 == "failed" { print "FAILED " $2 "\n    " $3 }' "$results/verdicts"
    excused=$(failed_names | grep -vF '[Conformance]' | grep -cEf <(patterns failing.txt))
    unlisted=$(($(failed_names | wc -l) - excused))
    echo "$unlisted failures are not excused by tests/conformance/failing.txt"
    awk -F '\t' '{ n[$1]++ } END { printf "%d passed, %d failed%s\n", n["passed"], n["failed"], n["skipped"] ? ", " n["skipped"] " skipped" : "" }' "$results/verdicts"
    [ "$unlisted" = 0 ]
}
