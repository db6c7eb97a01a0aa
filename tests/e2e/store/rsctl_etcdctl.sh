#!/usr/bin/env bash
# Gives the same input to rsctl with raftstore and to etcdctl with etcd, and compares exit codes, output and stored bytes.
# Then it tests the inputs that only rsctl accepts. Ports 20801-20821.
cd "$(dirname "$0")/../../.." || exit 1
port=20800
. tests/e2e/lib/members.bash
PATH=$(tools/deps_etcd.sh folder):$PATH
url=http://127.0.0.1:20820 peer=http://127.0.0.1:20821
etcd --data-dir "$dir/etcd" --listen-client-urls $url --advertise-client-urls $url --listen-peer-urls $peer \
    --initial-advertise-peer-urls $peer --initial-cluster default=$peer >"$dir/etcd.log" 2>&1 &
pids["etcd"]=$!
plan 1
start 1
ready 1
until_true 20 etcd curl -fso /dev/null $url/health
ec() { timeout 30 etcdctl --endpoints $url "$@"; }

input=
run() {
    printf %s "$input" | "$@" >"$dir/out" 2>"$dir/err"
    echo "${PIPESTATUS[1]}"
}
outcome() { run "$@" && cat -v "$dir/out"; }
same() { is "$* $input" "$(outcome ec "$@")" "$(outcome rs "$@")"; }
txn() { input=$1$'\n'${1:+$'\n'}$2$'\n\n\n' "${@:3}" txn; }                                   # comparison, operations, command…
codes() { is "exit codes of ${*:3} $input" "$1 $2" "$(run ec "${@:3}") $(run rs "${@:3}")"; } # etcdctl's, ours, arguments…
says() { grep -qF -e "$1" "$dir/err" || fail "wanted \"$1\", got: $(cat "$dir/err")"; }
quiet() { is "standard error" "" "$(cat "$dir/err")"; }
succeeds() { is "$* $input" 0 "$(run rs "$@")"; }
value() { rs get --print-value-only "$@"; }

txn "" "$(
    cat <<'END'
put t1 "a\tb\x41\u00e9"
put t2 {"kind":"ConfigMap","data":{"k":"a\nb"}}
put t3 "\a\b\f\n\r\v\\\"\101\377\x00\u20ac\U0001F600"
put "t4\x00\t" ""
put t5\n C:\dir\new
put it's it's
put t6 a"b"c
  put   t7   "two words"
put t8 -- -5
END
)" same
quiet
same get "" --prefix --hex
txn 'value("t1") = "a\tbAé"' 'put t1 --ignore-value' same
txn 'version("t4\x00\t") = "1"' 'get "t4\x00" --prefix' same
txn 'value("t1") = "atbx41u00e9"' 'del t1' same
txn "" 'del "t4\x00\t"' same
txn nonsense 'put a 1' same
txn "" 'nonsense a' same
ok transactions

input=$'two\nlines\n' same put a
same put b ""
quiet
for line in "put -- -k -wjson" "put a --ignore-value" "put none --ignore-value" "put a 1 --lease 77" "put a 1 --lease xyz" \
    get del "get a b --prefix" "get a --prefix --from-key" "get a --rev 999" \
    "get a --dial-timeout=3s" "-wsimple get a" "lease revoke 77" "lease timetolive 77" "lease keep-alive 77" "lease grant x" \
    "compaction 999" "member remove xyz" "alarm list" "alarm disarm" "del t6 t8"; do
    read -ra words <<<"$line"
    same "${words[@]}"
done
says 'deleting every key from "t6" up to "t8"'
succeeds del t6 t8 --range && quiet
same get "" --prefix --hex
codes 2 2 lease keep-alive 77 --once
codes 0 0 defrag
ids() { "$1" member list -wjson --hex | jq -c '[.header.cluster_id, .header.member_id, .members[0].ID | test("^[0-9a-f]+$")]'; }
is "hexadecimal IDs" "$(ids ec)" "$(ids rs)"
ok "arguments and exit codes"

# Both clients ask the same member. rsctl may print further fields, and has its own form of addresses.
at_member() { timeout 30 etcdctl --endpoints "$RSCTL_ENDPOINTS" "$@"; }
lease=$(rs lease grant 600 | cut -d' ' -f2)
succeeds put f $'"é"\t\x01' --lease "$lease"
printed() { # client, arguments…
    printf %s "$input" | "$@" | sed -E 's,http://,,g; s/("(ttl|TTL)" ?: ?)(59.|600)/\1600/g; /^"Took"/d; s/,"took":"[^"]*"//'
}
for line in "get f" "get none" "del none" "txn" "lease timetolive $lease --keys" "lease timetolive 77" "lease list" \
    "lease keep-alive --once $lease" "member list" "alarm list" "endpoint health" "endpoint hashkv"; do
    read -ra words <<<"$line"
    input=$'\nget f\ndel none\n\n\n'
    theirs=$(printed at_member "${words[@]}" -w json) ours=$(printed rs "${words[@]}" -w json)
    jq -e --argjson ours "$ours" '. as $all | [paths(type | . != "object" and . != "array")] |
        length > 0 and all(. as $path | ($all | getpath($path)) == ($ours | getpath($path)))' <<<"$theirs" >/dev/null ||
        fail "$line -w json: etcdctl: $theirs; rsctl: $ours"
    is "$line -w fields" "$(printed at_member "${words[@]}" -w fields | grep -v '^"HashRevision')" \
        "$(printed rs "${words[@]}" -w fields | grep -vE '^"(Hash|Compact)Revision' |
            if [[ $line == *keep-alive* ]]; then grep -v Granted; else cat; fi)"
