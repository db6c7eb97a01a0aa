#!/usr/bin/env bash
# What nobody needs any more goes by itself: of finished pods the oldest beyond --terminated-pod-gc-threshold, and requests for
# certificates an hour after they were decided and with the end of their certificate. Others are left alone. No nodes, no root.
. tests/e2e/lib/lib.sh
step "up, where ten finished pods may stay"
out=$(keelson up --masters 1 --nodes 0 2>&1) || fail "keelson up: $out"
restart_with controllers --terminated-pod-gc-threshold 10
until_true 20 "the default account" kubectl get serviceaccount default

step "thirteen finish, one after the other, one runs"
finish() { # name, phase
    kubectl create -f - <<<"{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"$1\"},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i:1\"}]}}" &&
        kubectl patch pod "$1" --subresource=status --type=merge -p "{\"status\":{\"phase\":\"$2\"}}"
}
finish a-runs Running >/dev/null || fail "a-runs"
for i in $(seq -w 13); do
    phase=Succeeded
    [ "$i" != 05 ] || phase=Failed
    finish "job-$i" "$phase" >/dev/null || fail "job-$i"
done
ten_stay() { [ "$(kubectl get pods --no-headers | grep -c '^job-')" = 10 ]; }
until_true 20 "ten are left" ten_stay
[ "$(kubectl get pods -o name | grep job- | head -n 1)" = pod/job-04 ] || fail "not the oldest went: $(kubectl get pods)"
kubectl get pod a-runs >/dev/null || fail "one that runs is gone"

step "requests for certificates go in time"
openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$work/key" -subj /CN=ann -out "$work/asked" 2>/dev/null || fail "openssl req"
csrs=/apis/certificates.k8s.io/v1/certificatesigningrequests
ask() { # name
    jq -n --arg name "$1" --arg request "$(base64 -w0 "$work/asked")" '{apiVersion: "certificates.k8s.io/v1", kind: "CertificateSigningRequest",
        metadata: {name: $name}, spec: {signerName: "example.com/own", usages: ["client auth"], request: $request}}' | kubectl create -f - >/dev/null || fail "$1"
}
denied() { # name, when: whoever decides says so
    ask "$1"
    kubectl get csr "$1" -o json | jq --arg when "$2" '.status.conditions = [{type: "Denied", status: "True", reason: "Unknown", lastUpdateTime: $when}]' |
        kubectl replace --raw "$csrs/$1/approval" -f - >/dev/null || fail "$1 is not denied"
}
issued() { # name, days: by a signer of somebody's own
    ask "$1"
    openssl x509 -req -in "$work/asked" -signkey "$work/key" -days "$2" -out "$work/issued" 2>/dev/null || fail "openssl x509"
    kubectl certificate approve "$1" >/dev/null &&
        kubectl patch csr "$1" --subresource=status --type=merge -p "{\"status\":{\"certificate\":\"$(base64 -w0 "$work/issued")\"}}" >/dev/null || fail "$1 is not issued"
}
ask undecided
denied denied-now "$(date -u +%FT%TZ)"
issued issued-for-a-day 1
denied denied-long-ago "$(date -u -d '61 minutes ago' +%FT%TZ)"
issued issued-for-no-time 0
two_are_gone() { ! kubectl get csr denied-long-ago && ! kubectl get csr issued-for-no-time; } 2>/dev/null
until_true 20 "what is over goes" two_are_gone
left=$(kubectl get csr -o name | xargs -n 1 basename | xargs)
[ "$left" = "denied-now issued-for-a-day undecided" ] || fail "left are: $left"
