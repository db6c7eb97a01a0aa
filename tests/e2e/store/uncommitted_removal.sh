#!/usr/bin/env bash
# A removal that was never committed does not make its member exit.
cd "$(dirname "$0")/../../.." || exit
port=24780
. tests/e2e/lib/joined.bash

found
grow
lead 1
serves 1 2 3
stall 2 3
# Each configuration in the log contains the address of member 2.
configurations() { cat "$dir"/m1/log-* | grep -aoF "$(peer_address 2)" | wc -l; }
is_logged() { lacks 1 "$(first_id 3)" && [ "$(configurations)" -gt "$before" ]; }
before=$(configurations)
in_background change 1 member remove "$(first_id 3)"
until_true 30 "the removal is in the leader's log" is_logged
crash change 2 3 1
launch 2 3
serves 2 3
at 3 put key value >/dev/null || fail "put"
is "members" 3 "$(at 3 member list | wc -l)"

crash 2
launch 1
stays_and_serves() {
    kill -0 "${pids[m3]}" 2>/dev/null || fail "member 3 exited, although its removal was not committed"
    can_write 1
}
until_true 30 "members 1 and 3 accept a write" stays_and_serves
is "the acknowledged key" value "$(at 1 get key --print-value-only)"
has_voters 3 || fail "not three voters: $(at 1 member list)"
ok "the member stays, and forms a quorum with the one that tried to remove it"
