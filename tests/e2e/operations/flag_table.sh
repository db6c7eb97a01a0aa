#!/usr/bin/env bash
# The table of Kubernetes' flags agrees with what the programs accept, and covers the public configurations. No cluster.
. tests/e2e/lib/lib.sh
check() { PYTHONPATH=tools python3 -B tests/settings/check.py "$@" || fail "check.py $1"; }

step "the programs"
check ours "$bin"

step "the public configurations"
"$bin/keelson" config show --dir "$work/none" >"$work/shown.yaml" || fail "config show"
check public "$work/shown.yaml"
