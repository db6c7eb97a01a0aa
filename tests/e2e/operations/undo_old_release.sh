#!/usr/bin/env bash
# keelson undo with an API server and a node of 1.0.0, which report neither kept data nor earlier namespaces. Needs
# root, and the history for tests/released/build.sh.
# check-all: lifecycle
old=$(tests/released/build.sh 7aa37fe2) || exit # before the home directory changes
. tests/e2e/lib/lib.sh
hosts=1
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash
. tests/e2e/lib/undo.bash
undo() { out=$(on 1 "$built/keelson" undo "$@" 2>&1 </dev/null); }
flags=(-n shop --kubeconfig "$work/ann")

cp --remove-destination "$old"/{raftstore,apiserver,controllers,scheduler,nodeagent,netproxy,rsctl,keelson} "$bin" ||
    fail "install 1.0.0"
succeeds 1 init --host h1 --pods
use 1
host 1 kubeconfig --user ann >"$work/ann" 2>/dev/null || fail "kubeconfig"

step "a running pod confirms its volume's data"
database shop
began=$(now)
must delete namespace shop
undoes namespace/shop
has unknown '.items[0].metadata.annotations.keelson\.io/kept-data' pv
has Running .status.phase -n shop pod db-0
has_rows shop
undoes namespace/shop --wait 0s # as for a volume whose turn comes after the deadline

step "a namespace's user deletes only within the present namespace's time"
must -n shop create rolebinding ann --clusterrole edit --user ann
revision=$(field .metadata.resourceVersion namespace shop)
must -n shop create configmap settings
fails_with 1 'may replace a deleted one' configmap/settings "${flags[@]}" --yes
fails_with 1 'may replace a deleted one' configmap/settings "${flags[@]}" --yes --since "$began"
undoes configmap/settings "${flags[@]}" --since "$revision" --until "$(now)"
is_gone -n shop configmap settings || fail "it stays: $out"

step "that user restores an object"
must -n shop create configmap other
must -n shop delete configmap other
undoes configmap/other "${flags[@]}"
expect "what it cannot know" '^not checked: dependents' "$out"
