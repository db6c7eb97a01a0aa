#!/usr/bin/env bash
# Clusters for other people's tests: three start at once without root, each serves what kubectl asks for, and nothing of
# one stays, whichever way it ends. Then etcd and kube-apiserver as controller-runtime's envtest starts them.
. tests/e2e/lib/lib.sh

# Somebody who owns nothing here, in a folder of their own.
user=(env) home=$work/nobody
mkdir -p "$home"
if permits users; then
    user=(setpriv --reuid=65534 --regid=65534 --clear-groups)
    chown 65534:65534 "$home"
    chmod 711 "$work"
fi
as_user() { "${user[@]}" env HOME="$home" TMPDIR="$home" "$@"; }
if ! as_user test -x "$bin/keelson"; then # a clone in root's home directory
    mkdir "$work/bin" && cp "$bin"/{keelson,raftstore,apiserver,controllers,scheduler,nodeagent,netproxy,rsctl} "$work/bin" && bin=$work/bin
fi
as_user test -x "$bin/keelson" || fail "$bin cannot be read by others"

# A process that wants a cluster, and may die without a word: $1 names its files.
parent() {
    exec "${user[@]}" env HOME="$home" bash -c '"$0" up --ephemeral --kubeconfig "$1" >"$1.out" 2>&1; echo "$?" >"$1.status"' \
        "$bin/keelson" "$home/$1" </dev/null >/dev/null 2>&1 &
    parents+=($!)
    helpers+=($!)
}
is_ready() { [ -e "$home/$1" ] && grep -q '^ready' "$home/$1.out"; } # the link is created before the line is printed
folder_of() { dirname "$(readlink "$home/$1")"; }
pids_of() { awk '{print $1}' "$(folder_of "$1")"/pids/*; }
gone() { # pids, folder, link, port
    local pid
    for pid in $1; do [ ! -e "/proc/$pid" ] || return 1; done
    [ ! -e "$2" ] && [ ! -L "$3" ] && ! (exec 3<>"/dev/tcp/127.0.0.1/$4") 2>/dev/null
}
remember() { # what of cluster $1 must go
    pids=$(pids_of "$1") folder=$(folder_of "$1") link=$home/$1
    port=$(sed -nE 's|^ready: https://127.0.0.1:([0-9]+)$|\1|p' "$link.out")
    [ "$(wc -w <<<"$pids")" = 4 ] && [ -d "$folder" ] && [ -n "$port" ] || fail "$1: four processes, a folder and a port wanted: $pids, $folder, $port"
}

step "three at once"
parents=()
for name in one two three; do parent "$name"; done
for name in one two three; do
    until_true 60 "$name is ready" is_ready "$name"
done
for name in one two three; do
    expect "$name" "^export KUBECONFIG=.*/admin.kubeconfig$" "$(cat "$home/$name.out")"
done
[ "$(cat "$home"/{one,two,three}.out | grep '^ready' | sort -u | wc -l)" = 3 ] || fail "three addresses wanted: $(cat "$home"/*.out)"

step "each is a whole control plane, and another one"
for name in one two three; do
    export KUBECONFIG=$home/$name
    expect "$name: create" "created" "$(kubectl create configmap "only-$name" 2>&1)"
    expect "$name: a pod at once" "created" "$(kubectl run first --image=x 2>&1)"
    expect "$name: create" "created" "$(kubectl create deployment web --image=x --replicas=2 2>&1)"
done
unscheduled() { [ "$(kubectl get pods -o json | grep -c '"reason": "Unschedulable"')" = 3 ]; }
for name in one two three; do
    export KUBECONFIG=$home/$name
    until_true 30 "$name: its controllers made pods, which its scheduler looked at" unscheduled
    [ "$(kubectl get configmaps -o name | grep -c only-)" = 1 ] || fail "$name shows what others made"
done

step "kill -9 of the process, of its parent; TERM; a component's end"
remember one
kill -9 "$(pgrep -P "${parents[0]}" -x keelson)"
until_true 10 "after kill -9 nothing of one is left" gone "$pids" "$folder" "$link" "$port"
remember two
kill -9 "${parents[1]}"
until_true 10 "nor of two after its parent's" gone "$pids" "$folder" "$link" "$port"
remember three
kill -TERM "$(pgrep -P "${parents[2]}" -x keelson)"
wait "${parents[2]}"
gone "$pids" "$folder" "$link" "$port" || fail "keelson ended before its cluster had"
[ "$(cat "$home/three.status")" = 0 ] || fail "a cluster that somebody ends is no error"
parents=()
parent four
until_true 60 "four is ready" is_ready four
remember four
kill -9 "$(awk '{print $1}' "$folder/pids/master-1.apiserver")"
wait "${parents[0]}"
gone "$pids" "$folder" "$link" "$port" || fail "keelson ended before its cluster had"
[ "$(cat "$home/four.status")" = 1 ] || fail "a cluster that breaks is an error"
expect "its last words" "apiserver has exited" "$(cat "$home/four.out")"

step "what was killed with its janitor is swept by the next one"
parents=()
parent five
until_true 60 "five is ready" is_ready five
remember five
# shellcheck disable=SC2046 # one word a process
kill -9 $(pgrep -f "^$bin/keelson up --ephemeral --kubeconfig $home/five\$")
until_true 10 "its processes end all the same" bash -c 'for p in $0; do [ ! -e "/proc/$p" ] || exit 1; done' "$pids"
[ -d "$folder" ] || echo "  another story's control plane began meanwhile, and has swept it"
parents=()
parent five
again() { [ -e "$home/five" ] && [ "$(folder_of five)" != "$folder" ]; }
until_true 60 "another one at the same place" again
[ ! -e "$folder" ] || fail "$folder is still there"
kill "${parents[0]}"

step "with simulated nodes, a Deployment becomes available and a Job completes"
runs_workloads() { # a command like kubectl
    "$@" create deployment simulated --image=x --replicas=3 >/dev/null && "$@" create job once --image=x >/dev/null || fail "create"
    "$@" wait --timeout=60s --for=condition=Available deployment/simulated >/dev/null || fail "the Deployment: $("$@" get pods,events 2>&1)"
    "$@" wait --timeout=60s --for=condition=Complete job/once >/dev/null || fail "the Job: $("$@" get pods,events 2>&1)"
}
"${user[@]}" env HOME="$home" "$bin/keelson" up --ephemeral --nodes 2 --kubeconfig "$home/six" >"$home/six.out" 2>&1 &
helpers+=($!)
until_true 60 "six is ready" is_ready six
export KUBECONFIG=$home/six
expect "its nodes" "^simulated-0 +Ready.*simulated-1 +Ready" "$(kubectl get nodes --no-headers | tr '\n' ' ')"
runs_workloads kubectl
kill "${helpers[-1]}"

step "a command gets the cluster, and decides the exit code"
expect "the output is the command's" '^namespace/default$' "$("$bin/keelson" up --ephemeral -- kubectl get ns default -o name)"
wrapped() {
    as_user "$bin/keelson" up --ephemeral "$@" 2>&1
    echo "exit $?"
}
expect "its arguments" '^--help a b exit 7$' "$(wrapped -- sh -c 'printf "%s " "$@"; exit 7' sh --help 'a b')"
expect "a missing command" 'cannot run /nowhere.*exit 127' "$(wrapped -- /nowhere | paste -s)"
expect "a cluster that breaks" 'apiserver has exited.*exit 125' \
    "$(wrapped -- sh -c 'read -r pid _ <"$KEELSON_DIR/pids/master-1.apiserver"; kill -9 "$pid"; sleep 60' | paste -s)"

step "nothing of the command or of three masters stays"
wrap_begin() { # flags…; the command leaves a detached process, and exits with 9 on SIGTERM
    rm -f "$home/wrapped"
    "${user[@]}" env HOME="$home" "$bin/keelson" up --ephemeral "$@" -- sh -c 'trap "exit 9" TERM
        "$1" kill master-1 && "$1" start master-1 || exit
        setsid sleep 600 & echo "$KEELSON_DIR $$ $!" >"$0.new" && mv "$0.new" "$0"; wait' "$home/wrapped" "$bin/keelson" &
    wrapper=$!
    helpers+=("$wrapper")
    until_true 60 "the command runs" test -e "$home/wrapped"
    read -r folder pids <"$home/wrapped"
    pids+=" $(awk '{print $1}' "$folder"/pids/*)" port=$(jq '.members[0].portBase' "$folder/cluster.json")
    [ "$(wc -w <<<"$pids")" = 15 ] || fail "twelve processes of masters, a load balancer and the command's two wanted: $pids"
}
wrap_begin --masters 3
kill -TERM "$wrapper"
wait "$wrapper"
expect "the exit code after SIGTERM" '^9$' $?
[ ! -e "$folder" ] || fail "keelson ended before its cluster had"
until_true 10 "nothing is left" gone "$pids" "$folder" "$home/none" "$port"
wrap_begin --masters 3
kill -9 "$wrapper"
until_true 10 "nothing is left after SIGKILL" gone "$pids" "$folder" "$home/none" "$port"

step "bad input"
expect "a command without --" "usage: .*-- COMMAND" "$("$bin/keelson" up --ephemeral true 2>&1)"
expect "a command without --ephemeral" "usage: .*-- COMMAND" "$("$bin/keelson" up --dir "$home/never" -- true 2>&1)"
touch "$home/mine"
expect "a file that is there" "mine already exists" "$(as_user "$bin/keelson" up --ephemeral --kubeconfig "$home/mine" 2>&1)"
expect "nodes" "0 to 5000 --nodes" "$("$bin/keelson" up --ephemeral --nodes 5001 2>&1)"
expect "--at alone" "usage: .*--from BACKUP" "$("$bin/keelson" up --ephemeral --at 10m 2>&1)"
expect "--kubeconfig alone" "requires --ephemeral" "$("$bin/keelson" up --kubeconfig x 2>&1)"
expect "an argument that the apiserver does not know" "unknown flag.*zork" "$(as_user "$bin/keelson" up --ephemeral --apiserver-arguments --zork 2>&1)"

step "etcd and kube-apiserver under the flags of controller-runtime's envtest"
assets=$work/envtest
make -s envtest >/dev/null && cp -r build/envtest "$assets" || fail "make envtest" # an installation copies the folder, too
export PATH=$bin:$PATH
openssl_pair() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -keyout "$work/certs/$1.key" -out "$work/certs/$1.crt" -subj "$2" "${@:3}" 2>/dev/null; }
mkdir "$work/certs"
openssl_pair apiserver /CN=localhost -addext subjectAltName=IP:127.0.0.1,DNS:localhost
openssl_pair sa-signer /CN=accounts
openssl_pair client-cert-auth-ca /CN=clients
openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$work/certs/admin.key" -subj /O=system:masters/CN=admin 2>/dev/null |
    openssl x509 -req -CA "$work/certs/client-cert-auth-ca.crt" -CAkey "$work/certs/client-cert-auth-ca.key" -days 2 -out "$work/certs/admin.crt" 2>/dev/null || fail "openssl"
