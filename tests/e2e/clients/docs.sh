#!/usr/bin/env bash
# Every command of README.md and docs/operations.md is run by a test. README's are run here, word for word; for the other page, the table
# below names the test and a line of it. A command that is new in the pages fails here until it stands in one of the two. Needs root.
{ tools/images.sh build/images && tools/images_postgres.sh build/images; } >/dev/null || exit 1 # downloads, so before lib.sh
. tests/e2e/lib/lib.sh
[ "$(id -u)" = 0 ] || fail "this story needs root (network namespaces, containers)"

commands() { # page: those of its blocks, and those that stand in its text
    awk '/^```/ {code = !code; next}
        code {sub(/  +# .*/, ""); if ($0 != "") print; next}
        {while (match($0, /`[^`]+`/)) {
            one = substr($0, RSTART + 1, RLENGTH - 2); $0 = substr($0, RSTART + RLENGTH)
            if (one ~ /^(keelson|rsctl|kubectl|make|apt) /) print one}}' "$1" | awk '!seen[$0]++'
}

step "the commands of docs/operations.md"
# command | test | what a line of it has (extended regular expression)
cat >"$work/table" <<'TABLE'
make deb && apt install ./build/keelson_*.deb | tests/machines/boot.sh | apt-get .*install /root/keelson.deb
make install PREFIX=/usr/local DESTDIR= | tests/e2e/operations/install.sh | make install PREFIX=/usr DESTDIR=
keelson help COMMAND | tests/e2e/operations/manual.sh | "\$bin/\$program" help "\$command"
keelson init | tests/e2e/operations/package.sh | on keelson init
keelson join https://10.0.0.11:6443 --token … --ca-hash sha256:… --master | tests/e2e/operations/hosts.sh | host 2 "\$\{master\[@\]\}"
keelson join https://10.0.0.11:6443 --token … --ca-hash sha256:… | tests/e2e/operations/hosts.sh | host 4 "\$\{node\[@\]\}"
keelson join https://10.0.0.11:6443 --token … --ca-hash sha256:… --witness | tests/e2e/operations/witness_host.sh | host 3 "\$\{third\[@\]\}"
keelson token --master | tests/e2e/operations/hosts.sh | host 1 token --master
keelson join | tests/e2e/operations/hosts.sh | host 5 "\$\{node\[@\]\}"
keelson token [--master] | tests/e2e/operations/hosts.sh | host 1 token --master
keelson token | tests/e2e/operations/hosts.sh | host 2 token
keelson stop | tests/e2e/operations/package.sh | on keelson stop node
keelson stop node | tests/e2e/operations/hosts.sh | host 4 stop node
keelson stop master | tests/e2e/operations/lost_masters.sh | host 3 stop master
keelson start master | tests/e2e/operations/hosts.sh | host 1 start master
keelson start balance | tests/e2e/operations/hosts.sh | host 1 start balance
keelson ingress on | tests/e2e/operations/hosts.sh | host 4 ingress on
keelson start node | tests/e2e/operations/hosts.sh | host 4 start node
keelson start\|stop\|kill master\|node\|balance | tests/e2e/operations/released_interface.sh | keelson kill node-1
keelson balance | tests/e2e/operations/hosts.sh | host 1 start balance
keelson upgrade | tests/e2e/operations/hosts.sh | host "\$i" upgrade
build/bin/keelson upgrade | tests/e2e/operations/mixed_versions.sh | keelson upgrade
build/bin/keelson upgrade --to ../older/build/release/bin | tests/e2e/operations/mixed_versions.sh | upgrade --to
make up | tests/machines/bare.sh | make up &&
make down | tests/machines/bare.sh | "make down"
keelson up | tests/e2e/clients/story.sh | keelson up
keelson pki rotate-ca | tests/e2e/operations/authorities.sh | host 3 pki rotate-ca >
keelson pki rotate-ca --finish | tests/e2e/operations/authorities.sh | pki rotate-ca --finish
keelson status [-o json] | tests/e2e/operations/hosts.sh | host 2 status -o json
keelson status | tests/e2e/operations/package.sh | on keelson status
rsctl endpoint status | tests/e2e/store/witness.sh | rs --endpoints "\$witness_client" endpoint status
keelson doctor | tests/e2e/operations/hosts.sh | host 3 doctor
keelson logs apiserver -f | tests/e2e/clients/docs.sh | logs apiserver -f --dir
keelson logs keeper | tests/e2e/operations/hosts.sh | host 4 logs nodeagent
keelson init --virtual-address 10.0.0.10 | tests/e2e/operations/virtual_address.sh | init --host alpha --virtual-address
keelson init --pod-network wireguard | tests/e2e/network/subnets.sh | "podNetwork": "wireguard"
keelson stop balance | tests/e2e/operations/hosts.sh | host 4 stop balance
keelson master list | tests/e2e/operations/hosts.sh | host 2 master list
keelson master remove NAME | tests/e2e/operations/hosts.sh | host 1 master remove bravo
keelson node drain | tests/e2e/operations/hosts.sh | host 2 node drain
keelson node drain NAME | tests/e2e/operations/hosts.sh | host 2 node drain delta
keelson down | tests/e2e/operations/package.sh | on keelson down
keelson recover | tests/e2e/operations/lost_masters.sh | host 3 recover
rsctl recover --dry-run --data-dir /var/lib/keelson/data/master/store | tests/e2e/store/recover.sh | recover --data-dir .* --dry-run
keelson keep | tests/e2e/operations/keeper.sh | up --masters 3 --nodes 0 --dir
keelson kubeconfig > admin.kubeconfig | tests/e2e/operations/certificates.sh | host 1 kubeconfig >
keelson kubeconfig --user ann --group dev --valid 8h | tests/e2e/operations/certificates.sh | kubeconfig --user ann --group dev --valid
keelson init --certificates-valid 2160h | tests/e2e/operations/certificates.sh | init .*--certificates-valid 2m
keelson init --backup-every 1h --backup-command 'rclone copy {} remote:keelson' | tests/e2e/operations/backup.sh | init .*--backup-every 10s --backup-command
keelson snapshot save FILE | tests/e2e/operations/backup.sh | snapshot save
keelson snapshot restore FILE --key KEY | tests/e2e/operations/backup.sh | snapshot restore .* --key "\$key"
kubectl delete node | tests/e2e/clients/docs.sh | kubectl delete node node-2
TABLE
commands docs/operations.md >"$work/commands"
[ "$(wc -l <"$work/commands")" -gt 30 ] || fail "docs/operations.md has no commands: $(cat "$work/commands")"
untested=$(sed 's/ | .*//' "$work/table" | grep -vxFf - "$work/commands")
[ -z "$untested" ] || fail "docs/operations.md has commands that no test is named for: $untested"
while IFS= read -r row; do
    said=${row%% | *} rest=${row#* | }
    grep -qxF -- "$said" "$work/commands" || fail "docs/operations.md no longer has: $said"
    grep -qE -- "${rest#* | }" <(grep -vE '^ *#| \| tests/' "${rest%% | *}") || fail "${rest%% | *} does not run \"$said\": it has no /${rest#* | }/"
done <"$work/table"

step "the commands of README.md, as a new user types them"
declare -A says=( # what each one answers; "": it is not run here
    ["make up"]='ready: https://'
    ["make test"]="" # what runs this
    ["keelson init"]="" ["keelson join …"]="" ["kubectl top"]="" # tests/e2e/operations/hosts.sh, tests/e2e/workloads/autoscale.sh
    ["export KUBECONFIG=\$PWD/.cluster/admin.kubeconfig"]='^$'
    ["kubectl create deployment web --image=keelson/demo:1 --replicas=2 && kubectl rollout status deployment/web"]='successfully rolled out'
    ["kubectl expose deployment web --port=80 --target-port=8080"]='service/web exposed'
    ["kubectl run probe --image=keelson/demo:1 -it --rm --restart=Never -- curl http://web"]='keelson demo 1 on web-'
    ["kubectl set image deployment/web demo=keelson/demo:2 && kubectl rollout status deployment/web"]='successfully rolled out'
    ["make images && kubectl apply -f examples/postgres.yaml"]='statefulset.apps/db created'
    [". .cluster/rsctl.env && rsctl tree /registry"]='pods'
    ["build/bin/keelson kill master-1 && kubectl get pods"]='^web-.* Running'
    ["build/bin/keelson start master-1"]='master-1 is started'
    ["build/bin/keelson status"]='the store is led by master-'
    ["build/bin/keelson why pod/db-0"]='node-[12]'
    ["make down"]='nothing is left'
)
unset -f rsctl # it is the one that rsctl.env puts into the path
checkout=$work/checkout
mkdir "$checkout" && ln -s "$PWD"/* "$checkout" && cd "$checkout" || fail "a checkout"
CLUSTER_DIR=$checkout/.cluster
end() { # on any exit
    local status=$?
    [ ! -e "$CLUSTER_DIR/cluster.json" ] || build/bin/keelson down --dir "$CLUSTER_DIR"
    return "$status"
}
trap 'end; cleanup' EXIT
type_it() { # a line of README.md, in this shell
    eval "$1" >"$work/said" 2>&1 </dev/null || fail "$1: $(tail -n 5 "$work/said")"
    expect "$1" "${says[$1]}" "$(cat "$work/said")"
}
commands README.md >"$work/commands"
while IFS= read -r line <&3; do
    [ -n "${says[$line]+known}" ] || fail "README.md has a command that this story does not know: $line"
    [ -n "${says[$line]}" ] || continue
    if [ "$line" = "make down" ]; then # last: what docs/operations.md has and no other test
        "$bin/keelson" logs apiserver -f --dir "$CLUSTER_DIR" >"$work/followed" 2>&1 & # no function: its shell would be ended instead
        follower=$!
        helpers+=("$follower")
        until_true 20 "a log is followed" grep -q 'cache is whole' "$work/followed"
        keelson stop node-2 >/dev/null || fail "stop"
        expect "a node that is gone" 'node "node-2" deleted' "$(kubectl delete node node-2 2>&1)"
        kill "$follower"
    fi
    echo "  $line"
    type_it "$line"
done 3<"$work/commands"
[ "$(wc -l <"$work/commands")" = "${#says[@]}" ] || fail "README.md no longer has all that this story knows: $(cat "$work/commands")"
