# The section `clients` of tests/bench/kubernetes: the CPU time for the requests of client-go and kubectl.
#   REQUESTS='list-.*|get'   a regular expression for the names in clients/requests.go; all by default
#   BASE=DIRECTORY           the programs of another build, as a further side
#   PODS=3000                objects in a list
#   TOTAL=3000 LISTS=5       requests for single objects, and repeated lists, in a turn
#   ROUNDS=3                 turns of each side
#   POD=FILE CUSTOM=FILE     a Pod or workload, and a CRD with one object, instead of those in clients/
#   KEELSON_GUIDES=DIRECTORY takes both from clones of cert-manager and kube-prometheus (tests/cases/guides)
# The archiver runs every second instead of every 30, so that a turn includes its work.
# shellcheck disable=SC2154 # tests/bench/kubernetes sets the variables

unpack_project() { # name, directory in it
    local commit
    commit=$(awk -v name="$1" '$1 == "project" && $2 == name { print $3 }' tests/cases/guides)
    git -C "$KEELSON_GUIDES/$1" archive "$commit" "$2" | tar -x -C "$work" || fail "$1 lacks its commit"
}

render_public_objects() {
    POD=$work/pod.yaml CUSTOM=$work/custom.yaml
    unpack_project cert-manager deploy/charts/cert-manager
    "$programs/helm-4.2.0" template cert-manager "$work/deploy/charts/cert-manager" --kube-version 1.37.0 \
        --show-only templates/deployment.yaml >"$POD" || fail "cannot render the chart of cert-manager"

    unpack_project kube-prometheus manifests
    cat "$work/manifests/setup/0prometheusruleCustomResourceDefinition.yaml" <(echo ---) \
        "$work/manifests/kubeStateMetrics-prometheusRule.yaml" >"$CUSTOM" || fail "kube-prometheus lacks a file"
}

add_side() { # name, cluster, port, archiver, servers
    local server
    server=$(jq -r '.members[0].address' "$2/cluster.json"):$3 # not the load balancer
    sed -E "s,https://[0-9.:]+,https://$server," "$2/admin.kubeconfig" >"$2/$1.kubeconfig"
    measured+=("$1,$2/$1.kubeconfig,$4,${5// /,}")
}

add_keelson() { # name, programs, cluster
    local apiserver store siblings
    jq '.archiveEvery = "1s"' "$3/cluster.json" >"$work/settings" && mv "$work/settings" "$3/cluster.json"
    OPENSSL_CONF=$(offering X25519) "$2/keelson" keep --dir "$3" 2>"$work/$1-archiver.log" &
    started+=($!)

    read -r apiserver _ <"$3/pids/master-1.apiserver"
    read -r store _ <"$3/pids/master-1.raftstore"
    siblings=$(<"/proc/$apiserver/task/$apiserver/children")
    add_side "$1" "$3" 6443 $! "$apiserver $siblings$store"
}

add_base() {
    start_keelson "$BASE" "$work/base"
    cut -d' ' -f1 "$work"/base/pids/master-1.{controllers,scheduler} | xargs kill
    add_keelson base "$BASE" "$work/base"
}

clients() {
    local program programs measured=()
    . tests/clients/build.sh
    program=$(clients_go tests/bench/clients) || fail "cannot build tests/bench/clients"
    programs=$(tools/deps_kube.sh folder)
    [ -z "${KEELSON_GUIDES:-}" ] || render_public_objects

    ! compares || add_side peer "$work/c" "${endpoint[1]#*:}" 0 "${processes[1]}"
    [ -z "${BASE:-}" ] || add_base
    add_keelson keelson "$bin" "$work/c"
    "$program" -requests "${REQUESTS:-.*}" -objects "${PODS:-3000}" -total "${TOTAL:-3000}" -lists "${LISTS:-5}" \
        -rounds "${ROUNDS:-3}" -pod "${POD:-tests/bench/clients/pod.yaml}" -kubectl "$programs/kubectl-1.34.3" \
        -custom "${CUSTOM:-tests/bench/clients/custom.yaml}" "${measured[@]}"
}