expect "etcd --help" "^ *--unsafe-no-fsync " "$("$assets/etcd" --help)"
refuse "kube-apiserver --help" "^ *--insecure-port" "$("$assets/kube-apiserver" --help)"

# As its Go code does: a free port each, found just before.
free_port() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }
etcd=http://127.0.0.1:$(free_port)
"$assets/etcd" "--advertise-client-urls=$etcd" "--data-dir=$work/etcd" "--listen-client-urls=$etcd" \
    "--listen-peer-urls=http://127.0.0.1:$(free_port)" --unsafe-no-fsync=true 2>"$work/etcd.log" &
store=$!
helpers+=("$store")
until_true 20 "/health" curl -fsS "$etcd/health"
api=$(free_port) # only now, because the store has taken two more
kube_apiserver=("$assets/kube-apiserver" --allow-privileged=true --authorization-mode=RBAC --bind-address=127.0.0.1 "--cert-dir=$work/certs"
    "--client-ca-file=$work/certs/client-cert-auth-ca.crt" --disable-admission-plugins=ServiceAccount "--secure-port=$api"
    "--service-account-issuer=https://127.0.0.1:$api/" "--service-account-key-file=$work/certs/sa-signer.crt"
    "--service-account-signing-key-file=$work/certs/sa-signer.key" --service-cluster-ip-range=10.0.0.0/24
    --disable-admission-plugins=LimitRanger --default-not-ready-toleration-seconds=17 --emulated-version=1.31)
