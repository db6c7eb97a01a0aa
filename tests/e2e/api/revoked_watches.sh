#!/usr/bin/env bash
# An open watch gets no Secret after its right was revoked, and survives changes that revoke nothing.
. tests/e2e/lib/lib.sh
one_master
server=$(sed -n 's/^ *server: //p' "$KUBECONFIG")
revoked=(binding subject rule account)
must() { out=$(kubectl "$@" 2>&1) || fail "kubectl $*: $out"; }

step "five users watch"
must create secret generic before
for user in kept "${revoked[@]}"; do
    must create serviceaccount "$user"
    must create role "$user" --verb=watch --resource=secrets
    must create rolebinding "$user" --role="$user" --serviceaccount="$ns:$user"
    curl -sN --cacert "$CLUSTER_DIR/pki/ca.crt" -H "Authorization: Bearer $(kubectl create token "$user")" \
        -w 'exit %{exitcode}\n' "$server/api/v1/namespaces/$ns/secrets?watch=true" >"$work/$user" &
    helpers+=("$!")
    until_output 10 "$user watches" '"before"' cat "$work/$user"
done

step "four lose the right"
must set subject rolebinding kept --user=another
must label serviceaccount/kept role/kept changed=yes
must delete rolebinding/binding serviceaccount/account
must patch rolebinding subject -p '{"subjects":[{"kind":"User","name":"another"}]}'
must patch role rule --type=json -p '[{"op":"replace","path":"/rules/0/resources/0","value":"pods"}]'
must create secret generic after
until_output 10 "the fifth gets the new Secret" '"after"' cat "$work/kept"
for user in "${revoked[@]}"; do
    until_output 10 "the watch of $user ends without an error" '^exit 0' cat "$work/$user"
    refuse_output "the watch of $user" '"after"' cat "$work/$user"
done
