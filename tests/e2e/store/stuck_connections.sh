#!/usr/bin/env bash
# After a partition, no member's writes wait for TCP to try an old connection again. The test keeps dropping the old
# connections' packets, which stands for TCP's backoff. A leader that receives only small packets is replaced.
cd "$(dirname "$0")/../../.." || exit
. tests/support/permissions.bash
needs namespaces
[ -n "${KEELSON_ISOLATED:-}" ] || exec tests/isolated bash "$0"
port=24900
. tests/e2e/lib/members.bash

dialing_ports() {
    ss -Htn state established "dport > :$port and dport <= :$((port + 3))" | awk '{ sub(/.*:/, "", $3); print $3 }'
}
all_connected() { [ "$(dialing_ports | wc -l)" = 12 ]; }

plan 3
for i in 1 2 3; do start $i; done
for i in 1 2 3; do ready $i; done
until_true 20 "two connections to each peer" all_connected

nft "add table ip cut; add chain ip cut in { type filter hook input priority 0; }
    add rule ip cut in tcp sport { $(dialing_ports | paste -sd,) } tcp dport $((port + 1))-$((port + 3)) drop" ||
    fail "nft"
for i in 1 2 3; do
    rs --endpoints "127.0.0.1:$((port + 10 + i))" --command-timeout 25s put key $i || fail "member $i does not write"
done
! grep 'bulk=1 why=".*timed out' "$dir"/m?.log || fail "a write waited for the kernel to give up its connection"
ok "writes leave the old connections"

leads() { [ "$(rs --endpoints "127.0.0.1:$((port + 10 + $1))" endpoint status | cut -d, -f9)" = " true" ]; }
find_leader() {
    for leader in 1 2 3; do leads $leader && return; done
}
until_true 20 "a leader" find_leader
nft "flush chain ip cut in; add rule ip cut in tcp dport $((port + leader)) meta length > 1400 drop" || fail "nft"
for i in 1 2 3; do
    [ $i = "$leader" ] || rs --endpoints "127.0.0.1:$((port + 10 + i))" --command-timeout 25s put key "$(seq 1000)" ||
        fail "member $i does not write a large value"
done
ok "a leader that loses large packets is replaced"

# If new connections worked for a moment, followers that reconnect in turn would keep such a leader.
closings() { grep -c "connection to member closed\" member=0*a$leader bulk=0" "$dir/m$1.log"; }
has_closed() { [ "$(closings "$1")" -ge "$2" ]; }
await_closings() { # how many more, of each other member's connection
    local i wanted=()
    for i in 1 2 3; do wanted[i]=$(($(closings $i) + $1)); done
    for i in 1 2 3; do
        [ $i = "$leader" ] || until_true 60 "member $i reconnects" has_closed $i "${wanted[i]}"
    done
}
term() { rs --endpoints "127.0.0.1:$((port + 10 + leader))" endpoint status | cut -d, -f11; }

other=127.0.0.1:$((port + 11 + leader % 3))
await_closings 1
before=$(term) || fail "the former leader's term"
for i in 1 2 3; do # at least one of these moves begins a new term
    [ $i = "$leader" ] || until_true 30 "member $i leads" rs --endpoints "$other" move-leader "a$i"
done
await_closings 2
is "the former leader's term" "$before" "$(term)"
nft delete table ip cut
ok "its new connections carry nothing"
