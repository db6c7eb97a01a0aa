# Starts a real kube-apiserver and a keelson apiserver on loopback, each with a store of its own, and stops them on any exit.
# Sourced in the repository's root. KUBERNETES selects the real one's version; without that program the script exits with 77.
# shellcheck shell=bash
die() {
    echo "differential: $*"
    exit 1
}
peer=$(tests/support/kube_apiserver.sh "${KUBERNETES:-1.37.3}") || {
    echo "$peer"
    exit 1
}
bin=${KEELSON_BIN:-$PWD/build/release/bin}
[ -x "$bin/apiserver" ] || die "build first: make"

. tests/support/script.bash
make_work "${TMPDIR:-/tmp}/keelson-differential"
servers=()
keelson_tls=()                                           # flags by which a test makes the keelson apiserver serve TLS
at_exit '{ kill -9 "${servers[@]}"; wait; } 2>/dev/null' # without its etcd, kube-apiserver takes minutes to stop
server() {                                               # name, command…
    "${@:2}" >"$work/$1.log" 2>&1 &
    servers+=($!)
}

port=${PORT:-$((21000 + RANDOM % 900 * 10))}
at() { echo "127.0.0.1:$((port + $1))"; }

start_apiserver() { # host, on which it listens and finds the store
    server "apiserver-$1" "$bin/apiserver" --listen "$1:$((port + 5))" --store "$1:$((port + 4))" --token-auth-file "$work/tokens" \
        --service-account-key-file "$work/accounts.key" --log-level warn "${keelson_tls[@]}"
}

# The replicas become ready when replicas.js opens their links to the store. REPLICAS has a word URL,LINK for each.
start_replicas() {
    local host pairs=()
    [[ $LAGGING = [0-3] ]] || die "LAGGING is the number of lagging replicas, from 0 to 3"
    for host in 127.0.0.{2,3,4}; do
        start_apiserver "$host"
        pairs+=("${OURS/127.0.0.1/$host},$host:$((port + 4))")
    done
    REPLICAS=${pairs[*]} STORE=$(at 4)
    export REPLICAS STORE
}

# Both servers read their users from $work/tokens, which must have the token "admin". Exports their URLs as REAL and OURS.
start_servers() { # further flags of kube-apiserver…
    openssl ecparam -name prime256v1 -genkey -noout -out "$work/accounts.key" && openssl ec -in "$work/accounts.key" -pubout -out "$work/accounts.pub" 2>/dev/null ||
        die "openssl"

    server etcd "$peer/etcd" --data-dir "$work/etcd" --listen-client-urls "http://$(at 0)" --advertise-client-urls "http://$(at 0)" \
        --listen-peer-urls "http://$(at 1)" --initial-advertise-peer-urls "http://$(at 1)" --initial-cluster "default=http://$(at 1)" --unsafe-no-fsync
    server raftstore "$bin/raftstore" --data "$work/raftstore" --member-id 00000000000000a1 --cluster-id 0123456789abcdef0123456789abcdef \
        --members "00000000000000a1=$(at 3)" --clients "00000000000000a1=$(at 4)" --listen-peer "$(at 3)" --listen-client "$(at 4)"
    # The advertised address is never used. Without it, kube-apiserver needs a default route.
    server kube-apiserver "$peer/kube-apiserver" --etcd-servers "http://$(at 0)" --bind-address 127.0.0.1 --advertise-address 192.0.2.1 --secure-port "$((port + 2))" \
        --cert-dir "$work/certificates" --token-auth-file "$work/tokens" --authorization-mode Node,RBAC --allow-privileged \
        --service-account-issuer https://kubernetes.default.svc.cluster.local --service-account-key-file "$work/accounts.pub" \
        --service-account-signing-key-file "$work/accounts.key" --service-cluster-ip-range 10.96.0.0/16 --endpoint-reconciler-type none \
        --max-requests-inflight 0 --max-mutating-requests-inflight 0 --enable-priority-and-fairness=false "$@"
    start_apiserver 127.0.0.1

    REAL=https://$(at 2) OURS=http${keelson_tls:+s}://$(at 5)
    export REAL OURS
    for url in $REAL $OURS; do
        curl -ksS --retry 300 --retry-delay 0 --retry-max-time 90 --retry-all-errors -f -o /dev/null -H 'Authorization: Bearer admin' "$url/readyz" 2>/dev/null ||
            {
                tail -n 5 "$work"/*.log
                die "$url does not get ready"
            }
    done
    [ -z "${LAGGING:-}" ] || start_replicas
}

# Runs a script of this directory against both servers. It fails, too, if a server has exited meanwhile.
compare_with() { # script, arguments…
    NODE_TLS_REJECT_UNAUTHORIZED=0 node --no-warnings "tests/differential/$1" "${@:2}"
    local status=$? pid
    for pid in "${servers[@]}"; do kill -0 "$pid" 2>/dev/null || {
        tail -n 25 "$work"/*.log
        die "a server has ended"
    }; done
    return "$status"
}
