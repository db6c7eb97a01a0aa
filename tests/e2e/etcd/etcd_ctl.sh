#!/usr/bin/env bash
# The whole of etcdctl, 3.4 and 3.5, each beside the etcd of its version: the table of commands with 3.5 (etcd_api.sh has it with the system's),
# and with both the commands that need more than a line of it. At the end no command of `etcdctl --help` may be left that is neither run
# here nor in a table. FULL=1 adds `check perf` and `check datascale`, which make load for some minutes. Ports 26301-26349.
base=26300
. tests/e2e/lib/etcd.bash

ctl() { # address, a command
    echo "${*:2}" >>"$work/ran"
    timeout "${limit:-20}" "$etcdctl" --endpoints "$@" 2>&1
}
ours() { ctl "$(member_url 1)" "$@"; }
theirs() { ctl "$(etcd_url 1)" "$@"; }
in_background() { # name of its output, address, a command
    echo "${*:3}" >>"$work/ran"
    : >"$work/$1.out" # before it is read, and not only when the process has begun
    "$etcdctl" --endpoints "${@:2}" >"$work/$1.out" 2>&1 &
    helpers+=("$!")
}
# A function that prints what it sees runs at our member and at etcd: $url is the one that it asks, $other the other one.
alike() { # function, a pattern for its lines joined by |
    local a b
    url=$(member_url 1) other=$(etcd_url 1)
    "$1" >"$work/seen" || fail "$1 at our member: $(cat "$work/seen")"
    a=$(plain <"$work/seen" | paste -sd'|')
    url=$(etcd_url 1) other=$(member_url 1)
    "$1" >"$work/seen" || fail "$1 at etcd: $(cat "$work/seen")"
    b=$(plain <"$work/seen" | paste -sd'|')
    [ "$a" = "$b" ] || fail "$1: ours: $a; etcd: $b"
    expect "$1" "$2" "$a"
}
await() { # what, a command; what it says is not among what is compared
    local said
    said=$(until_true 20 "$@") || { echo "$said" >&2 && exit 1; }
}
at() { ctl "$url" "$@"; }
holds() { [ "$(ctl "$1" get "$2" --prefix --sort-by CREATE --print-value-only | xargs)" = "$3" ]; } # address, prefix, values

