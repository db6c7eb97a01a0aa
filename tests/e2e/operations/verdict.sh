#!/usr/bin/env bash
# check-all: operations
# Any master judges the whole cluster: a task that fails on another master, and a store that refuses writes. Backups continue meanwhile,
# and a backup that is gone is replaced. Needs root.
. tests/e2e/lib/lib.sh
hosts=2
. tests/e2e/lib/hosts.bash
export COPIES=$work/copies
has_problem() { # host, extended regular expression
    local out
    ! out=$(host "$1" status) && grep -E "^PROBLEM: $2" <<<"$out" || { echo "$out" && false; }
}
edit() { # host, jq filter, member to restart
    jq "$2" "$work/$1/cluster.json" >"$work/json" && mv "$work/json" "$work/$1/cluster.json" || fail "edit cluster.json"
    host "$1" stop "$3" >/dev/null && host "$1" start "$3" >/dev/null || fail "restart $3"
}
backups() { find "$work/$1/backups" -name '*.backup' | wc -l; } # host
has_backups() { [ "$(backups "$1")" -ge "$2" ]; }

step "a backup command fails on one master"
# shellcheck disable=SC2016 # the command's own
out=$(host 1 init --host alpha --backup-every 10s --backup-command 'test -d "$COPIES" && cp {} "$COPIES"' 2>&1) || fail "init: $out"
take_lines "$out"
out=$(host 2 "${master[@]}" --host bravo 2>&1) || fail "join: $out"
edit 2 '.installed.backupSeconds = 0' balance
until_true 90 "the other master names it" has_problem 2 "the supervisor of alpha fails at its task backup"
expect "status for programs" "fails at its task backup" "$(host 2 status -o json | jq -r '.problems[].problem')"
mkdir "$COPIES"
edit 1 . balance
until_true 60 "status ends with 0" host 2 status

step "the store refuses writes"
for i in 1 2; do edit "$i" '.storeArguments = "--quota-bytes 1k"' master; done
for i in 1 2; do until_true 30 "master $i names the cause" has_problem "$i" "the store refuses writes: .*quota"; done
until_true 60 "a backup is taken all the same" has_backups 1 $(($(backups 1) + 1))
for i in 1 2; do edit "$i" 'del(.storeArguments)' master; done
until_true 60 "status ends with 0" host 2 status

step "the last backup is deleted"
edit 1 '.installed.backupSeconds = 3600' balance
rm -r "$work/1/backups"
expect "status" "backups: a new one is due.* the file is gone" "$(host 1 status)"
until_true 120 "another one is taken" has_backups 1 1
