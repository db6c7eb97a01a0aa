#!/usr/bin/env bash
# HTTP/2 on the API, for clients that ask for it: the answers are those of HTTP/1.1, with many requests on one connection, watches among
# them; bounds, strangers' certificates, clients that leave.
. tests/e2e/lib/lib.sh
one_master
pki=$CLUSTER_DIR/pki
server=$(kubectl config view -o 'jsonpath={.clusters[0].cluster.server}')
as() { curl -A tests -sS -m 20 --cacert "$pki/ca.crt" --cert "$pki/admin.crt" --key "$pki/admin.key" "$@"; }
two() { as --http2 "$@"; }
told='%{http_version} %{http_code}'
maps=$server/api/v1/namespaces/$ns/configmaps

step "the same answers"
expect "who asks gets it" '^2 200$' "$(two -o /dev/null -w "$told" "$maps")"
expect "who does not, does not" '^1\.1 200$' "$(as --http1.1 -o /dev/null -w "$told" "$maps")"
kubectl create configmap one --from-literal=a=b >/dev/null
body() { sed -E 's/"resourceVersion": ?"[0-9]+"//' | sha256sum; } # a list is as new as it can be
for path in "$maps/one" "$maps/none" "$server/apis/apps/v1" "$server/openapi/v3/api/v1" "$server/api/v1/nope" "$maps?fieldSelector=metadata.name%3Done"; do
    [ "$(two "$path" | body)" = "$(as --http1.1 "$path" | body)" ] || fail "$path differs"
done
expect "a header value that ends in a space, as Go sends it" '^2 200$' "$(two -A 'tests ' -o /dev/null -w "$told" "$maps")"
expect "HEAD" '^2 200 0$' "$(two -I -o /dev/null -w "$told %{size_download}" "$maps/one")"
expect "a body" '^2 201$' "$(two -o /dev/null -w "$told" -H 'Content-Type: application/json' -d '{"metadata":{"name":"two"}}' "$maps")"

unknown=$(jq -cn '{metadata: {name: "warned"}} + ([range(40) | {key: "f\(.)", value: 1}] | from_entries)')
expect "as many warnings as a response can have" '^32$' "$(two -i -H 'Content-Type: application/json' -d "$unknown" "$maps?dryRun=All" | grep -c '^warning: ')"

step "many at once on one connection"
for i in $(seq 200); do printf 'url = "%s/one"\noutput = /dev/null\nwrite-out = "%%{http_code} %%{num_connects}\\n"\n' "$maps"; done >"$work/urls"
two --parallel --parallel-max 100 -K "$work/urls" >"$work/codes"
[ "$(grep -c '^200 ' "$work/codes")" = 200 ] || fail "not all were answered: $(sort "$work/codes" | uniq -c)"
[ "$(awk '{n += $2} END {print n}' "$work/codes")" -lt 10 ] || fail "many connections: $(sort "$work/codes" | uniq -c)"
two -N -m 60 "$maps?watch=true" >"$work/watch" 2>/dev/null &
watch=$!
helpers+=("$watch")
sees() { grep -q "\"name\":\"$1\"" "$work/watch"; }
until_true 10 "a watch begins" sees one
kubectl create configmap three >/dev/null
until_true 10 "and goes on" sees three
kill "$watch"
wait "$watch" 2>/dev/null

step "bounds and strangers"
expect "a path that is too long" '^2 414$' \
    "$(two -o /dev/null -w "$told" "$maps?$(head -c 50000 /dev/zero | tr '\0' x)")"
mapfile -t groups < <(seq -f '--as-group=a-group-of-the-directory-%g' 5000)
for disabled in '' true; do
    expect "5000 groups, with DISABLE_HTTP2=$disabled" '^5001$' "$(DISABLE_HTTP2=$disabled \
        kubectl auth whoami --as jane "${groups[@]}" -o json | jq '.status.userInfo.groups | length')"
done
head -c 4000000 /dev/zero >"$work/large"
expect "a body that is too large" 'Request entity too large.* 2 413$' "$(two -w " $told" --data-binary "@$work/large" "$maps" | tr '\n' ' ')"
expect "nobody" '"code": 403' "$(curl -sk --http2 "$maps")"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/O=system:masters/CN=eve" -keyout "$work/eve.key" -out "$work/eve.crt" 2>/dev/null
expect "a certificate of a strange authority" 'Unauthorized.* 2 401$' "$(curl -sk --http2 --cert "$work/eve.crt" --key "$work/eve.key" -w " $told" "$maps" | tr '\n' ' ')"
token=$(kubectl create token default)
expect "a token" 'system:serviceaccount:' "$(curl -sk --http2 -H "Authorization: Bearer $token" "$maps")"
