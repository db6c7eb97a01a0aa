# What the scripts of tests and benchmarks share: a failure, and an end that leaves nothing behind.
exit_commands=()

ok() { echo "ok $*"; }
pause() { read -rt "$1" <> <(:) || true; } # seconds; starts no program

explain_failure() { :; } # a script redefines it to print its logs
fail() {
    echo "FAILED: $*"
    explain_failure
    exit 1
}

# The last one added runs first, and its variables are expanded only then. The script's exit status is kept.
at_exit() { # command
    exit_commands=("$1" "${exit_commands[@]}")
    trap cleanup EXIT
    trap 'exit 130' INT TERM
}

cleanup() {
    local exit_command
    trap '' INT TERM # timeout sends its signal twice
    for exit_command in "${exit_commands[@]}"; do eval "$exit_command" || true; done
}

# Sets $work to a new directory, which is removed at the exit.
make_work() { # prefix of its path
    work=$(mktemp -d "$1-XXXXXX") || exit
    at_exit "rm -rf --one-file-system ${work@Q}"
}

need_programs() { # the argument of tools/deps.sh that installs them, programs…
    local program
    for program in "${@:2}"; do
        command -v "$program" >/dev/null || fail "$program is missing: tools/deps.sh $1 installs it"
    done
}

need_root() { [ "$(id -u)" = 0 ] || fail "this needs root"; }
