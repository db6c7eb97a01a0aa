#!/usr/bin/env bash
# Runs the commands of the README and the users' pages word for word, or checks that another test runs them
# (tests/cases/documented_commands). A command without a row fails, and so does a row without a command.
# e2e/tutorial runs the tutorial. Needs root.
# release build: it types the manual's commands, which name that build
. tests/support/permissions.bash
needs containers
{ tools/images.sh build/images && tools/images_postgres.sh build/images; } >/dev/null || exit 1 # downloads, so before lib.sh
. tests/e2e/lib/lib.sh

step "every documented command has a row"
mapfile -t pages < <(printf '%s\n' README.md SECURITY.md docs/*.md docs/reference/other-settings.md \
    docs/reference/{metrics,{host,manifest,security,store,workload}-rules}.md | grep -vx docs/tutorial.md)
# The lines of sh blocks, and the commands within sentences.
awk -v blocks="$work/blocks" -v inline="$work/inline" '
    /^```/ { fence = fence == "" ? $0 : ""; next }
    fence == "```sh" { sub(/  +# .*/, ""); print >blocks }
    fence != "" { next }
    { while (match($0, /`[^`]+`/)) {
        command = substr($0, RSTART + 1, RLENGTH - 2); $0 = substr($0, RSTART + RLENGTH)
        if (command ~ /^(keelson|rsctl|kubectl|etcdctl|make) /) print command >inline } }' "${pages[@]}"
grep -v '^#' tests/cases/documented_commands | grep . >"$work/rows"
sed 's/ => .*//' "$work/rows" >"$work/known"
missing=$(
    grep -vxFf "$work/known" "$work/blocks"
    awk 'NR == FNR { known[$0 " "]; next } { for (row in known) if (index(row, $0 " ") == 1) next; print }' "$work/known" "$work/inline"
)
[ -z "$missing" ] || fail "these commands have no row: $missing"
unused=$(cat "$work/blocks" "$work/inline" | grep -vxFf - "$work/known")
[ -z "$unused" ] || fail "no page has these commands: $unused"

step "the named tests run their commands"
split_row() { command=${1%% => *} where=${1#* => } && pattern=${where#* => } where=${where%% => *}; }
while IFS= read -r row; do
    split_row "$row"
    [[ $where == here* ]] || grep -qE -- "$pattern" <(grep -v '^ *#' "$where") || fail "$where does not run \"$command\": it has no /$pattern/"
done <"$work/rows"

step "the other commands, as a new user types them"
unset -f rsctl keelson # rsctl.env puts the real ones into the PATH
checkout=$work/checkout
# Without .git, make would link the programs again with an unknown commit, while other tests run them.
mkdir "$checkout" && ln -s "$PWD"/* "$PWD/.git" "$checkout" && cd "$checkout" || fail "a checkout"
CLUSTER_DIR=$checkout/.cluster
end() { # on any exit
    local status=$?
    [ ! -e "$CLUSTER_DIR/cluster.json" ] || build/bin/keelson down --dir "$CLUSTER_DIR"
    return "$status"
}
trap 'end; cleanup' EXIT

# The objects that the pages' examples name.
create_examples() {
    until_true 30 "the restarted master is back" rsctl endpoint health
    kubectl create namespace shop >/dev/null && until_true 20 "the namespace has its ServiceAccount" kubectl get -n shop serviceaccount default
    kubectl create -f - >/dev/null <<'YAML' || fail "the examples"
---
{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: main, image: "keelson/demo:1", resources: {requests: {cpu: 10m}, limits: {cpu: 1}}}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: web-0, namespace: shop}, spec: {nodeSelector: {disk: none}, containers: [{name: main, image: "keelson/demo:1"}]}}
YAML
    until_output 20 "the scheduler has seen the pod" FailedScheduling kubectl get events -n shop
}
follow_a_log() {
    "$bin/keelson" logs apiserver -f --dir "$CLUSTER_DIR" >"$work/followed" 2>&1 &
    helpers+=("$!")
    until_true 20 "a log is followed" grep -q INFO "$work/followed"
    kill "${helpers[-1]}"
}

while IFS= read -r row <&3; do
    split_row "$row"
    [[ $where == here* ]] || continue
    wanted_status=0
    case $command in
    *"why pod/db-0") until_output 60 "db-0 is scheduled" '^node-' kubectl get pod db-0 -o 'jsonpath={.spec.nodeName}' ;;
    "rsctl tree /registry") create_examples && follow_a_log ;;
    "jepsen/nemesis/partition status") wanted_status=3 ;;
    esac
    echo "  $command"
    eval "${command//NAME/${where#here }}" >"$work/output" 2>&1 </dev/null
    [ $? = "$wanted_status" ] || fail "$command: $(tail -n 5 "$work/output")"
    expect "$command" "$pattern" "$(cat "$work/output")"
done 3<"$work/rows"