"${kube_apiserver[@]}" "--etcd-servers=$etcd" 2>"$work/api.log" &
server=$!
helpers+=("$server")
until_true 20 "/healthz" curl -fksS "https://127.0.0.1:$api/healthz"
expect "what is not honoured" \
    "ignoring unsupported flags: --service-cluster-ip-range=10.0.0.0/24 --emulated-version=1.31$" \
    "$(cat "$work/api.log")"
unset KUBECONFIG
ask() { "$assets/kubectl" --server "https://127.0.0.1:$api" --certificate-authority "$work/certs/apiserver.crt" --client-certificate "$work/certs/admin.crt" --client-key "$work/certs/admin.key" "$@" 2>&1; }
expect "once /healthz is good all is there" "^namespace/default$" "$(ask get namespace default -o name)"
expect "a pod without an account" "created" "$(ask run first --image=x)"
expect "a flag of the table" "tolerationSeconds: 17" "$(ask get pod first -o yaml)"
expect "a token" "^ey" "$(ask create serviceaccount robot >/dev/null && ask create token robot)"

step "one variable adds the controllers and simulated nodes, which end with the API server"
kill -TERM "$server"
wait "$server" || fail "kube-apiserver ended with $?"
KEELSON_ENVTEST_NODES=2 "${kube_apiserver[@]}" "--etcd-servers=$etcd" 2>"$work/nodes.log" &
server=$!
helpers+=("$server")
until_true 20 "/healthz" curl -fksS "https://127.0.0.1:$api/healthz"
runs_workloads ask
beside=$(pgrep -P "$server" -x keelson) && beside+=" $(pgrep -P "$beside")" || fail "the controllers' processes"

