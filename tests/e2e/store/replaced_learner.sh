#!/usr/bin/env bash
# Replacing a learner moves the members after it in the configuration. None may inherit another's acknowledgements.
cd "$(dirname "$0")/../../.." || exit
port=24720
. tests/e2e/lib/joined.bash

found
at 1 member add old --learner --peer-urls "$(peer_address 4)" >/dev/null || fail "member add"
learner=$(at 1 member list | grep -F "$(peer_address 4)" | cut -d, -f1)
grow # the order is 1, the learner, 2, 3
lead 2
serves 1 2 3
pending_put 2 $marker 1 3
committed=$(field 2 commit)
in_background change 2 member add new --learner --peer-urls "$(peer_address 4)"
until_true 30 "the leader begins to replace the learner" lacks 2 "$learner"
! can_write 2 && ! grep -qx OK "$dir/put.log" || fail "a put that is on one disk of three was acknowledged"
is "the commit index" "$committed" "$(field 2 commit)"
crash 1 3
launch 1 3
serves 1 2 3
ok "a put waits for a quorum while a learner is replaced"
