#!/usr/bin/env bash
# The image's entry point without an engine: a copy whose absolute paths lead into the test's directory. A script
# stands in for socat, and for keelson in the modes init and join.
own_mounts=1
. tests/e2e/lib/lib.sh
needs users
host=$work/out ready=$work/keelson-ready log=$work/container.log
mkdir -p "$CLUSTER_DIR" "$host" "$work"/{programs,shared} && chmod 711 "$work" || fail "mkdir"
sed -E "s|/var/lib/keelson|$CLUSTER_DIR|; s#/(out|shared)\b#$work&#g; s|/dev/shm|$work|; /^renew_boot_id$/d" \
    tools/container/entrypoint >"$work/entrypoint"
ln -s "$kubectl_program" "$work/programs/kubectl"
stand_in() { # program, which then notes its arguments
    printf '#!/bin/sh\necho "$*" >>%s\n' "$work/$1.calls" >"$work/programs/$1" && chmod +x "$work/programs/$1"
}

# Without these capabilities, root is to the directories of others what it is on NFS with root_squash.
entrypoint() {
    PATH=$work/programs:$bin:$PATH exec setpriv --bounding-set=-dac_override,-chown,-fowner bash "$work/entrypoint" "$@"
}
has_settled() { [ -e "$ready" ] || ! kill -0 "$container"; }
start() {
    entrypoint "$@" >"$log" 2>&1 &
    container=$!
    helpers+=("$container")
    until_true 60 "the start has ended" has_settled
    [ -e "$ready" ] || fail "the container has exited: $(<"$log")"
}
stop() {
    local balancer file=$CLUSTER_DIR/pids/balance.balance
    kill "$container" && wait "$container" || fail "the stop: $(<"$log")"
    # An engine ends the load balancer with the container, and the next start forgets its process ID.
    [ -e "$file" ] || return 0
    read -r balancer _ <"$file" && is_own_process "$balancer" && kill -KILL "$balancer" || fail "end the load balancer"
}

step "only its owner may write to /out"
stand_in socat
chown 1234:1234 "$host" && chmod 700 "$host" || fail "chown"
start up --masters 1 --nodes 0
expect "the kubeconfig" '^1234 600$' "$(stat -c '%u %a' "$host/keelson.kubeconfig")"
server=$(sed -n 's|.*server: https://||p' "$KUBECONFIG")
stop

step "admin.kubeconfig has another cluster, which is current"
must() { "$@" >/dev/null || fail "$*"; }
must kubectl config set-cluster another --server https://127.0.0.1:9
must kubectl config set-context another --cluster another
must kubectl config use-context another
start up
until_output 10 "the forwarded address" "^TCP-LISTEN[^ ]* TCP:$server,nodelay$" sort -u "$work/socat.calls"
refuse "the host's kubeconfig" another "$(<"$host/keelson.kubeconfig")"
must kubectl --kubeconfig "$host/keelson.kubeconfig" --server "https://$server" get namespace default
stop

step "/out is read-only, and the context has another name"
must kubectl config use-context keelson
must kubectl config rename-context keelson renamed
mount --bind -o ro "$host" "$host" || fail "mount"
start up
umount "$host"
expect "the log" 'warning: no kubeconfig for the host' "$(<"$log")"
stop

step "a master of Compose after keelson down"
must keelson down
stand_in keelson
mkdir -p "$CLUSTER_DIR" && touch "$CLUSTER_DIR/installed" && echo keelson join https://first >"$work/shared/join"
expect "the first master" 'keelson down has removed this master' "$(entrypoint init 2>&1)"
start join
expect "another master" '^join https://first$' "$(<"$work/keelson.calls")"
stop
