#!/usr/bin/env bash
# Two API servers read each other's Secrets under secretbox and KMS v2, through a key rotation and failures of the plugin.
# With E2E_APISERVER=real the second one is kube-apiserver, and the stored values are copied between the two stores.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/configured.bash
file=$work/encryption.yaml other=https://$(at 6)
export RSCTL_ENDPOINTS
RSCTL_ENDPOINTS=$(at 2)
put_file "$file" <<YAML
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - kms: {apiVersion: v2, name: mock, endpoint: "unix://$work/kms.sock", timeout: 2s}
- resources: [podtemplates]
  providers:
  - secretbox: {keys: [{name: box, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}
YAML
plugin_has() { echo "$*" >"$work/state.new" && mv "$work/state.new" "$work/state"; }
start_plugin() { background kms node tests/e2e/lib/kms_plugin.js "$work/kms.sock" "$work/state" && plugin=$started; }
start_ours() { background "apiserver-$1" "${ours[@]}" --listen "$(at "$1")" --encryption-provider-config "$file"; }
secrets=/api/v1/namespaces/kube-system/secrets templates=/api/v1/namespaces/kube-system/podtemplates
secret() { as admin "$secrets" "{\"metadata\":{\"name\":\"$1\"},\"stringData\":{\"word\":\"sesame\"}}"; }
template() { as admin "$templates" "{\"metadata\":{\"name\":\"$1\"},\"template\":{\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"sesame\"}]}}}"; }
at_other() { api=$other "$@"; }
stored() { rsctl get "/registry/$1" -w json | jq -r '.kvs[0].value'; } # in base64
readable() { stored "$1" | base64 -d | tr -cd '[:print:]'; }
etcd() { curl -sS --noproxy '*' -d "{\"key\":\"$(printf /registry/%s "$2" | base64 -w0)\"${3:+,\"value\":\"$3\"}}" "http://$(at 3)/v3/kv/$1"; }

step "without the plugin nothing is stored"
plugin_has key-1
start_store
start_ours 5
until_output 30 "the health check" '\[-\]kms-providers failed' as admin /readyz
until_output 30 "a write" 'cannot encrypt, because the KMS plugin of the provider mock.* 500$' secret early
expect "the process lives" '^ok 200$' "$(as admin /livez)"
start_plugin
until_ready

step "each reads what the other wrote"
if is_real; then start_real 6 --encryption-provider-config "$file"; else start_ours 6; fi
second=$started
at_other until_ready
expect "writes" ' 201.* 201.* 201.* 201$' "$(secret ours)$(template ours)$(at_other secret theirs)$(at_other template theirs)"
if is_real; then
    for prefix in secrets/kube-system podtemplates/kube-system; do
        etcd put "$prefix/ours" "$(stored "$prefix/ours")" >/dev/null || fail "copy to etcd"
        value=$(etcd range "$prefix/theirs" | jq -r '.kvs[0].value')
        echo "  kube-apiserver's $prefix/theirs: $value"
        base64 -d <<<"$value" | rsctl put --force "/registry/$prefix/theirs" >/dev/null || fail "copy from etcd"
    done
fi
for api in "$other" "https://$(at 5)"; do
    expect "Secrets from $api" '("word": ?"c2VzYW1l".*){2} 200$' "$(as admin "$secrets")"
    expect "templates from $api" '("image": ?"sesame".*){2} 200$' "$(as admin "$templates")"
done
expect "the format of KMS" '^k8s:enc:kms:v2:mock:.*key-1.*nonce.example.com' "$(readable secrets/kube-system/ours)"
expect "the format of secretbox" '^k8s:enc:secretbox:v1:box:' "$(readable podtemplates/kube-system/ours)"
refuse "plaintext" 'c2VzYW1l|sesame' "$(readable secrets/kube-system/ours) $(readable podtemplates/kube-system/ours)"
expect "rsctl" '^k8s:enc:kms:v2:mock: \(encrypted: [0-9]+ bytes that rsctl cannot show' "$(rsctl get /registry/secrets/kube-system/ours --pretty --print-value-only)"
! is_real || exit 0
expect "each seed was wrapped and unwrapped once" '^2 2$' "$(grep -c Encrypt "$work/kms.log") $(grep -c Decrypt "$work/kms.log")"
refuse_output "an unknown seed does not disturb a cache" 'listing again|cannot decrypt' cat "$work"/apiserver-?.log

step "values that kube-apiserver 1.34.3 wrote"
while read -r key value; do
    base64 -d <<<"$value" | rsctl put --force "/registry/$key" >/dev/null || fail "rsctl put"
done <tests/cases/encrypted_values
expect "its Secret" '"word": ?"c2VzYW1l".* 200$' "$(as admin "$secrets/theirs")"
expect "its template" '"image": ?"sesame".* 200$' "$(as admin "$templates/theirs")"

step "a new key"
kill "$second"
wait "$second" || fail "the API server exited with $?"
plugin_has key-2
expect "the check of a young migration" 'may not have asked their KMS.* 503$' "$(as admin "$secrets?checkKeys=4000")"
touch "$file"
rewritten() { as admin "$secrets/ours" '{"metadata":{"name":"ours"},"stringData":{"word":"sesame"}}' -X PUT && readable secrets/kube-system/ours; }
until_output 30 "an update without changes uses it" 'key-2' rewritten
until_output 30 "the check after the next beat" 'not stored under the first.* 503$' as admin "$secrets?checkKeys=30000"

step "a plugin that hangs"
plugin_has key-2 hang
start_ours 6
at_other until_ready
expect "other kinds are served" ' 200$' "$(at_other as admin "$templates")"
expect "a list omits nothing" 'cannot decrypt some stored secrets.* 500$' "$(at_other as admin "$secrets")"
plugin_has key-2
until_output 60 "the list recovers" '("word": ?"c2VzYW1l".*){2} 200$' at_other as admin "$secrets"

step "a plugin that is sick, and then gone"
plugin_has key-2 sick
touch "$file"
until_output 30 "the health check" '\[-\]kms-providers failed.* 500$' as admin /healthz/kms-providers
kill "$plugin"
expect "the seed is still valid" ' 201$' "$(secret late)"
expect "known seeds need no plugin" '"word": ?"c2VzYW1l".* 200$' "$(as admin "$secrets/theirs")"
