#!/usr/bin/env bash
# Runs the load that gives `make CONFIG=optimized` its profile: simulated clusters, a simulated store, and random
# objects of every kind in each encoding. It needs no privileges or network, and shares no load with the benchmarks.
#   tools/train.sh BUILD
set -euo pipefail
build=${1:?usage: tools/train.sh BUILD}
log=$build/train.log

train() { # program, arguments…
    echo "  TRAIN $*"
    "$build/$1" "${@:2}" >"$log" 2>&1 || {
        tail -n 20 "$log" >&2
        exit 1
    }
}

train cluster-sim --seeds 1,2,6,7 --reduce 0
train sim --store --seeds 1-200
SEEDS=60 train unit/encodings_test