transaction() { at txn <<<$'version("t") = "0"\n\nput t 1\nget t\n\nget t\n\n'; }
lock() { at lock door echo held && at get door --prefix; }
leases() {
    local lease
    lease=$(at lease grant 600 | cut -d' ' -f2)
    at lease list | grep -cx "$lease" && at lease keep-alive --once "$lease" && at lease revoke "$lease"
}
elect() {
    local first second listener
    in_background first "$url" elect chair one && first=$!
    await "the first leads" grep -qx one "$work/first.out"
    in_background listener "$url" elect --listen chair && listener=$!
    await "it is seen" grep -qx one "$work/listener.out"
    in_background second "$url" elect chair two && second=$!
    await "the second stands" holds "$url" chair/ "one two"
    kill "$first" && wait "$first"
    await "the second is seen" grep -qx two "$work/listener.out"
    await "and knows" grep -qx two "$work/second.out"
    cat "$work"/{first,second,listener}.out
    kill "$listener" "$second" && wait "$second"
}
mirror() { # from one kind of store into the other
    local mirror
    at put from/a 1 && at put from/b 2
    in_background mirror "$url" make-mirror --prefix from/ --dest-prefix to/ "$other" && mirror=$!
    await "what was there" holds "$other" to/ "1 2"
    at put from/c 3 && at del from/a
    await "what has changed" holds "$other" to/ "2 3"
    kill "$mirror"
    ctl "$other" get to/ --prefix
}
status() {
    at endpoint status -w json | jq -c '.[0].Status | [.leader == .header.member_id, .dbSize > 0, .raftTerm > 0, .raftAppliedIndex > 0, .isLearner]'
    at endpoint status | awk -F', ' '{print NF, $5, $6}'
}
hashes() {
    local before revision
    before=$(at endpoint hashkv) revision=$(at get t -w json | jq .header.revision)
    [ "$(at endpoint hashkv --rev "$revision")" = "$before" ] && at put hashed 1 && [ "$(at endpoint hashkv)" != "$before" ] &&
        sed -E 's/, [0-9]+/, HASH/' <<<"$before" && grep -om1 'required revision is a future revision' <<<"$(at endpoint hashkv --rev 100000)"
}
snapshot() {
    rm -rf "$work/saved" "$work/restored"
    at snapshot save "$work/saved" | tail -n 1
    [ "$(at snapshot status "$work/saved" -w json | tail -n 1 | jq .revision)" = "$(at get t -w json | jq .header.revision)" ] &&
        at snapshot restore "$work/saved" --data-dir "$work/restored" >/dev/null && ls "$work/restored/member"
}
members() {
    local own
    own=$(at member list | cut -d, -f1)
    change_members "$own" | sed -E "s/\b$own\b/ID/g; s/ +/ /g" # ids are padded
}
add_again() { # etcd makes a member's id of its address and the time, and within one second it minds the id
    at member add again --learner --peer-urls http://127.0.0.1:26341 >"$work/again"
    ! grep -q 'member ID already exist' "$work/again"
}
change_members() { # the id of the one that is there
    local added own=$1
    at member list
    added=$(at member add new --learner --peer-urls http://127.0.0.1:26341)
    tr ',"' '\n' <<<"$added" | plain | sed 's/^m1=\|^new=/NAME=/' # in the order of their ids
    added=$(awk '$1 == "Member" {print $2}' <<<"$added")
    at member list | grep "$added"
    at member promote "$added"
    at move-leader "$added"
    at move-leader "$own"
    await "an answer about the address" add_again
    cat "$work/again"
    at member update "$added" --peer-urls http://127.0.0.1:26342
    at member remove "$added"
    at member list
}
checks() {
    limit=200 at check datascale --auto-compact --auto-defrag | tr '\r' '\n' | grep -E '^(PASS|FAIL|Error)' | sed -E 's/ : -?[0-9.]+ MB//'
    # How fast it was depends on who else has the machine; errors do not.
    limit=200 at check perf | tr '\r' '\n' | grep -oE 'Throughput|too many errors|^Error.*'
    at get /etcdctl-check --prefix --limit 1
}

run_with() { # etcdctl, etcd
    local command
    etcdctl=$1
    rm -rf "$work/data-1" "$work/etcd-1" "$work/ran"
    member 1 1
    real_etcd "$2" 1 1
    until_true 20 "the member" ready 1
    until_true 20 "etcd" etcd_ready 1
    step "$(ours version | head -n 1)"
    [ "$etcdctl" = etcdctl ] || same_commands
    alike transaction '^SUCCESS\|\|OK\|\|t\|1$'
    alike lock '^held$'
    alike leases '^1\|lease ID keepalived with TTL\(600\)\|lease ID revoked$'
    alike elect '^chair/ID\|one\|chair/ID\|two\|chair/ID\|one\|chair/ID\|two$'
    alike mirror '\|to/b\|2\|to/c\|3$'
    alike status '^\[true,true,true,true,null\]\|[0-9]+ true false$'
    alike hashes '^OK\|http://127.0.0.1:PORT, HASH.*future revision$'
    alike snapshot '^Snapshot saved at .*\|snap\|wal$'
    alike members 'added to cluster.*unstarted.*in sync with leader.*bad leader transferee.*Peer URLs already exists.*removed from cluster'
    [ "${FULL:-0}" = 0 ] || alike checks '^PASS: Approximate system memory used.\|Throughput$'
    crash "${pids[1]}"
    crash "${etcd_pids[1]}"

    sed -E 's/^(3\.5:)?([a-z]+:)?//' tests/e2e/etcd/etcd_commands.txt tests/e2e/etcd/etcd_auth_commands.txt >>"$work/ran"
    "$etcdctl" --help | sed -n '/^COMMANDS:/,/^OPTIONS:/p' | cut -sf2 | sed 's/ *$//' >"$work/commands"
    [ "$(grep -c . "$work/commands")" -gt 40 ] || fail "etcdctl --help names too few commands"
    while read -r command; do
        case $command in
        help | completion* | migrate) continue ;; # they ask no server
        check*) [ "${FULL:-0}" != 0 ] || continue ;;
        esac
        grep -qE "^$command( |\$)" "$work/ran" || fail "no story runs etcdctl $command"
    done <"$work/commands"
}

run_with etcdctl etcd
[ ! -x "$etcd_newer/etcdctl" ] || run_with "$etcd_newer/etcdctl" "$etcd_newer/etcd"
