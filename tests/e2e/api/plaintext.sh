#!/usr/bin/env bash
# Without the provider identity, an unencrypted Secret is refused like one whose key is missing. A cluster from before
# keelson 1.2 reads it until it has --strict-data.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/configured.bash
file=$work/encryption.yaml secrets=/api/v1/namespaces/default/secrets
key='{aesgcm: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}}'
refusal='not encrypted.*add the provider identity.* 500$'
export RSCTL_ENDPOINTS
RSCTL_ENDPOINTS=$(at 2)

providers() {
    put_file "$file" <<YAML
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [secrets], providers: [$1]}]
YAML
}
start() { # flags
    background apiserver "${ours[@]}" --listen "$(at 5)" --encryption-provider-config "$file" "$@"
    until_ready
}
restart() { # flags
    kill "$started"
    wait "$started" || fail "the API server exited with $?"
    start "$@"
}
named() { echo "{\"metadata\":{\"name\":\"$1\"}}"; }

providers '{identity: {}}'
start_store
start
expect "a Secret in plaintext" ' 201$' "$(as admin "$secrets" "$(named plain)")"

step "a new cluster refuses it"
providers "$key"
restart
expect "its GET" "$refusal" "$(as admin "$secrets/plain")"
expect "a list" "$refusal" "$(as admin "$secrets")"
expect "the report" '"key": ?"/registry/secrets/default/plain"' "$(as admin /debug/damaged-objects)"
expect "another Secret" ' 201.* 200$' "$(as admin "$secrets" "$(named other)" && as admin "$secrets/other")"
expect "another kind" ' 200$' "$(as admin /api/v1/configmaps)"

step "a cluster that 1.1 has created only warns"
rsctl put /registry/release '{"minor":36,"created":36}' >/dev/null || fail "rsctl put"
restart --strict-rules
expect "a list" '"plain".* 200$' "$(as admin "$secrets")"
expect "the log" 'read an unencrypted object' "$(<"$work/apiserver.log")"
refuse "the log of its start" 'a cache waits' "$(tac "$work/apiserver.log" | sed '/"starting"/q')"
restart --strict-data
expect "with that flag" "$refusal" "$(as admin "$secrets/plain")"

step "the way out"
providers "$key, {identity: {}}"
until_output 30 "a list with identity" '"plain".* 200$' as admin "$secrets"
expect "a rewrite" ' 200$' "$(as admin "$secrets/plain" "$(named plain)" -X PUT)"
providers "$key"
restart --strict-data
expect "a list without identity" '"plain".* 200$' "$(as admin "$secrets")"
