# What the benchmarks share, beyond tests/support/script.bash.
. tests/support/script.bash

# To standard error, because most figures are read from a function's output.
fail() {
    echo "bench: $*" >&2
    explain_failure >&2
    exit 1
}

# The directory $work on a disk. A cluster in $work/c is deleted with it.
begin_bench() { # name, directory of the programs
    make_work "${TMPDIR:-/var/tmp}/keelson-$1"
    at_exit "${2@Q}/keelson down --dir ${work@Q}/c >/dev/null 2>&1"
}

end_processes() { kill "$@" 2>/dev/null; } # IDs; none is fine

within() { # seconds, command…
    local end=$((SECONDS + $1))
    shift
    until "$@"; do
        [ "$SECONDS" -lt "$end" ] || fail "not in time: $*"
        pause 0.1
    done
}
