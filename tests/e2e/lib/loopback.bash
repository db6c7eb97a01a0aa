# Faults on a loopback cluster. Sourced after lib.sh. Masters are given by their numbers.
export KEELSON_BIN=$bin

port() { jq ".members[$1 - 1].portBase" "$CLUSTER_DIR/cluster.json"; } # master: that of its API server
store() { rsctl --endpoints "127.0.0.1:$(($(port "$1") + 2))" --command-timeout 5s "${@:2}"; }
writes() { store "$1" put probe "$EPOCHREALTIME" >/dev/null 2>&1; }
creates() { # master, namespace
    local pki=$CLUSTER_DIR/pki
    curl -fsS --noproxy '*' -m 5 --cacert "$pki/ca.crt" --cert "$pki/admin.crt" --key "$pki/admin.key" -X PATCH \
        -H 'Content-Type: application/apply-patch+yaml' -d "{apiVersion: v1, kind: Namespace, metadata: {name: $2}}" \
        "https://127.0.0.1:$(port "$1")/api/v1/namespaces/$2?fieldManager=test"
}
leader() { (cd jepsen/nemesis && . ./lib.sh && cluster_open && leader) | tr -dc 0-9; }
nemesis() { "jepsen/nemesis/$1" "${@:2}" || fail "$*"; }

loopback_up() { # masters
    local out i
    out=$(keelson up --masters "$1" --nodes 0 2>&1) || fail "keelson up: $out"
    . "$CLUSTER_DIR/rsctl.env"
    for ((i = 1; i <= $1; i++)); do until_true 30 "master-$i writes" writes "$i"; done
}

refused() { # exit code, extended regular expression, command…
    local out
    out=$("${@:3}" 2>&1)
    expect "${*:3}" "^$1 .*$2" "$? ${out//$'\n'/ }"
}

chaos_begin() { # arguments of keelson chaos
    : >"$work/chaos.log"
    "$bin/keelson" chaos "$@" --for 10m --yes --dir "$CLUSTER_DIR" >>"$work/chaos.log" 2>&1 &
    chaos=$!
    helpers+=("$chaos")
    until_true 60 "the fault is in force" grep '^verified' "$work/chaos.log"
}
chaos_end() {
    kill "$chaos"
    wait "$chaos"
    expect "the end of the fault" healed: "$(<"$work/chaos.log")"
}
