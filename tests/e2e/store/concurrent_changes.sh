#!/usr/bin/env bash
# Concurrent membership changes on a single voter: each takes effect or is refused.
cd "$(dirname "$0")/../../.." || exit
port=24800
. tests/e2e/lib/joined.bash

all_sent() { [ "$(ss -Htn state established "sport = :$((port + 11))" | awk '$1 > 0' | wc -l)" -ge "$1" ]; }
# The member is paused until all clients have connected, so that their requests arrive together.
change_together() { # add or remove, learner…
    local i list acknowledged=()
    list=$(at 1 member list) || fail "member list"
    kill -STOP "${pids[m1]}"
    for i in "${@:2}"; do
        if [ "$1" = add ]; then
            in_background "change$i" 1 member add "m$i" --learner --peer-urls "$(peer_address "$i")"
        else
            in_background "change$i" 1 member remove "$(grep -F "$(peer_address "$i")" <<<"$list" | cut -d, -f1)"
        fi
    done
    until_true 30 "the clients connect" all_sent $(($# - 1))
    kill -CONT "${pids[m1]}"
    for i in "${@:2}"; do
        ! wait "${pids[mchange$i]}" || acknowledged+=("$i")
        unset "pids[mchange$i]"
    done
    [ "${#acknowledged[@]}" -gt 0 ] || fail "every member $1 was refused"
    for i in "${acknowledged[@]}"; do
        if [ "$1" = add ]; then
            present[i]=$i && unset "absent[i]"
        else
            absent[i]=$i && unset "present[i]"
        fi
    done
    list=$(at 1 member list) || fail "member list"
    is "the learners after member $1 was acknowledged for ${acknowledged[*]}" "(${present[*]})" \
        "($(for i in 2 3 4; do [[ $list != *"$(peer_address $i)"* ]] || echo $i; done | xargs))"
}

store_flags+=(--unsafe-no-fsync) # a change can then commit before the next one is submitted
present=() absent=([2]=2 [3]=3 [4]=4)
found
for _ in {1..20}; do
    change_together add "${absent[@]}"
    change_together remove "${present[@]}"
done
ok "exactly the acknowledged changes take effect"

found
launch 2 3 4
until_true 30 "four voters" has_voters 4
ok "three members join at once"
