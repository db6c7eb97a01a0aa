# What the stories of etcd's clients share: members, and real etcds beside them. Sourced in place of lib.sh, with `base` set: member N listens at
# base+N for members, base+10+N for clients and base+20+N for HTTP; etcd N at base+29+2N for clients and at the next port for members.
etcd_newer=$(tools/deps_etcd.sh folder) etcd_clients=$(tools/deps_etcd_clients.sh folder) # before the home becomes another
. tests/e2e/lib/lib.sh
export ETCDCTL_API=3
command -v etcd >/dev/null && command -v etcdctl >/dev/null || fail "etcd is missing: run make deps"
newest_etcd=$etcd_newer/etcd
[ -x "$newest_etcd" ] || newest_etcd=etcd

cluster=0123456789abcdef0123456789abcdef ids=(0 00000000000000e1 00000000000000e2 00000000000000e3)
member() { # number, members, more flags…
    local i=$1 all="" clients="" n
    for n in $2; do
        all+=,${ids[n]}=127.0.0.1:$((base + n))
        clients+=,${ids[n]}=127.0.0.1:$((base + 10 + n))
    done
    "$bin/raftstore" --data "$work/data-$i" --member-id "${ids[i]}" --cluster-id "$cluster" --name "m$i" --members "${all:1}" --clients "${clients:1}" \
        --listen-peer "127.0.0.1:$((base + i))" --listen-client "127.0.0.1:$((base + 10 + i))" --listen-http "127.0.0.1:$((base + 20 + i))" "${@:3}" \
        >>"$work/member-$i.log" 2>&1 &
    pids[i]=$!
    helpers+=("$!")
}
ready() { curl -fs "http://127.0.0.1:$((base + 20 + $1))/readyz"; } # number
member_url() { echo "http://127.0.0.1:$((base + 10 + $1))"; }

etcd_url() { echo "http://127.0.0.1:$((base + 29 + 2 * $1))"; }
real_etcd() { # program, number, members, more flags…
    local i=$2 all="" n peer=http://127.0.0.1:$((base + 30 + 2 * $2))
    for n in $3; do all+=,m$n=http://127.0.0.1:$((base + 30 + 2 * n)); done
    "$1" --data-dir "$work/etcd-$i" --name "m$i" --listen-client-urls "$(etcd_url "$i")" --advertise-client-urls "$(etcd_url "$i")" \
        --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --initial-cluster "${all:1}" "${@:4}" >>"$work/etcd-$i.log" 2>&1 &
    etcd_pids[i]=$!
    helpers+=("$!")
}
etcd_ready() { curl -fs -m 2 "$(etcd_url "$1")/health"; } # number

crash() { # a process of the story's own; its ports are free afterwards
    kill -9 "$1" || fail "process $1 has ended by itself"
    wait "$1" 2>/dev/null || true
}

# What differs by nature in what etcdctl prints: addresses, ids, times, and its own log of what it tried again.
plain() { grep -av retry_interceptor | sed -E '
    s/(127\.0\.0\.1:)[0-9]{5}/\1PORT/g
    s/"(ID|cluster_id|member_id|raft_term)":[0-9]+/"\1":N/g
    s/"(ClusterID|MemberID|RaftTerm)" : [0-9]+/"\1" : N/
    s/[0-9a-f]{12,16}/ID/g
    s/(took = ).*/\1/'; }
# Ours is the JSON of 3.4. Debian's 3.5 has spaces in it, errors without the field `error`, and other statuses of HTTP for some of them.
[[ $(etcd --version) == *" 3.4."* ]] && json_of_3_4=1 || json_of_3_4=""
as_of_3_5() {
    sed -zE 's/^\{"error":".*",("message":.*),("code":[0-9]+)\}/{\2,\1}/; s/ 412\n/ 400\n/
        s/^(Not Found)\n 404/{"code":5,"message":"\1"} 404/; s/^(Method Not Allowed)\n 405/{"code":12,"message":"\1"} 501/'
}
same_json() { # ours, etcd's; each with its status behind it
    [ "$1" = "$2" ] || { [ -z "$json_of_3_4" ] && [ "$(as_of_3_5 <<<"$1")" = "$(sed -E 's/, +(["{])/,\1/g' <<<"$2")" ]; }
}
# Each line of the table goes to the story's functions `ours` and `theirs`.
same_commands() {
    local count=0 line words a b code_a code_b
    while IFS= read -r line; do
        [[ $line != "#"* && -n $line ]] || continue
        eval "words=($line)"
        a=$(ours "${words[@]}" </dev/null) code_a=$?
        b=$(theirs "${words[@]}" </dev/null) code_b=$?
        [ "$(plain <<<"$a")" = "$(plain <<<"$b")" ] && [ "$code_a" = "$code_b" ] ||
            printf 'etcdctl %s\nours (%s): %s\netcd (%s): %s\n' "$line" "$code_a" "$a" "$code_b" "$b" >>"$work/differ"
        count=$((count + 1))
    done <tests/e2e/etcd/etcd_commands.txt
    [ ! -e "$work/differ" ] || fail "other answers: $(cat "$work/differ")"
    echo "  $count commands, the same answers"
    [ "$count" -gt 60 ] || fail "there are too few"
}
