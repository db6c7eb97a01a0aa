# For the tests of the API server's configuration files: a store and an API server on loopback, and config_server.js at $mock.
# With E2E_APISERVER=real the API server is kube-apiserver 1.37, which must meet the same expectations. Sourced after lib.sh.
# shellcheck shell=bash disable=SC2154 # lib.sh sets $work and $bin
base=${E2E_PORT:-22000}
own_ports base
at() { echo "127.0.0.1:$((base + $1))"; }
mock=https://$(at 0) api=https://$(at 5)
is_real() { [ "${E2E_APISERVER:-}" = real ]; }
background() { # name, command…; $started is its process
    "${@:2}" >>"$work/$1.log" 2>&1 &
    started=$!
    helpers+=("$started")
}
certificate() { # name
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=$1" -addext subjectAltName=IP:127.0.0.1 \
        -keyout "$work/$1.key" -out "$work/$1.crt" 2>/dev/null || fail "the certificate $1"
}
certificate server
printf '%s\n' admin,admin,1,system:masters ann,ann,2,devs bob,bob,3 >"$work/tokens"
https() { curl -sS --http1.1 --noproxy '*' --max-time 30 --cacert "$work/server.crt" "$@"; }
as() { # token, path, JSON to post, curl's options…; prints the body and then the status
    https -w ' %{http_code}' -H "Authorization: Bearer $1" ${3:+-H Content-Type:application/json -d "$3"} "${@:4}" "$api$2" | tr -d '\n'
}
# Replaces a file in one step, as an editor on Windows would write it.
put_file() { { printf '\xef\xbb\xbf# a comment\n' && cat; } | sed 's/$/\r/' >"$1.new" && mv "$1.new" "$1"; }
kubeconfig() { # name, path at the mock, user
    put_file "$work/$1.kubeconfig" <<YAML
apiVersion: v1
kind: Config
clusters: [{name: mock, cluster: {server: "$mock/$2", certificate-authority: server.crt}}]
users: [{name: apiserver, user: {${3:-}}}]
contexts: [{name: mock, context: {cluster: mock, user: apiserver}}]
current-context: mock
YAML
}
start_mock() {
    background mock node tests/e2e/lib/config_server.js "$base" "$work/server.crt" "$work/server.key" "$work/asked"
    until_true 20 "the mock" https -f "$mock/keys"
}
asked() { jq -cs "$1" "$work/asked"; } # a filter over the list of the mock's requests

# shellcheck disable=SC2120 # only some tests pass flags
start_store() { # flags…
    background raftstore "$bin/raftstore" --data "$work/raftstore" --member-id 00000000000000a1 --cluster-id 0123456789abcdef0123456789abcdef \
        --members "00000000000000a1=$(at 1)" --clients "00000000000000a1=$(at 2)" --listen-peer "$(at 1)" --listen-client "$(at 2)" "$@"
}
ours=("$bin/apiserver" --store "$(at 2)" --tls-cert "$work/server.crt" --tls-key "$work/server.key" --token-auth-file "$work/tokens")
start_real() { # number of the port, flags…
    local peer
    peer=$(HOME=$(getent passwd "$(id -u)" | cut -d: -f6) tests/support/kube_apiserver.sh 1.37.3) || fail "$peer"
    background etcd "$peer/etcd" --data-dir "$work/etcd" --listen-client-urls "http://$(at 3)" --advertise-client-urls "http://$(at 3)" \
        --listen-peer-urls "http://$(at 4)" --initial-advertise-peer-urls "http://$(at 4)" --initial-cluster "default=http://$(at 4)" --unsafe-no-fsync
    background kube-apiserver "$peer/kube-apiserver" --etcd-servers "http://$(at 3)" --bind-address 127.0.0.1 --secure-port "$((base + $1))" \
        --advertise-address 192.0.2.1 --endpoint-reconciler-type none --tls-cert-file "$work/server.crt" --tls-private-key-file "$work/server.key" \
        --token-auth-file "$work/tokens" --service-account-issuer https://kubernetes.default.svc --service-account-key-file "$work/server.crt" \
        --service-account-signing-key-file "$work/server.key" --service-cluster-ip-range 10.96.0.0/16 --allow-privileged "${@:2}"
    real=$started
    trap 'status=$?; kill -9 "$real"; (exit "$status"); cleanup' EXIT # without its etcd it would take a minute to stop
}
until_ready() { until_output 90 "the API server is ready" '^ok 200$' as admin /readyz; }
start_api() { # flags…
    if is_real; then
        start_real 5 "$@"
    else
        start_store
        background apiserver "${ours[@]}" --listen "$(at 5)" "$@"
    fi
    until_ready
}
refuses_to_start() { # what, wanted message, flags…; the wording is keelson's own
    local output
    output=$(timeout 20 "${ours[@]}" --listen "$(at 9)" "${@:3}" 2>&1)
    [ $? = 1 ] || fail "$1: the API server did not exit with 1: $output"
    expect "$1" "$2" "$output"
}
metric() { https -H 'Authorization: Bearer admin' "$api/metrics" | grep "^$1"; }
until_reload() { # topic, success or failure
    until_output 70 "the reload's $2" "status=\"$2\"\} [1-9]" metric "apiserver_$1_config_controller_automatic_reloads_total"
}
