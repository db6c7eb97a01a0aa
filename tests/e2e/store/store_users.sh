#!/usr/bin/env bash
# With authentication enabled, a request needs the permissions of its user and the role of its certificate. The user is
# the certificate's name. e2e/etcd_auth compares the refusals with etcd's.
cd "$(dirname "$0")/../../.." || exit 1
port=25260
. tests/e2e/lib/members.bash

call() { # certificate, URL, arguments of curl
    curl -sSN -m 60 -w ' %{http_code}' --cacert "$dir/ca.crt" --cert "$dir/$1.crt" --key "$dir/$1.key" "${@:2}"
}
responds() { # status, certificate, path, body
    local out
    out=$(call "$2" "$api/$3" -d "$4")
    [ "${out##* }" = "$1" ] || fail "$2 $3 $4: wanted $1, got $out"
}
is_up() { [[ $(call root "$http/readyz" 2>&1) == *" 200" ]]; }

api=https://127.0.0.1:$((port + 11))/v3 http=https://127.0.0.1:$((port + 16))
own=$(printf own | base64) other=$(printf other | base64)
authority ca
for name in root ann keeper joiner; do certificate "$name" ca 2; done
plan 1
start 1 --ca "$dir/ca.crt" --cert "$dir/root.crt" --key "$dir/root.key" --segment-bytes 4m --http-tls \
    --roles cn:root=all,cn:ann=readwrite,cn:keeper=maintenance,cn:joiner=member
until_true 20 "the member is ready" is_up

responds 403 ann keelson/successor '{}'
responds 200 joiner keelson/successor '{}'
responds 403 joiner keelson/successor "{\"cluster\":\"$cluster\"}"
responds 200 keeper keelson/successor "{\"cluster\":\"$cluster\"}"
ok "only maintenance names the cluster's successor"

for name in root ann keeper; do
    responds 200 root auth/user/add "{\"name\":\"$name\",\"options\":{\"no_password\":true}}"
    responds 200 root auth/role/add "{\"name\":\"$name\"}"
    responds 200 root auth/user/grant "{\"user\":\"$name\",\"role\":\"$name\"}"
done
responds 200 root auth/role/grant "{\"name\":\"ann\",\"perm\":{\"key\":\"$own\"}}"
responds 200 root auth/enable '{}'

empty_range="{\"name\":\"ann\",\"perm\":{\"key\":\"$own\",\"range_end\":\"$own\"}}"
responds 400 root auth/role/grant "$empty_range"
responds 403 keeper auth/role/grant "$empty_range"
responds 200 root maintenance/defragment '{}'
responds 403 keeper maintenance/defragment '{}'
responds 403 keeper cluster/member/add "{\"peerURLs\":[\"https://127.0.0.1:$((port + 2))\"],\"isLearner\":true}"
ok "a certificate's role does not make its user root"

responds 200 root lease/grant '{"ID":5,"TTL":600}'
responds 200 root kv/put "{\"key\":\"$other\",\"lease\":5}"
responds 200 ann lease/timetolive '{"ID":5}'
responds 403 ann lease/timetolive '{"ID":5,"keys":true}'
is "the view of all keys for root" " 200" "$(call root "$http/v2/keys/" -o /dev/null)"
is "the view of all keys for ann" " 401" "$(call ann "$http/v2/keys/" -o /dev/null)"
ok "a user sees no other keys"

call ann "$api/watch" -d "{\"create_request\":{\"key\":\"$own\"}}" >"$dir/watch.log" 2>&1 &
until_true 20 "the watch begins" grep -qs '"created":true' "$dir/watch.log"
responds 200 root auth/user/revoke '{"name":"ann","role":"ann"}'
responds 200 root kv/put "{\"key\":\"$own\"}"
until_true 20 "the watch reacts" grep -qE '"(canceled|events)"' "$dir/watch.log"
! grep '"events"' "$dir/watch.log" || fail "the watch outlives its permission"
ok "a watch ends with its permission"

stop 1
wait
