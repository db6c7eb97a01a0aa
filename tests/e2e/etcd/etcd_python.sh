#!/usr/bin/env bash
# python3-etcd3, which speaks through gRPC's C library: one program (tests/clients/etcd_python.py) asks a member and a real etcd, and must print
# the same. Ports 26201-26249.
base=26200
. tests/e2e/lib/etcd.bash
python=/usr/bin/python3 # Debian's packages are for this one
"$python" -c 'import importlib.util as u; exit(not u.find_spec("etcd3"))' || fail "python3-etcd3 is missing: run make deps"

member 1 1
real_etcd "$newest_etcd" 1 1
until_true 20 "the member" ready 1
until_true 20 "etcd" etcd_ready 1

step "keys, transactions, watches, leases, locks, members"
timeout 120 "$python" tests/clients/etcd_python.py 26231 >"$work/theirs" 2>&1 &
asking=$!
helpers+=("$asking")
timeout 120 "$python" tests/clients/etcd_python.py 26211 >"$work/ours" 2>&1 || fail "at our member: $(tail -n 20 "$work/ours")"
wait "$asking" || fail "at etcd: $(tail -n 20 "$work/theirs")"
diff "$work/theirs" "$work/ours" || fail "other answers (<: etcd's, >: ours)"
expect "its end" '^end: reached$' "$(tail -n 1 "$work/ours")"
refuse "what is wrong" 'not refused' "$(cat "$work/ours")"
echo "  $(wc -l <"$work/ours") lines, the same"
