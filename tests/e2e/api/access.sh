#!/usr/bin/env bash
# Who may come, who may do what, what is told of it, and what stands in the store: every sort of credentials, a webhook that decides, the
# audit log, and Secrets encrypted under keys that change while the cluster runs. The servers that it asks are the story's own.
. tests/e2e/lib/lib.sh
policy=$work/policy.yaml config=$work/encryption.yaml port=8443
own_ports port
mkdir "$work/audit"

step "files"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=owner -addext "subjectAltName=IP:127.0.0.1" \
    -keyout "$work/server.key" -out "$work/server.crt" 2>/dev/null || fail "a certificate"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=front -keyout "$work/front.key" -out "$work/front.crt" \
    2>/dev/null || fail "a proxy's certificate"
echo 'file-token,jane,7,"devs,ops"' >"$work/tokens"
hook() { # path, file
    cat >"$2" <<YAML
apiVersion: v1
kind: Config
clusters: [{name: owner, cluster: {server: "https://127.0.0.1:$port/$1", certificate-authority: server.crt}}]
users: [{name: apiserver, user: {}}]
contexts: [{name: hook, context: {cluster: owner, user: apiserver}}]
current-context: hook
YAML
}
hook authorize "$work/authorize.yaml"
hook authenticate "$work/authenticate.yaml"
cat >"$policy" <<'YAML'
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - {level: None, users: ["system:apiserver", "system:kube-controller-manager", "system:kube-scheduler"]}
  - {level: Metadata, resources: [{group: "", resources: [secrets]}]}
  - {level: RequestResponse, omitManagedFields: true, resources: [{group: "", resources: [configmaps]}]}
  - {level: Metadata, userGroups: ["system:unauthenticated"]}
