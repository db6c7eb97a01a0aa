#!/usr/bin/env bash
# etcd's own client on the store, unmodified: each command goes to a member and to a real etcd beside it, and both must print the same.
# Then what only a story can show: watches that come back, leases that end, long answers, mutual TLS, a cluster of three whose leader is
# killed. Ports 25301-25349.
base=25300
. tests/e2e/lib/etcd.bash

ours() { timeout 20 etcdctl --endpoints http://127.0.0.1:25311 "$@" 2>&1; }
theirs() { timeout 20 etcdctl --endpoints http://127.0.0.1:25331 "$@" 2>&1; }

member 1 1
real_etcd etcd 1 1
until_true 20 "the member" ready 1
until_true 20 "etcd" theirs endpoint health

step "each command, and what etcd says to it"
same_commands
version_in() { "$@" endpoint status -w json | jq -er '.[0].Status.version'; }
expect "rsctl shows the version that etcdctl gets" "^$(version_in ours)$" \
    "$(version_in "$bin/rsctl" --endpoints 127.0.0.1:25311)"

both() { # what, input for etcdctl txn
    local a b
    a=$(ours txn <<<"$2" | plain) b=$(theirs txn <<<"$2" | plain)
    [ "$a" = "$b" ] || fail "a transaction, $1: ours: $a; etcd: $b"
}
both "neither is there" $'value("t") = "1"\n\nput t 2\nget t\n\nput t 1\nget t\n\n'
both "it is" $'value("t") = "1"\nversion("t") = "1"\n\nput t 2\nget t\ndel t\n\nput t 3\n\n'
both "a key twice" $'mod("t") > "0"\n\nput t 2\nput t 3\n\nput t 4\nput t 4\n\n'

step "the same in JSON"
asked() { # port, path, body
    curl -sS -m 20 -w ' %{http_code}' "http://127.0.0.1:$1$2" ${3:+-d "$3"} 2>&1 |
        sed -E 's/"(cluster_id|member_id|raft_term)":"[0-9]+"/"\1":N/g; s/[^ ]* must be (an?|true) [^"]*/BAD/g'
}
count=0
while read -r path body; do
    [[ $path != "#"* && -n $path ]] || continue
    a=$(asked 25311 "$path" "$body") b=$(asked 25331 "$path" "$body")
    same_json "$a" "$b" || printf '%s %s\nours: %s\netcd: %s\n' "$path" "$body" "$a" "$b" >>"$work/differ"
    count=$((count + 1))
done < <(cat tests/e2e/etcd/etcd_requests.txt && echo "/v3/kv/txn $(jq -nc '{success: [range(2000) | {request_range: {key: "YQ=="}}]}')")
[ ! -e "$work/differ" ] || fail "other answers: $(cat "$work/differ")"
echo "  $count requests, the same answers"
[ "$count" -gt 30 ] || fail "there are too few"
expect "a field that is none" 'RangeRequest has no field .*kex.* 400$' "$(asked 25311 /v3/kv/range '{"kex":"YQ=="}')"
expect "no base64" 'BAD.* 400$' "$(asked 25311 /v3/kv/range '{"key":"%"}')"
expect "the version" '^\{"etcdserver":"3\.[0-9.]+","etcdcluster":"3\.[0-9.]+","storage":"3\.5\.0"\} 200$' "$(asked 25311 /version)"
expect "the health" '"health":"true"' "$(asked 25311 /health)"
expect "the metrics" 'raftstore_watches' "$(asked 25311 /metrics)"
coproc LINES { exec curl -sSN http://127.0.0.1:25311/v3/watch -d '{"create_request":{"key":"anNvbg=="}}' 2>&1; }
line() {
    read -rt 10 line <&"${LINES[0]}" || fail "no line of a watch"
    echo "$line"
}
expect "a watch" '^\{"result":\{"header":.*,"created":true\}\}$' "$(line)"
ours put json text >/dev/null
expect "an event" '"events":\[\{"kv":\{"key":"anNvbg==",.*"value":"dGV4dA=="\}\}\]\}\}$' "$(line)"
kill "$LINES_PID"
# From z to a, from a to a, and from a to the end. Then an ID of the client's choice, the same again, the next free one, and no key.
several='{"create_request":{"key":"eg==","range_end":"YQ=="}} {"create_request":{"key":"YQ==","range_end":"YQ=="}}
{"create_request":{"key":"YQ==","range_end":"AA=="}} {"create_request":{"key":"YQ==","watch_id":1,"filters":["NODELETE"]}}
{"create_request":{"key":"YQ==","watch_id":1}} {"create_request":{"key":"YQ=="}} {} {"create_request":{}}'
has_all_lines() { [ "$(wc -l <"$1")" -ge 7 ]; }
for port in 25311 25331; do
    curl -sSN -m 60 "http://127.0.0.1:$port/v3/watch" -d "$several" >"$work/several.$port" 2>&1 &
    helpers+=("$!")
    until_true 20 "several requests in one body" has_all_lines "$work/several.$port"
    kill "$!"
done
diff <(jq -Sc 'del(.result.header)' "$work/several.25311") <(jq -Sc 'del(.result.header)' "$work/several.25331") || fail "several requests"

step "a truncated message to each method of gRPC"
grpc_status() { # port, method, a message of two bytes
    printf '\0\0\0\0\2%s' "${3:-$'\12\5'}" | curl -sv -m 20 --http2-prior-knowledge -H 'content-type: application/grpc' -H 'te: trailers' --data-binary @- \
        "http://127.0.0.1:$1$2" 2>&1 | grep -aoE 'grpc-status: [0-9]+' | head -n 1
}
# etcd 3.4 lacks AuthStatus and RangeStream.
for method in $(grep -oE '"/(etcdserver|v3)[^"]*' raftstore/etcd/methods.c | cut -c 2- | grep -vE 'AuthStatus|RangeStream'); do
    a=$(grpc_status 25311 "$method") b=$(grpc_status 25331 "$method")
    [ -n "$a" ] && [ "$a" = "$b" ] || echo "$method: ours: $a; etcd: $b" >>"$work/differ"
done
[ ! -e "$work/differ" ] || fail "other statuses: $(cat "$work/differ")"

step "a client cannot raise an alarm"
expect "the status" ' 12$' "$(grpc_status 25311 /etcdserverpb.Maintenance/Alarm $'\10\1')"

step "locks and elections"
ask() { curl -sS -m 20 "http://127.0.0.1:25311/v3/$1" -d "$2"; }
wait_for() { # a request that waits for its turn
    curl -sS -m 60 "http://127.0.0.1:25311/v3/$1" -d "$2" >"$work/place-$3" &
    places[$3]=$!
}
in_queue() { [ "$(ours get "$2/" --prefix --keys-only | grep -c /)" = "$1" ]; }
has() { [ -s "$work/place-$1" ]; }
places=()
for i in 1 2 3 4; do ask lease/grant "{\"TTL\":100,\"ID\":$i}" >/dev/null; done
ask lock/lock '{"name":"cQ==","lease":1}' >/dev/null
for i in 2 3 4; do
    wait_for lock/lock "{\"name\":\"cQ==\",\"lease\":$i}" "$i"
    until_true 10 "$i queues" in_queue "$i" q
done
kill "${places[3]}"
until_true 10 "who leaves takes his key with him" in_queue 3 q
! has 2 && ! has 4 || fail "a lock that another one has"
ask lock/unlock '{"key":"cS8x"}' >/dev/null
until_true 10 "the second has it" has 2
expect "his key" '"key":"cS8y"' "$(cat "$work/place-2")"
! has 4 || fail "two have the lock"
ask lease/revoke '{"ID":2}' >/dev/null
until_true 10 "the last has it when the second's lease ends" has 4
wait_for lock/lock '{"name":"cQ==","lease":1}' 1
until_true 10 "one more queues" in_queue 2 q
ask lease/revoke '{"ID":1}' >/dev/null
ask lock/unlock '{"key":"cS80"}' >/dev/null
until_true 10 "his turn" has 1
expect "without a lease there is no lock" 'mutex: session is expired' "$(cat "$work/place-1")"

own=$(ask lock/lock '{"name":"cw=="}' | jq -r .key | base64 -d)
expect "a lock without a lease gets one" 'granted with TTL\(60s\)' "$(ours lease timetolive "${own#s/}")"

coproc LEADERS { exec curl -sSN http://127.0.0.1:25311/v3/election/observe -d '{"name":"cg=="}' 2>&1; }
leader() {
    read -rt 10 line <&"${LEADERS[0]}" || fail "no leader is told"
    jq -r .result.kv.value <<<"$line" | base64 -d
}
first=$(ask election/campaign '{"name":"cg==","lease":3,"value":"b25l"}' | jq -c .leader)
expect "the first leads" '^one$' "$(leader)"
wait_for election/campaign '{"name":"cg==","lease":4,"value":"dHdv"}' 5
until_true 10 "another one stands" in_queue 2 r
ask election/proclaim "{\"leader\":$first,\"value\":\"T05F\"}" >/dev/null
expect "it says something else" '^ONE$' "$(leader)"
ask election/resign "{\"leader\":$first}" >/dev/null
expect "the second leads" '^two$' "$(leader)"
until_true 10 "and knows" has 5
kill "$LEADERS_PID"

step "watches"
coproc WATCH { exec etcdctl --endpoints http://127.0.0.1:25311 watch --prefix w/ 2>&1; }
watching() { curl -s http://127.0.0.1:25321/metrics | grep -q '^raftstore_watches 1$'; }
until_true 10 "a watch" watching
next() {
    read -rt 10 line <&"${WATCH[0]}" || fail "no event"
    echo "$line"
}
begin=$(ours get w/1 -w json | jq .header.revision)
ours put w/1 one >/dev/null
expect "an event" '^PUT w/1 one$' "$(next) $(next) $(next)"
kill -9 "${pids[1]}"
wait "${pids[1]}" 2>/dev/null
member 1 1
until_true 20 "the member is back" ready 1
ours put w/2 two >/dev/null
expect "after a restart it goes on where it was" '^PUT w/2 two$' "$(next) $(next) $(next)"
ours del w/1 >/dev/null
expect "a deletion" '^DELETE w/1 $' "$(next) $(next) $(next)"
kill "$WATCH_PID"
revision=$(ours get w/2 -w json | jq .header.revision)
etcdctl --endpoints http://127.0.0.1:25311 watch --prefix w/ --rev "$begin" >"$work/past" 2>&1 &
helpers+=("$!")
until_true 10 "from the past" grep -x one "$work/past"
crash "$!"
ours compaction "$revision" >/dev/null
expect "from a past that is gone" 'required revision has been compacted' "$(ours watch w/1 --rev 2)"

step "leases"
lease=$(ours lease grant 100 | awk '{print $2}')
ours put kept/1 x --lease="$lease" >/dev/null
expect "its keys" 'attached keys\(\[kept/1\]\)' "$(ours lease timetolive "$lease" --keys)"
ours put l/1 x --lease="$(ours lease grant 2 | awk '{print $2}')" >/dev/null || fail "a key with a short lease"
gone() { [ -z "$(ours get l/1)" ]; }
until_true 10 "the lease ends, and its key" gone
expect "one that is kept" "keepalived with TTL\(100\)" "$(ours lease keep-alive --once "$(ours lease grant 100 | awk '{print $2}')")"
expect "a lock" "^held$" "$(ours lock l echo held)"

step "answers longer than a message usually is"
head -c 700000 /dev/urandom | base64 -w 0 >"$work/big"
for i in 1 2 3 4 5 6; do ours put "big/$i" <"$work/big" >/dev/null || fail "a value of 900 KB"; done
sums=$(ours get --prefix big/ --print-value-only | sort | uniq -c | awk '{print $1}')
[ "$sums" = 6 ] || fail "six equal values, got $sums"
seq 1 3000 | sed 's/.*/put many\/& value-of-&/' | split -l 100 - "$work/many."
for part in "$work"/many.*; do printf '\n%s\n\n\n' "$(cat "$part")" | ours txn >/dev/null; done
[ "$(ours get --prefix many/ --keys-only | grep -c many)" = 3000 ] || fail "3000 keys"
[ "$(ours get --prefix many/ --limit 2500 -w json | jq '[.more, .count, (.kvs | length)] | tostring')" = '"[true,3000,2500]"' ] || fail "a page of them"

step "three members behind TLS, the leader is killed"
kill "${pids[1]}"
wait "${pids[1]}"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=store" -addext 'subjectAltName=IP:127.0.0.1' \
    -keyout "$work/key" -out "$work/cert" 2>/dev/null || fail "no certificate"
rm -rf "$work"/data-*
for i in 1 2 3; do member "$i" "1 2 3" --ca "$work/cert" --cert "$work/cert" --key "$work/key"; done
cluster() {
    timeout 20 etcdctl --endpoints https://127.0.0.1:25311,https://127.0.0.1:25312,https://127.0.0.1:25313 --cacert "$work/cert" --cert "$work/cert" \
        --key "$work/key" "$@" 2>&1
}
for i in 1 2 3; do until_true 20 "member $i" ready "$i"; done
named() { cluster member list | grep 'started, m3, https://127.0.0.1:25303, https://127.0.0.1:25313, false'; }
until_true 10 "they have told their names" named
cluster put before kill >/dev/null || fail "a write"
leader=$(cluster endpoint status -w json | jq -r '.[0].Status.leader % 16 - 0')
kill -9 "${pids[leader]}"
expect "a write without it" '^OK$' "$(cluster put after kill)"
expect "and a read" '^kill$' "$(cluster get before --print-value-only)"
in_json() { curl -sS --cacert "$work/cert" "$@" 2>&1; }
expect "a read in JSON" '"value":"a2lsbA=="' "$(in_json --cert "$work/cert" --key "$work/key" "https://127.0.0.1:2531$((leader % 3 + 1))/v3/kv/range" -d '{"key":"YmVmb3Jl"}')"
expect "a stranger in JSON" '^curl: ' "$(in_json "https://127.0.0.1:2531$((leader % 3 + 1))/v3/kv/range" -d '{"key":"YmVmb3Jl"}')"
expect "a stranger" 'refused|certificate|context deadline exceeded' "$(timeout 20 etcdctl --endpoints https://127.0.0.1:2531$((leader % 3 + 1)) --cacert "$work/cert" --command-timeout 2s get before 2>&1)"

step "roles hold in JSON, too"
i=$((leader % 3 + 1))
kill "${pids[i]}"
wait "${pids[i]}"
member "$i" "1 2 3" --ca "$work/cert" --cert "$work/cert" --key "$work/key" --roles cn:store=read
until_true 20 "member $i" ready "$i"
as_reader() { in_json --cert "$work/cert" --key "$work/key" "https://127.0.0.1:2531$i/v3/kv/$1" -d "$2"; }
expect "a read" '"value":"a2lsbA=="' "$(as_reader range '{"key":"YmVmb3Jl"}')"
expect "a write" 'etcdserver: permission denied.*"code":7' "$(as_reader put '{"key":"YmVmb3Jl"}')"

step "a member that is left alone sends away who wants a leader"
etcdctl --endpoints "https://127.0.0.1:2531$i" --cacert "$work/cert" --cert "$work/cert" --key "$work/key" watch quiet >"$work/alone" 2>&1 &
helpers+=("$!")
watching() { curl -s "http://127.0.0.1:2532$i/metrics" | grep -q '^raftstore_watches 1$'; }
until_true 10 "a watch" watching
crash "${pids[i % 3 + 1]}"
until_true 20 "etcdctl's watch ends" grep -q 'etcdserver: no leader' "$work/alone"
from_memory() { in_json --cert "$work/cert" --key "$work/key" "https://127.0.0.1:2531$i/v3/kv/range" -d '{"key":"YmVmb3Jl","serializable":true}' "$@"; }
expect "a read that needs none" '"value":"a2lsbA=="' "$(from_memory)"
expect "and wants one" 'etcdserver: no leader.*"code":14' "$(from_memory -H 'Grpc-Metadata-hasleader: true')"
expect "it does not say that a lease is gone" 'etcdserver: no leader' \
    "$(in_json --cert "$work/cert" --key "$work/key" "https://127.0.0.1:2531$i/v3/lease/timetolive" -d '{"ID":1}')"
