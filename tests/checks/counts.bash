# Counts the results of steps for tests/run. A count is a list of four numbers: passed, failed, known failures, skipped.
total="0 0 0 0"

counts_add() { # two counts
    local a b
    read -ra a <<<"$1" && read -ra b <<<"$2"
    echo "$((a[0] + b[0])) $((a[1] + b[1])) $((a[2] + b[2])) $((a[3] + b[3]))"
}

counts_text() { # count
    local passed failed known skipped
    read -r passed failed known skipped <<<"$1"
    printf '%s passed, %s failed' "$passed" "$failed"
    [ "$known" = 0 ] || printf ', %s known failures' "$known"
    [ "$skipped" = 0 ] || printf ', %s skipped' "$skipped"
    echo
}

counts_of_status() { # exit code
    echo "$(($1 == 0)) $(($1 != 0 && $1 != 77)) 0 $(($1 == 77))"
}

# A step that ends with "N passed, N failed" counts as that many. If it succeeds, it has excused its failures.
counts_of_summary() { # exit code, file of its output
    local summary='^([0-9]+) passed, ([0-9]+) failed(, ([0-9]+) skipped)?$'
    if [[ ! $(tail -n 1 "$2") =~ $summary ]]; then
        counts_of_status "$1"
    elif [ "$1" = 0 ]; then
        echo "${BASH_REMATCH[1]} 0 ${BASH_REMATCH[2]} ${BASH_REMATCH[4]:-0}"
    elif [ "${BASH_REMATCH[2]}" != 0 ]; then
        echo "${BASH_REMATCH[1]} ${BASH_REMATCH[2]} 0 ${BASH_REMATCH[4]:-0}"
    else
        counts_of_status "$1"
    fi
}

# For a skip, cmocka 1.1.5 writes "not ok", and 1.1.7 "ok".
counts_of_cases() { # exit code, file of its output, the least number of cases
    awk -v status="$1" -v least="$3" '
        /^(not )?ok .*# SKIP/ { skipped++; next }
        /^ok / { passed++ }
        /^not ok / { failed++ }
        END {
            if (!failed && (status != 0 || passed + skipped < least)) failed = 1
            print passed + 0, failed + 0, 0, skipped + 0
        }' "$2"
}

has_failures() { [[ ! $1 =~ ^[0-9]+\ 0\  ]]; } # count

print_verdict() {
    counts_text "$total"
    ! has_failures "$total" && [ "$total" != "0 0 0 0" ]
}
