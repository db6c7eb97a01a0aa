#!/usr/bin/env bash
# check-all: kubelet
# A pod stays Ready while its container gets another image, and not if that image is missing. It also runs with E2E_AGENT=kubelet.
# Needs root.
. tests/e2e/lib/devices.bash
up
kubectl run renewed --image=keelson/demo:1 --image-pull-policy=Never --env DEMO_LINGER_S=0 >/dev/null || fail "create"
state='jsonpath={.status.containerStatuses[0].restartCount} {.status.conditions[?(@.type=="Ready")].status}{"\n"}'
until_output 60 "it runs" '^0 True' kubectl get pod renewed -o "$state"
version=$(kubectl get pod renewed -o 'jsonpath={.metadata.resourceVersion}')

step "an image that is there"
kubectl set image pod/renewed renewed=keelson/demo:2 >/dev/null || fail "set image"
until_output 60 "it runs again" '^1 True' kubectl get pod renewed -o "$state"
history=$(kubectl get --raw "/api/v1/namespaces/default/pods?watch=true&timeoutSeconds=1&resourceVersion=$version" |
    jq -r '.object.status | "\(.containerStatuses[0].restartCount) \(.conditions[] | select(.type == "Ready").status)"' | uniq | xargs)
expect "every status in between" '^0 True 1 True$' "$history"

step "an image that is missing"
kubectl set image pod/renewed renewed=keelson/missing:1 >/dev/null || fail "set image"
until_output 60 "it is not Ready" '^1 False' kubectl get pod renewed -o "$state"
