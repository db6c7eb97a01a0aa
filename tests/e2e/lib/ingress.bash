# An ingress controller with the real HAProxy in the test's own network namespace, for a cluster without nodes. Sourced after lib.sh.
# shellcheck shell=bash
state=$work/state haproxy=${HAPROXY_PROGRAM:-$bin/haproxy/haproxy}
haproxy_ask() { python3 -c 'import socket, sys
s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1]); s.sendall(sys.argv[2].encode() + b"\n")
print(s.makefile().read())' "$state/admin.sock" "$1" 2>/dev/null; }
haproxy_pid() { haproxy_ask "show info" | sed -n 's/^Pid: //p' | grep .; }
stop_ingress() { # HAProxy outlives the controller
    local status=$? pid
    [ -z "${controller:-}" ] || { kill "$controller" && wait "$controller"; } 2>/dev/null
    pid=$(haproxy_pid) && kill "$pid"
    (exit "$status")
    cleanup
}
trap stop_ingress EXIT
start_ingress() { # URL of the API, more arguments
    local pki=$CLUSTER_DIR/pki user=${INGRESS_USER:-admin}
    "$bin/ingress" --node-name test --state "$state" --haproxy-user "" --apiservers "$1" --haproxy "$haproxy" \
        --ca "$pki/ca.crt" --cert "$pki/$user.crt" --key "$pki/$user.key" "${@:2}" >"$work/ingress.log" 2>&1 &
    controller=$!
}
api_url() { grep -oE 'https://[^"[:space:]]+' "$KUBECONFIG" | head -n 1; }
# For tests whose pods are servers of their own. The API refuses endpoints on the loopback network.
ingress_cluster() {
    local out
    needs namespaces
    ip addr add 192.0.2.10/24 dev lo || fail "the pods' addresses"
    out=$(keelson up --masters 1 --nodes 0 2>&1) || fail "keelson up: $out"
    kubectl create -f - >/dev/null <<<'{"apiVersion": "networking.k8s.io/v1", "kind": "IngressClass",
        "metadata": {"name": "keelson"},
        "spec": {"controller": "keelson.io/ingress"}}
        {"apiVersion": "networking.k8s.io/v1", "kind": "IngressClass", "spec": {"controller": "k8s.io/ingress-nginx"},
        "metadata": {"name": "nginx", "annotations": {"keelson.io/serve": "true", "ingressclass.kubernetes.io/is-default-class": "true"}}}' ||
        fail "the classes"
}
ingress_without_nodes() { # more arguments
    ingress_cluster
    start_ingress "$(api_url)" "$@"
}
resolve_names() { # arguments of dnsmasq; for a test with `own_mounts`
    echo 'nameserver 127.0.0.53' >"$work/resolv.conf" && mount --bind "$work/resolv.conf" /etc/resolv.conf || fail "resolv.conf"
    dnsmasq -k -C /dev/null --no-resolv --no-hosts --pid-file= --bind-interfaces -a 127.0.0.53 "$@" &
    helpers+=("$!")
}
ingress_python() { # file in tests/ingress, arguments
    CLUSTER_DIR=$CLUSTER_DIR WORK=$work KUBECTL=$kubectl_program KEELSON=$bin/keelson PYTHONDONTWRITEBYTECODE=1 /usr/bin/python3 "tests/ingress/$1" "${@:2}"
}
