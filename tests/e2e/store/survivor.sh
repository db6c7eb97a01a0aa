#!/usr/bin/env bash
# One member of three survives. After a restart it serves no older state, and rsctl recover gets all of its data: under
# a generated member ID, and from files that were set aside. Ports 23201-23219.
cd "$(dirname "$0")/../../.." || exit 1
port=23200
. tests/e2e/lib/members.bash
tls=(--segment-bytes 1m --snapshot-log-bytes 1m --http-plain-keys)
plan 3
has_keys() { [ "$(rs get key/ --prefix --consistency s -w json | jq .count)" = 100 ]; }
members_are() { [ "$(rs member list -w json | jq -c '[.members[].isLearner == true]')" = "$1" ]; }
replaced() { members_are '[false,false,false]' && ! rs member list | grep -q ^00000000000000a3; }
join() { # without --member-id
    "$bin/raftstore" --cluster-id "$cluster" --join 127.0.0.1:23213 --listen-peer 127.0.0.1:23204 \
        --listen-client 127.0.0.1:23214 --listen-http 127.0.0.1:23219 --data "$dir/m4" "${tls[@]}" >>"$dir/m4.log" 2>&1 &
    pids[m4]=$!
}
recover() { # number
    rm -rf "$dir/m$1.before-recovery"
    cluster=$(rs recover --data-dir "$dir/m$1" -w json | jq -r .newCluster) || fail "recover member $1"
}
leads_alone() { # number
    ready "$1"
    has_keys && members_are '[false]' && rs put after recovery >/dev/null || fail "member $1 after its recovery"
}
unavailable() { # path, body
    curl -s -m 10 "http://127.0.0.1:23213/v3/$1" -d "$2" >"$dir/out"
    grep -qE 'code":14' "$dir/out" && ! grep -q '"revision"' "$dir/out" || fail "$1: $(head -c 300 "$dir/out")"
}

for i in 1 2 3; do start $i; done
for i in 1 2 3; do ready $i; done
printf '%01100000d' 0 | rs put fill >/dev/null || fail "filling the log"
stop 3
rm -rf "$dir/m3"
start 3 --existing
until_true 20 "member 3 votes under a generated ID" replaced
until_true 20 "member 3 has a snapshot" compgen -G "$dir/m3/snap-*" >/dev/null
export RSCTL_ENDPOINTS=127.0.0.1:23213
is "writes" 100 "$(seq -f 'put key/%g x' 100 | rs shell | grep -c OK)"
stop 1
stop 2
has_keys || fail "a serializable read without a quorum"
rs snapshot save "$dir/before" >/dev/null || fail "a backup without a quorum"
is "keys in the backup" 101 "$(rs snapshot status "$dir/before" -w json | jq .totalKey)"

stop 3
start 3 --existing
until_true 20 "member 3 listens" curl -fso /dev/null http://127.0.0.1:23213/version
unavailable kv/range '{"key":"AA==","serializable":true}'
unavailable watch '{"create_request":{"key":"AA=="}}'
for path in lease/leases maintenance/hash maintenance/snapshot; do unavailable $path '{}'; done
is "/v2/keys" 503 "$(curl -so /dev/null -w '%{http_code}' 'http://127.0.0.1:23218/v2/keys/?serializable=true')"
! rs get key/1 --consistency s --command-timeout 300ms 2>/dev/null || fail "a serializable read after the restart"
! rs snapshot save "$dir/after" --command-timeout 300ms 2>/dev/null && [ ! -e "$dir/after" ] || fail "a backup after the restart"
start 2
has_keys || fail "the first serializable read with a quorum"
ok "after a restart, reads and backups are refused until the member has caught up"

stop 2
stop 3
recover 3
is "keys in the recovered snapshot" 101 "$(rs snapshot status "$dir"/m3/snap-* -w json | jq .totalKey)"
start 3 --existing
leads_alone 3
join
until_true 20 "member 4 votes" members_are '[false,false]'
export RSCTL_ENDPOINTS=127.0.0.1:23214
rs put on four >/dev/null || fail "a write on member 4"
stop 3
stop 4
recover 4
mv "$dir/m4/identity" "$dir/identity"
join
wait "${pids[m4]}"
is "exit code without an identity" 1 $?
grep -q "no identity file" "$dir/m4.log" || fail "no reason is logged"
mv "$dir/identity" "$dir/m4/identity"
join
leads_alone 4
ok "a founder that rejoined and a member that joined lead under their generated IDs"

# The snapshot is unreadable for one start, and no member is left to rejoin.
rs put last write >/dev/null || fail "the last write"
stop 4
snapshot=$(basename "$dir"/m4/snap-*)
echo >>"$dir/m4/$snapshot"
join
set_aside() { ! compgen -G "$dir/m4/log-*" >/dev/null; }
until_true 20 "the files are set aside" set_aside
stop 4
refused 1 "the files damaged-1-*" recover --dry-run --data-dir "$dir/m4"
truncate -s -1 "$dir/m4/damaged-1-$snapshot"
before=$(cd "$dir/m4" && cksum damaged-*)
is "the dry run's source" 1 "$(rs recover --data-dir "$dir/m4" --dry-run -w json | jq .setAside)"
recover 4
is "the old files" "$before" "$(cd "$dir/m4.before-recovery" && cksum damaged-*)"
join
leads_alone 4
is "the last write" write "$(rs get last --print-value-only)"
ok "intact files that were set aside are recovered, and damaged ones are named"
