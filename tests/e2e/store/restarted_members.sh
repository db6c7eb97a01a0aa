#!/usr/bin/env bash
# A restarted member lists all members, also between the election and the first commit, which slow disks prolong.
cd "$(dirname "$0")/../../.." || exit
port=24820
. tests/e2e/lib/joined.bash

found
grow
serves 1 2 3
crash 1 2 3
for i in 1 2 3; do disk "$i" slow 300; done
launch 1 2 3

lists=0
lists_all_until_ready() {
    local i list
    for i in 1 2 3; do
        list=$(at "$i" --command-timeout 1s member list --consistency s 2>/dev/null) || continue
        is "the members that member $i lists" 3 "$(wc -l <<<"$list")"
        lists=$((lists + 1))
    done
    curl -fso /dev/null --noproxy '*' --max-time 5 "http://127.0.0.1:$((port + 18))/readyz" && ((lists > 0))
}
until_true 60 "member 3 is ready" lists_all_until_ready
ok "each of $lists lists has all members"
