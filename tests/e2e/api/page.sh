#!/usr/bin/env bash
# The page at /ui in a real browser: signing in, a pod that appears, its log, why one waits, a telephone, a restarted apiserver.
# Needs root, for a node.
. tests/e2e/lib/lib.sh
needs containers
command -v chromium >/dev/null && command -v chromedriver >/dev/null || fail "chromium or chromedriver is missing: run make deps"
tools/images.sh build/images >/dev/null || fail "tools/images.sh"

step "a list that is followed: pages, bookmarks, 410, an end, a token that expires"
node tests/e2e/lib/page_follow.js || fail "page_follow.js"

step "up"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
server=$(kubectl config view -o 'jsonpath={.clusters[0].cluster.server}')
kubectl apply -f examples/viewer.yaml >/dev/null || fail "examples/viewer.yaml"
token=$(kubectl create token viewer -n kube-system) || fail "token"

step "its files"
out=$(curl --http1.1 -ski "$server/ui/") || fail "/ui/"
expect "for everybody" '^HTTP/1.1 200' "$out"
expect "its policy" "^Content-Security-Policy: default-src 'none'; script-src 'self'; .*frame-ancestors 'none'" "$out"
expect "without a slash" '^Location: ui/' "$(curl --http1.1 -ski "$server/ui")"
expect "unchanged" '^HTTP/1.1 304' "$(curl --http1.1 -ski -H "If-None-Match: $(sed -nE 's/^ETag: (.*)\r/\1/p' <<<"$out")" "$server/ui/")"
expect "none of that name" '^HTTP/1.1 404' "$(curl --http1.1 -ski -H "Authorization: Bearer $token" "$server/ui/other.js")"

step "members"
out=$(kubectl get --raw /keelson.io/v1/members) || fail "members"
expect "the leader" '^leader [1-9][0-9]* 0$' "$(jq -r '.items[] | "\(.role) \(.term) \(.lag)"' <<<"$out")"
expect "who may not see them" 'cannot list resource "componentstatuses"' "$(kubectl get --raw /keelson.io/v1/members --as=nobody 2>&1)"

step "the page"
KEELSON=$bin/keelson KUBECTL=$kubectl_program MASTER=$(cut -d' ' -f1 "$CLUSTER_DIR/pids/master-1.apiserver") node tests/e2e/lib/page_browser.js "$server" "$token" || fail "page_browser.js"
