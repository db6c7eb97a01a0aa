#!/usr/bin/env bash
# The example operator raises no false alarm: all six faults in each run, for RUNS seeds from SEED on.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/scenario.bash

operator_reset
step "a fault that does not run is no pass"
example_exits 2 'faults: [{fault: crash, step: 4, write: 50}]'
expect "the reason" "the fault crash has not run: the program has made 0 writes in that step" "$said"

step "seeds"
example_exits 0 'random: [crash, lost-response, stale, stale-restart, missed-state, lost-lease]' \
    --seed "${SEED:-1}" --runs "${RUNS:-50}"
tail -n 8 <<<"$said"
echo "ok"