done
input=
first_event() { "$1" watch f --rev 1 -w "$2" -- false 2>/dev/null; }
is "watch -w json" "$(first_event at_member json | jq -Sc .)" \
    "$(first_event rs json | jq -Sc 'del(.header, .events, .CancelReason)')"
is "watch -w fields" "$(first_event at_member fields)" "$(first_event rs fields)"
is "move-leader" "$(at_member move-leader a1)" "$(rs move-leader a1)"
ok "formats for programs"

# The command fails at the deletion, which stops the watch. etcdctl passes the revision of a whole batch.
same put w $'"é"\t\x01' && same put w $'\xff' && same del w
report='env | grep -E "^ETCD_WATCH_(KEY|VALUE|EVENT)" | sort; [ "$ETCD_WATCH_EVENT_TYPE" = \"PUT\" ]'
watched() { outcome "$1" watch w --rev 1 -- sh -c "$report" | grep -E '^([0-9]+$|ETCD_)'; }
is "a command for each event" "$(watched ec)" "$(watched rs)"
codes 1 1 watch w --rev 1 -- false
piped() {
    head -c 500000 /dev/zero | "$1" put big && "$1" get big 2>"$dir/err" | head -n 1
    echo "${PIPESTATUS[0]}"
}
is "a closed pipe" "$(piped ec)" "$(piped rs)"
quiet
"$bin/rsctl" watch -w json --progress-notify w -- w0 >"$dir/progress" 2>"$dir/err" &
pids["watch"]=$!
until_true 10 progress test -s "$dir/progress"
is "progress in JSON" '[]' "$(jq -c .events "$dir/progress")"
says "taken as END"
ok "watches and pipes"

# Scripts for earlier releases depend on these differences.
codes 128 0 put empty
says "standard input is empty"
txn "" 'put q "\d"' codes 3 0
says "unlike in etcdctl"
codes 4 128 get a --order UP
codes 4 128 get a --consistency x
codes 1 128 get a --no-such-flag
txn "" 'put q {"a": "b"}' codes 0 3
txn "" "put q 'it'\\''s'"$'\ndel a\\ z' succeeds
is "the shell's quoting" "it's" "$(value q)"
txn "" 'put -k cm q 1' succeeds
says "-k has no effect"
input=$'\n\n\nput q 2\n' succeeds txn
says "is ignored"
ETCDCTL_CACERT=ca.crt succeeds get a
says "set RSCTL_CACERT"
two=http://127.0.0.1:20802,http://127.0.0.1:20803
refused 128 "one peer address" member add m2 --peer-urls $two
for change in "add m2" "update a1"; do
    is "etcdctl member $change" 1 "$(run etcdctl --endpoints "$RSCTL_ENDPOINTS" member "${change% *}" "${change#* }" --peer-urls $two)"
    says "one peer address"
done
ok "deliberate differences"

succeeds put /registry/configmaps/default/q '{"kind":'
says "not valid JSON"
txn "" 'del -k cm q' succeeds
is "del -k in a transaction" "0 1" "$(rs get -k cm --count-only) $(value q)"
txn "" 'del -k cm' codes 3 3
crds=/registry/apiextensions.k8s.io/customresourcedefinitions
succeeds put $crds/widgets.example.com '{"spec":{"scope":"Namespaced"}}'
succeeds put $crds/zones.example.com '{"spec":{"scope":"Cluster"}}'
succeeds put $crds/safes.example.com k8s:enc:
succeeds put /registry/example.com/widgets/shop/a widget
succeeds put /registry/example.com/zones/a zone
is "custom resources" "widget zone" "$(value -k Widgets.example.com -nshop a) $(value -k zones.example.com)"
refused 128 "unknown kind" get -k gadgets.example.com
refused 1 "/registry/example.com/safes/" get -k safes.example.com
ok "Kubernetes objects"

stop 1
start 1 --space-floor 1000000g
alarmed() { [ "$(rs alarm list 2>&1)" = "memberID:161 alarm:NOSPACE" ]; }
until_true 10 "an alarm" alarmed
refused 1 "free disk space" alarm disarm
ok alarms