YAML
keys() { # "name secret" of AES-256, the one that writes first; none: identity writes
    {
        printf 'apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources: [secrets]\n  providers:\n'
        [ $# -gt 0 ] || printf '  - identity: {}\n'
        for key in "$@"; do printf '  - aesgcm: {keys: [{name: %s, secret: %s}]}\n' $key; done
        [ $# = 0 ] || printf '  - identity: {}\n'
    } >"$config.new"
    mv "$config.new" "$config"
}
first="one $(head -c 32 /dev/urandom | base64)" second="two $(head -c 32 /dev/urandom | base64)"
keys

step "up"
flags="--authorization-mode=Node,RBAC,Webhook --authorization-webhook-config-file=$work/authorize.yaml --authorization-webhook-version=v1
    --authentication-token-webhook-config-file=$work/authenticate.yaml --token-auth-file=$work/tokens --enable-bootstrap-token-auth
    --oidc-issuer-url=https://127.0.0.1:$port --oidc-client-id=keelson --oidc-ca-file=$work/server.crt --oidc-username-prefix=o:
    --oidc-groups-claim=groups --requestheader-client-ca-file=$work/front.crt --requestheader-username-headers=X-Remote-User
    --requestheader-group-headers=X-Remote-Group
    --audit-policy-file=$policy --audit-log-path=$work/audit/{master}.log --encryption-provider-config=$config"
out=$(keelson up --masters 1 --nodes 0 --apiserver-arguments "$(tr -s '\n ' '  ' <<<"$flags")" 2>&1) || fail "keelson up: $out"
# shellcheck disable=SC1091 # written by keelson up
. "$CLUSTER_DIR/rsctl.env"
inside=()
! permits namespaces || inside=(ip netns exec "$(tag)-master-1")
"${inside[@]}" node tests/e2e/lib/access_server.js "$port" "$work/server.crt" "$work/server.key" "$work/asked" &
helpers+=($!)
owner() { "${inside[@]}" curl -sS --cacert "$work/server.crt" "https://127.0.0.1:$port$1"; }
until_true 10 "the owner's server" owner /keys
server=$(kubectl config view -o 'jsonpath={.clusters[0].cluster.server}')
kubectl config view --raw -o 'jsonpath={.clusters[0].cluster.certificate-authority-data}' | base64 -d >"$work/ca.crt"
with() { # token, kubectl's arguments
    local token=$1
    shift
    kubectl --kubeconfig /dev/null --server "$server" --certificate-authority "$work/ca.crt" --token "$token" "$@" 2>&1
}
who() { with "$1" auth whoami -o 'jsonpath={.status.userInfo.username} {.status.userInfo.groups}'; }

step "credentials"
expect "a token of the file" '^jane \["devs","ops","system:authenticated"\]$' "$(who file-token)"
expect "one that the webhook knows" '^hook \["hooks","system:authenticated"\]$' "$(who hook-token)"
expect "one of nobody's" 'Unauthorized|must be logged in' "$(who nobodys)"
olga=$(owner "/token?sub=olga&group=devs")
expect "the issuer's" '^o:olga \["devs","system:authenticated"\]$' "$(who "$olga")"
expect "one for others" 'Unauthorized|must be logged in' "$(who "$(owner "/token?sub=olga&aud=others")")"
owner /rotate >/dev/null
known() { who "$(owner "/token?sub=olga")" | grep -q '^o:olga'; }
until_true 10 "under the issuer's new key" known
kubectl create -f - >/dev/null <<YAML || fail "a bootstrap token"
apiVersion: v1
kind: Secret
metadata: {name: bootstrap-token-abcdef, namespace: kube-system}
type: bootstrap.kubernetes.io/token
stringData: {token-id: abcdef, token-secret: 0123456789abcdef, usage-bootstrap-authentication: "true",
  expiration: "$(date -u -d '+1 hour' +%FT%TZ)"}
YAML
expect "a bootstrap token" '^system:bootstrap:abcdef \["system:bootstrappers","system:authenticated"\]$' "$(who abcdef.0123456789abcdef)"
# Over HTTP/2, curl 7.88 loses a response that arrives before it has sent the body, as the refusal of an anonymous client may.
front() { curl -sS --http1.1 --cacert "$work/ca.crt" "$@" -H 'X-Remote-User: mia' -H 'Content-Type: application/json' -d '{}' "$server/apis/authentication.k8s.io/v1/selfsubjectreviews"; }
expect "whom a proxy names" '"username": ?"mia"' "$(front --cert "$work/front.crt" --key "$work/front.key")"
seq -f 'X-Remote-Group: a-group-of-the-directory-%g' 3000 >"$work/groups"
expect "with many groups" '^3001$' \
    "$(front --cert "$work/front.crt" --key "$work/front.key" -H "@$work/groups" | jq '.status.userInfo.groups | length')"
expect "whom anybody names" 'User \\"system:anonymous\\" cannot create' "$(front)"

step "access"
expect "the webhook allows" '^configmap/made created$' "$(with hook-token create configmap made --from-literal=a=b)"
expect "it does not" 'User "hook" cannot list resource "secrets".*: ask the owner' "$(with hook-token get secrets)"
expect "what it was asked" '"user":"hook","groups":\["hooks","system:authenticated"\]' "$(grep /authorize "$work/asked")"
expect "about others" '^yes$' "$(kubectl auth can-i create configmaps --as hook)"

step "the audit log"
told() { grep -hE "$1" "$work"/audit/* | grep -E "${2:-.}" | tail -n 1; }
until_true 5 "the new object" told '"requestURI":"/api/v1/namespaces/default/configmaps' '"verb":"create"'
event=$(told '"requestURI":"/api/v1/namespaces/default/configmaps' '"verb":"create"')
jq -e '.kind == "Event" and .apiVersion == "audit.k8s.io/v1" and .level == "RequestResponse" and .stage == "ResponseComplete" and
    .user.username == "hook" and .objectRef.name == "made" and .responseStatus.code == 201 and .requestObject.data.a == "b" and
    .responseObject.data.a == "b" and .responseObject.metadata.managedFields == null and
    .annotations["authorization.k8s.io/decision"] == "allow"' <<<"$event" >/dev/null || fail "the event of a new object: $event"
until_true 5 "the refusal" told '"resource":"secrets"' '"username":"hook"'
event=$(told '"resource":"secrets"' '"username":"hook"')
jq -e '.level == "Metadata" and .responseStatus.code == 403 and .annotations["authorization.k8s.io/decision"] == "forbid"' <<<"$event" \
    >/dev/null || fail "the event of a refusal: $event"
refuse_output "secrets in the log" "$(base64 <<<0123456789abcdef | cut -c1-16)" cat "$work"/audit/*

step "secrets in the store"
stored() { rsctl get "/registry/secrets/default/$1" --print-value-only | tr -d '\0' | head -c 60; }
kubectl create secret generic plain --from-literal=word=sesame >/dev/null || fail "a secret"
expect "before there are keys" '^\{"' "$(stored plain)"
reread() { # times, by each process
    [ "$(grep -c 'reloaded the encryption configuration' "$CLUSTER_DIR"/logs/master-1.apiserver.log)" -ge \
        $(($1 * ${KEELSON_APISERVER_PROCESSES:-1})) ]
}
keys "$first"
until_true 10 "the first key" reread 1
kubectl create secret generic young --from-literal=word=sesame >/dev/null || fail "a secret"
expect "a new one" '^k8s:enc:aesgcm:v1:one:' "$(stored young)"
expect "rsctl says so" '^k8s:enc:aesgcm:v1:one: \(encrypted: [0-9]+ bytes' "$(rsctl get -k secret young --pretty)"
expect "an old one is read" '^c2VzYW1l$' "$(kubectl get secret plain -o 'jsonpath={.data.word}')"
keys "$second" "$first"
until_true 10 "the second key" reread 2
kubectl wait --for=condition=Succeeded --timeout=60s "$(kubectl create -o name -f examples/migrate-secrets.yaml)" >/dev/null ||
    fail "the migration"
for name in plain young; do
    expect "$name under the new key" '^k8s:enc:aesgcm:v1:two:' "$(stored "$name")"
    expect "$name is read" '^c2VzYW1l$' "$(kubectl get secret "$name" -o 'jsonpath={.data.word}')"
done
keys "$first" # the wrong one: the file of a replica that was left behind
until_true 10 "a key that opens nothing" reread 3
kubectl get secret plain >"$work/out" 2>&1 && fail "read without its key"
until_output 10 "lists do not leave out in silence" 'InternalError.*cannot decrypt some stored' kubectl get secrets
kubectl get configmaps >/dev/null || fail "others are not concerned"
keys "$second"
until_true 10 "without the first key" reread 4
until_true 10 "all are listed again" kubectl get secrets
expect "all of them" 'plain.*young' "$(kubectl get secrets -o name | tr '\n' ' ')"
keelson kill master-1 >/dev/null && keelson start master-1 >/dev/null || fail "restart"
until_true 20 "read by a new process" kubectl get secret plain
expect "its word" '^c2VzYW1l$' "$(kubectl get secret young -o 'jsonpath={.data.word}')"
kubectl patch secret -n kube-system bootstrap-token-abcdef -p "{\"stringData\":{\"expiration\":\"$(date -u -d '+2 seconds' +%FT%TZ)\"}}" >/dev/null ||
    fail "shorten the bootstrap token's lifetime"
gone() { ! kubectl get secret -n kube-system bootstrap-token-abcdef; }
until_true 20 "the bootstrap token went with its time" gone
expect "and counts no more" 'Unauthorized|must be logged in' "$(who abcdef.0123456789abcdef)"
