#!/usr/bin/env bash
# keelson undo neither overwrites nor deletes an object that has changed after its plan was made. Needs root.
. tests/e2e/lib/lib.sh
hosts=1
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash
. tests/e2e/lib/undo.bash
as_ann() { must --as ann --as-group system:masters "$@"; }

change_and_confirm() {
    until_true 20 "the question" grep -F '[y/N]' "$work/question" >&2
    must patch configmap edited created -p '{"data": {"by": "bob"}}'
    must delete configmap replaced
    must create configmap replaced --from-literal by=ann
    echo y
}

succeeds 1 init --host h1
use 1
for object in edited untouched; do must create configmap "$object" --from-literal by=admin; done
for object in created replaced; do as_ann create configmap "$object" --from-literal by=ann; done
as_ann patch configmap edited untouched -p '{"data": {"by": "ann"}}'

step "three of four objects change while the question is open"
change_and_confirm | on 1 "$bin/keelson" undo --user ann --since 10m >"$work/question"
status=$?

has admin .data.by configmap untouched
has bob .data.by configmap edited
has bob .data.by configmap created
has ann .data.by configmap replaced
for object in edited created replaced; do
    expect "the report" "CONFLICT: configmaps/$object .*changed since the plan" "$(<"$work/question")"
done
expect "the exit code" '^3$' "$status"
