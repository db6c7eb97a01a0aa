# Reports for suite.bash what the tests have skipped, and why. tests/support/permissions.* write the reasons.

print_skipped_cases() { # step
    awk -v step="$1" '
        sub(/^# this machine does not permit/, ": this machine does not permit") { reason = $0 }
        (step ~ /^unit/ && sub(/^(not )?ok .*# SKIP/, "")) || (/ does not permit / && sub(/^skipped:/, "")) {
            print "skipped " step ":" $0 reason
            reason = ""
        }' "$(output_of "$1")"
}

# Fails if the step was denied something in spite of full privileges.
note_denials() { # step, status, its skipped cases
    local reasons=$3
    [ "$2" != 77 ] || [ -n "$reasons" ] || reasons=$(tail -n 1 "$(output_of "$1")")
    grep -o 'this machine does not permit .*' <<<"$reasons" >>"$log/denials" && has_full_privileges || return 0
    echo "FAILED: with full privileges, no test may be skipped for a lack of them" >>"$(output_of "$1")"
    return 1
}

print_denials() {
    [ ! -s "$log/denials" ] || sort "$log/denials" | uniq -c | sed -E 's/^ *([0-9]+) (.*)/\2: \1 skipped/'
}
