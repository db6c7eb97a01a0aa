# Runs scenarios on a copy of examples/operator. Sourced after lib.sh. JOBS sets the number of runs at a time.
operator=$work/operator
operator_reset() { rm -rf "$operator" && cp -R examples/operator "$operator"; }

plant() { # file of the operator, text, its replacement
    local before
    before=$(<"$operator/$1")
    [[ $before == *"$2"* ]] || fail "$1 no longer has: $2"
    printf '%s\n' "${before/"$2"/"$3"}" >"$operator/$1"
}

chaos_exits() { # exit code, arguments of keelson chaos… → $said, and the directory $report
    local code
    said=$("$bin/keelson" chaos "${@:2}" --out "$work/reports" ${JOBS:+--jobs "$JOBS"} 2>&1)
    code=$?
    report=$(sed -n 's|^report: \(.*\)/report.html$|\1|p' <<<"$said")
    [ $code = "$1" ] || fail "keelson chaos ${*:2}: exit code $code instead of $1: $said"
}

example_exits() { # exit code, more lines for the example's scenario, more flags…
    { cat examples/operator/scenario.yaml && echo "$2"; } >"$operator/scenario.yaml"
    chaos_exits "$1" run --scenario "$operator/scenario.yaml" "${@:3}"
}

reported() { jq -r "$1" "$report/result.json"; } # filter
