#!/usr/bin/env bash
# With each kind of kubeconfig, keelson undo acts as the same user as kubectl. Needs root.
. tests/e2e/lib/lib.sh
hosts=1
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash
. tests/e2e/lib/undo.bash
write_config() { jq "$1" <<<"$admin" >"$work/config"; } # filter

with_plugin() { # file with the status that it prints
    write_config '.users[0].user = {exec: {apiVersion: "client.authentication.k8s.io/v1", command: "./plugin",
        args: ["'"$1"'"], env: [{name: "HERE", value: "'"$work"'"}], interactiveMode: "IfAvailable",
        provideClusterInfo: true, installHint: "Get the plugin."}}'
}
acts_as_kubectl() { # KUBECONFIG, flags
    local user
    user=$(KUBECONFIG=$1 kubectl "${@:2}" auth whoami -o 'jsonpath={.status.userInfo.username}') || fail "kubectl"
    must label configmap subject mistake=yes
    KUBECONFIG=$1 undoes configmap/subject "${@:2}"
    expect "the user" "keelson undo --user '?$user'? " "$out"
}

succeeds 1 init --host h1
use 1
export KUBECONFIG
admin=$(kubectl config view --raw -o json)
must create configmap subject
must create serviceaccount robot
must create clusterrolebinding robot --clusterrole cluster-admin --serviceaccount default:robot
kubectl create token robot | jq -R '{token: .}' >"$work/token"
jq '.users[0].user | map_values(@base64d) |
    {clientCertificateData: ."client-certificate-data", clientKeyData: ."client-key-data"}' <<<"$admin" >"$work/pair"
cat >"$work/plugin" <<'END'
#!/bin/sh -e
echo "$KUBERNETES_EXEC_INFO" >>"$HERE/inputs"
jq '{apiVersion: "client.authentication.k8s.io/v1", kind: "ExecCredential", status: .}' "$HERE/$1"
[ "$1" != expired ] || cp "$HERE/token" "$HERE/expired"
END
chmod +x "$work/plugin"

step "a plugin with a token, and one with a certificate"
for status in token pair; do
    with_plugin "$status"
    acts_as_kubectl "$work/config"
done
expect "both programs give the plugin the same input" '^1$' "$(jq -s 'unique | length' "$work/inputs")"

step "a token that has expired, a plugin that fails, and one that is missing"
echo '{"token": "expired"}' >"$work/expired"
with_plugin expired
undoes configmap/subject --kubeconfig "$work/config"
with_plugin missing
fails_with 1 'user.exec: .*plugin has failed' configmap/subject --kubeconfig "$work/config"
rm "$work/plugin"
fails_with 1 'Get the plugin' configmap/subject --kubeconfig "$work/config"
KEELSON_TOKEN=$(jq -r .token "$work/token") undoes configmap/subject --kubeconfig "$work/config" # needs no plugin

step "impersonation, and the server's name"
write_config '.users[0].user += {as: "ann", "as-groups": ["system:masters"], "as-user-extra": {"a.io/b": ["c"]}} |
    .clusters[0].cluster."tls-server-name" = "kubernetes"'
acts_as_kubectl "$work/config"
write_config '.clusters[0].cluster."tls-server-name" = "other.example"'
fails_with 1 'certificate' configmap/subject --kubeconfig "$work/config"

step "several files, and a context"
jq -r .token "$work/token" >"$work/token.txt"
write_config '{apiVersion, kind, users: [{name: "robot", user: {tokenFile: "token.txt"}}],
    contexts: [{name: "robot", context: {user: "robot", cluster: .clusters[0].name}}]}'
acts_as_kubectl "$work/none:$work/config:$KUBECONFIG"
acts_as_kubectl "$KUBECONFIG:$work/config" --context robot

step "a proxy"
write_config '.clusters[0].cluster += {server: "https://kubernetes:6443", "proxy-url": "http://127.0.0.1:3128"}'
cat >"$work/proxy.py" <<'END'
import select, socket, subprocess, sys, threading

def forward(listener: socket.socket) -> None:
    client = listener.accept()[0]
    client.recv(4096)
    client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
    host, port = sys.argv[1].removeprefix("https://").split(":")
    server = socket.create_connection((host, int(port)))
    while data := (source := select.select([client, server], [], [])[0][0]).recv(65536):
        (server if source is client else client).sendall(data)

threading.Thread(target=forward, args=[socket.create_server(("127.0.0.1", 3128))], daemon=True).start()
sys.exit(subprocess.call(sys.argv[2:]))
END
out=$(on 1 python3 "$work/proxy.py" "$(jq -r '.clusters[0].cluster.server' <<<"$admin")" \
    "$bin/keelson" undo configmap/subject --kubeconfig "$work/config" 2>&1) || fail "through the proxy: $out"
