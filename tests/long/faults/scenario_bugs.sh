#!/usr/bin/env bash
# Each fault of a program finds its kind of bug in the example operator, and the saved scenario fails again.
#   tests/long/faults/scenario_bugs.sh [FAULT...]
. tests/e2e/lib/lib.sh
. tests/e2e/lib/scenario.bash

chosen=" $* "
finds() { # fault, the bug, pattern of the failure, arguments of plant…
    [[ $chosen == "  " || $chosen == *" $1 "* ]] || return 0
    step "$1: $2"
    operator_reset
    plant "${@:4}"

    example_exits 1 "explore: [$1]"
    expect "the failure" "$3" "$said"
    expect "the fault" "^$1\$" "$(reported '.faults[].fault')"
    sed -n '/^FAILED/,/^faults/s/^/  /p' <<<"$said"
    echo "  found by run $(reported '.runs | length - 2'), after $(reported '.duration / 1000 | round') s"

    chaos_exits 1 replay "$report"
    expect "the replay's failure" "$3" "$said"
}

finds crash "the finalizer is removed before the catalog's entry" 'configmaps default/catalog: data.shop is "version' \
    operator.mjs 'await finalize(database);' \
    '{ await setFinalizers(database, []); await finalize(database); }'
finds lost-response "a create is sent again after an error" '"a request gets one backup" is false' \
    operator.mjs 'return call(method, path, body);' \
    'return call(method, path, body).catch((e) => e.status === 504 ? call(method, path, body) : Promise.reject(e));'
finds stale "a deletion has no preconditions" 'in service or kept" is false .*shop-2, by program-' \
    operator.mjs '{ preconditions: { uid, resourceVersion } }' '{}'
finds stale-restart "the cache is trusted after a restart" 'in service or kept" is false|still differ' \
    operator.mjs 'if (current?.metadata.resourceVersion !== database.metadata.resourceVersion) return;' ''
finds missed-state "a new list does not report deletions" 'secrets default/shop is missing' \
    kube.mjs '[...before.values(), ...this.objects.values()]' 'this.objects.values()'
finds lost-lease "the leader goes on without its Lease" 'two leaders: program-[12] has sent' \
    kube.mjs 'if (performance.now() < this.#deadline) return;' 'return;'
echo "ok"
