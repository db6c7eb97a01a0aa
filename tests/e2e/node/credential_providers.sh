#!/usr/bin/env bash
# Image credential provider plugins: what a plugin is given, which responses are cached, and what a failed plugin causes. With
# E2E_AGENT=kubelet the node is Kubernetes' own kubelet, which shows that the expected values are right. Needs root.
if [ "${E2E_AGENT:-}" = kubelet ]; then
    KUBELET=$(tools/deps_kube.sh folder)/kubelet-1.34.3 # before the home becomes another
    export KUBELET
    [ -x "$KUBELET" ] || {
        echo "FAILED: $KUBELET is missing: tools/deps.sh long loads it"
        exit 1
    }
fi
. tests/e2e/lib/lib.sh
. tests/e2e/lib/registry.bash
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
if [ -n "${KUBELET:-}" ]; then
    . tests/e2e/lib/containerd.bash
    containerd_bin "$work/bin" tests/support/kubelet_node.sh
    bin=$work/bin
fi

step "two providers for one registry, in a directory of configuration files"
plugins=$work/plugins
mkdir -p "$plugins" "$work/providers" "$HOME/.config/containers"
cat >"$plugins/first" <<'SH'
#!/bin/sh
# Logs its input, and responds with the file that is named after it and the image's last component.
read -r request
echo "${0##*/} $* $INHERITED $OVERRIDDEN $request" >>"${0%/*}/calls"
name=${request##*/}
exec cat "$0.${name%%\"*}"
SH
chmod +x "$plugins/first" && cp "$plugins/first" "$plugins/second" && touch "$plugins/calls"
provider() { # name, image pattern
    cat <<YAML
apiVersion: kubelet.config.k8s.io/v1
kind: CredentialProviderConfig
providers:
- name: $1
  apiVersion: credentialprovider.kubelet.k8s.io/v1
  matchImages: ["$2"]
  defaultCacheDuration: 1h
  args: [get-credentials, --v=3]
  env: [{name: OVERRIDDEN, value: provider}]
YAML
}
provider first '172.30.*.254:5000/private' >"$work/providers/10-first.yaml"
provider second '172.30.*.254:5000/private/both' >"$work/providers/20-second.yml"
echo "not a configuration" >"$work/providers/README"
export KEELSON_IMAGE_CREDENTIAL_PROVIDER_CONFIG=$work/providers KEELSON_IMAGE_CREDENTIAL_PROVIDER_BIN_DIR=$plugins
out=$(INHERITED=agent OVERRIDDEN=agent keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
registry_start "$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1).254:5000"
printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' "$registry" >"$HOME/.config/containers/registries.conf"
if on_containerd || [ -n "${KUBELET:-}" ]; then containerd_trusts "$registry"; fi
for name in public private/{cached,uncached,both,broken,wide,covered}; do
    registry_push oci:build/images:keelson/demo:1 "$name:1" >/dev/null || fail "push"
done
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default

response() { # plugin.image, cacheKeyType, password, more fields
    echo "{\"apiVersion\": \"credentialprovider.kubelet.k8s.io/v1\", \"kind\": \"CredentialProviderResponse\", \"cacheKeyType\": \"$2\", ${4:-}
        \"auth\": {\"$registry\": {\"username\": \"ann\", \"password\": \"$3\"}}}" >"$plugins/$1"
}
start() { kubectl run "$1" --image="$registry/$2:1" --image-pull-policy=Always --labels="app=$1" >/dev/null || fail "create $1"; } # pod, image
pulls() { start "$1" "$2" && until_true 60 "$1 runs" running "app=$1" 1; }
calls() { grep -c "/$1\"" "$plugins/calls"; } # the image's last component

step "a response is cached for the provider's default duration"
response first.cached Image sesame
pulls one private/cached
request="{\"kind\":\"CredentialProviderRequest\",\"apiVersion\":\"credentialprovider.kubelet.k8s.io/v1\",\"image\":\"$registry/private/cached\"}"
[ "$(cat "$plugins/calls")" = "first get-credentials --v=3 agent provider $request" ] || fail "the plugin's input: $(cat "$plugins/calls")"
pulls two private/cached
expect "calls" "^1$" "$(calls cached)"

step "a cacheDuration of 0s is not cached"
response first.uncached Global sesame '"cacheDuration": "0s",'
pulls three private/uncached
pulls four private/uncached
expect "calls" "^2$" "$(calls uncached)"

step "the login of the second provider is tried after the wrong one of the first"
response first.both Image wrong && response second.both Image sesame
pulls five private/both
expect "the order" "^first second$" "$(grep '/both"' "$plugins/calls" | cut -d' ' -f1 | xargs)"

step "a plugin that fails, and an image that no provider matches"
start six private/broken && start seven public
denied="Failed to pull image .*(401|unauthorized|authentication required|no basic auth)"
until_output 60 "the pull goes on without credentials" "pod/six +$denied" kubectl get events
until_output 60 "the other pull fails" "pod/seven +$denied" kubectl get events
expect "calls for the other image" "^0$" "$(calls public)"
if [ -z "${KUBELET:-}" ]; then
    expect "the event" "pod/six .*the credential provider first failed" "$(kubectl get events)"
    expect "the log" "credential provider failed.*exit code 1: cat: .*first.broken" "$(cat "$CLUSTER_DIR/logs/node-1.nodeagent.log")"
    refuse_output "the plugin's output in an event" "first\.broken" kubectl get events
fi

step "a response for the registry covers its other images, but only those that the provider matches"
response first.wide Registry sesame '"cacheDuration": "5h59m59.873s",'
pulls eight private/wide
pulls nine private/covered
expect "calls" "^0$" "$(calls covered)"
start ten public
until_output 60 "the other pull still fails" "pod/ten +$denied" kubectl get events
refuse "a password on disk" . "$(grep -rls sesame "$CLUSTER_DIR"/data/node-* "$CLUSTER_DIR/logs")"