step "they end on TERM; the store keeps what it had"
kill -TERM "$server"
wait "$server" || fail "kube-apiserver ended with $?"
until_true 10 "the controllers end" bash -c 'for p in $0; do ! grep -qsE "^State:.[RSD]" "/proc/$p/status" || exit 1; done' "$beside"
kill -TERM "$store"
wait "$store" || fail "etcd ended with $?"
"$assets/etcd" "--data-dir=$work/etcd" "--listen-client-urls=$etcd" 2>"$work/etcd.log" &
store=$!
helpers+=("$store")
until_true 20 "/health" curl -fsS "$etcd/health"
"${kube_apiserver[@]}" "--etcd-servers=$etcd" 2>"$work/api.log" &
server=$!
helpers+=("$server")
until_true 20 "/healthz" curl -fksS "https://127.0.0.1:$api/healthz"
expect "after both were started again" "^pod/first$" "$(ask get pods -o name)"
kill -TERM "$server"
wait "$server"

step "a store that is not ours; no kubectl"
python3 -m http.server --bind 127.0.0.1 --directory "$work/certs" "$api" >/dev/null 2>&1 &
helpers+=($!)
until_true 10 "a server" curl -fsS "http://127.0.0.1:$api/"
"${kube_apiserver[@]}" "--etcd-servers=http://127.0.0.1:$api" 2>"$work/api.log"
expect "another program's port" "is not keelson's store" "$(cat "$work/api.log")"
expect "no kubectl" "not found in PATH: install it" "$(mkdir "$work/few" && ln -s "$(command -v readlink)" "$work/few/" && PATH=$work/few "$assets/kubectl" version 2>&1)"
