# Runs keelson undo and kubectl on host 1. Each command leaves its output in `out`. Sourced after lifecycle.bash.
undo() { out=$(on 1 "$bin/keelson" undo "$@" 2>&1 </dev/null); }
undoes() { undo --yes "$@" || fail "keelson undo $*: $out"; }
fails_with() { # exit code, pattern, arguments of undo
    undo "${@:3}"
    [ "$?" = "$1" ] || fail "keelson undo ${*:3}: wanted the exit code $1: $out"
    expect "keelson undo ${*:3}" "$2" "$out"
}
field() { kubectl get "${@:2}" -o "jsonpath={$1}"; }
has() { [ "$(field "${@:2}")" = "$1" ] || fail "${*:3}: $2 is not $1, but $(field "${@:2}")"; } # value, path, object
must() { out=$(kubectl "$@" 2>&1) || fail "kubectl $*: $out"; }
