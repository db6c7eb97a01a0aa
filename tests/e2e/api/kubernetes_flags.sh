#!/usr/bin/env bash
# The effects of kube-apiserver's flags for tokens, node ports, tolerations and TLS, and the default StorageClass
# after a restart. With E2E_APISERVER=real, kube-apiserver must meet the same expectations.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/configured.bash
core=/api/v1/namespaces/default own=https://kubernetes.default.svc
post() { as admin "$@" | sed 's/ 20[01]$//'; } # path, JSON
encode() { basenc --base64url -w 0 | tr -d =; }
for key in old other; do openssl genrsa -out "$work/$key.key" 2048 2>/dev/null || fail "a key"; done
{ cat "$work/server.crt" && openssl pkey -in "$work/old.key" -pubout; } >"$work/keys.pem"

flags=(--service-account-issuer https://old.example --service-account-key-file "$work/keys.pem"
    "--api-audiences=first,second" --service-account-jwks-uri https://keys.example/jwks
    --service-node-port-range 8000-8002 --default-not-ready-toleration-seconds 0
    --default-unreachable-toleration-seconds 45
    --tls-cipher-suites "TLS_RSA_WITH_3DES_EDE_CBC_SHA,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305"
    --disable-admission-plugins ServiceAccount --profiling=False -v 2)
start_ours() { # more flags
    background apiserver "$bin/apiserver" --etcd-servers "http://$(at 2)" --bind-address 127.0.0.1 \
        --advertise-address 192.0.2.1 --secure-port "$((base + 5))" --tls-cert-file "$work/server.crt" \
        --tls-private-key-file "$work/server.key" --token-auth-file "$work/tokens" --service-account-issuer "$own" \
        --service-account-signing-key-file "$work/server.key" "${flags[@]}" "$@"
}
if is_real; then start_real 5 "${flags[@]}" --disable-http2-serving; else start_store && start_ours; fi
until_ready

step "issuers, keys and audiences"
until_output 30 "an account" '"uid"' post "$core/serviceaccounts" '{"metadata":{"name":"robot"}}'
claims=$(post "$core/serviceaccounts/robot/token" '{"spec":{}}' |
    jq -r '.status.token | split(".")[1] | gsub("-"; "+") | gsub("_"; "/") | @base64d')
expect "a new token" "^$own first second$" "$(jq -r '[.iss] + .aud | join(" ")' <<<"$claims")"
status_with() { # key, issuer, audience
    local text
    text=$(printf '{"alg":"RS256"}' | encode).$(jq -jc ".iss = \"$2\" | .aud = [\"$3\"]" <<<"$claims" | encode)
    as "$text.$(printf %s "$text" | openssl dgst -sha256 -sign "$work/$1.key" | encode)" /api
}
until_output 10 "the earlier key and issuer" ' 200$' status_with old https://old.example second
expect "another key" ' 401$' "$(status_with other https://old.example second)"
expect "another issuer" ' 401$' "$(status_with old https://old second)"
expect "the issuer as the audience" ' 401$' "$(status_with old "$own" "$own")"
expect "the published keys" '^ES256 RS256$' "$(post /openid/v1/jwks | jq -r '[.keys[].alg] | unique | join(" ")')"
expect "discovery" "^$own https://keys.example/jwks ES256 RS256$" "$(post /.well-known/openid-configuration |
    jq -r '[.issuer, .jwks_uri] + .id_token_signing_alg_values_supported | join(" ")')"

step "node ports"
service() { # name, node port
    post "$core/services" "$(jq -n "{metadata: {name: \"$1\"}, spec: {type: \"NodePort\",
        ports: [{port: 80, nodePort: ${2:-0}}]}}")"
}
expect "outside" 'The range of valid ports is 8000-8002.* 422$' "$(service a 30000)"
expect "all three" '^8000 8001 8002$' \
    "$({ service a 8001 && service b && service c; } | jq '.spec.ports[0].nodePort' | sort | xargs)"
expect "a fourth" 'range is full.* 500$' "$(service d)"

step "tolerations"
expect "a new pod" '^node.kubernetes.io/not-ready 0 node.kubernetes.io/unreachable 45$' \
    "$(post "$core/pods" '{"metadata":{"name":"p"},"spec":{"containers":[{"name":"c","image":"i"}]}}' |
        jq -r '.spec.tolerations[] | .key, .tolerationSeconds' | xargs)"

step "cipher suites"
with_tls12() { as admin /livez '' --tls-max 1.2 --ciphers "ECDHE-ECDSA-$1" 2>&1; }
expect "a listed one" '^ok 200$' "$(with_tls12 CHACHA20-POLY1305)"
expect "another" 'handshake failure' "$(with_tls12 AES128-GCM-SHA256)"
if is_real; then exit 0; fi

step "the advertised address, and a needless flag"
until_output 20 "the Endpoints" "192.0.2.1.*\"port\": ?$((base + 5))" post "$core/endpoints/kubernetes"
expect "the warning" 'a flag has no effect.*--profiling' "$(cat "$work/apiserver.log")"

step "a deleted local-path does not return beside another class"
classes=/apis/storage.k8s.io/v1/storageclasses
expect "create" ' 201$' "$(as admin "$classes" '{"metadata":{"name":"replicated"},"provisioner":"example.com/csi"}')"
expect "delete" ' 200$' "$(as admin "$classes/local-path" '' -X DELETE)"
kill "$started" && wait "$started"
start_ours --tls-min-version VersionTLS13 --service-node-port-range 1-65535
until_ready
expect "the classes" '^replicated$' "$(post "$classes" | jq -r '[.items[].metadata.name] | join(" ")')"

step "the changed flags"
expect "TLS 1.2" 'protocol version' "$(with_tls12 CHACHA20-POLY1305)"
expect "a wide range spares the hosts' ports" '^3[0-2]...$' "$(service d | jq '.spec.ports[0].nodePort')"

expect "the API's port" 'reserved for the API.* 422$' "$(service e 6443)"
for local_port in 53 10241 10242; do
    expect "port $local_port" 'is reserved for.* 422$' "$(service e "$local_port")"
done
expect "a health check port" 'reserved for the API.* 500$' "$(post "$core/services" '{"metadata":{"name":"e"},"spec":
    {"type":"LoadBalancer","externalTrafficPolicy":"Local","healthCheckNodePort":6443,"ports":[{"port":80}]}}')"

step "automatic ports skip the reserved ones"
kill "$started" && wait "$started"
start_ours --service-node-port-range 10248-10260
until_ready
expect "the only other one" '^10260$' "$(service e | jq '.spec.ports[0].nodePort')"
expect "a second" 'range is full' "$(service f)"

step "mistakes"
refuses_to_start "the first of two claims" 'claim=value pairs' --oidc-issuer-url "https://$(at 8)" --oidc-client-id c \
    --oidc-required-claim a --oidc-required-claim b=c
refuses_to_start "the first of two plugins" Unheard --enable-admission-plugins={Unheard,AlwaysPullImages}
refuses_to_start "a range" 'must be a range of ports' --service-node-port-range 9-8
refuses_to_start "a suite" '"AES" is not supported' --tls-cipher-suites AES
refuses_to_start "an address" '--bind-address is "here", but must be an IP address' --bind-address here
refuses_to_start "no value" '--secure-port needs a value' --secure-port
refuses_to_start "no key" 'contains no PEM key' --service-account-signing-key-file "$work/server.key" \
    --service-account-key-file "$work/tokens"
