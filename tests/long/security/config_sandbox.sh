#!/usr/bin/env bash
# On an installed host, the API server's own user starts with configuration files that only root can read, and that name each other.
. tests/e2e/lib/lib.sh
hosts=1
. tests/e2e/lib/hosts.bash
files=$work/files
mkdir -m 700 "$files" "$files/plugins" "$files/policies"
echo secret >"$files/token"
cat >"$files/hook.kubeconfig" <<'YAML'
clusters: [{name: hook, cluster: {server: "https://127.0.0.1:22000"}}]
users: [{name: "*", user: {tokenFile: token}}]
contexts: [{name: hook, context: {cluster: hook, user: "*"}}]
current-context: hook
YAML
cat >"$files/authorization.yaml" <<YAML
apiVersion: apiserver.config.k8s.io/v1
kind: AuthorizationConfiguration
authorizers:
- {type: Node, name: node}
- {type: RBAC, name: rbac}
- type: Webhook
  name: hook
  webhook: {timeout: 1s, failurePolicy: NoOpinion, subjectAccessReviewVersion: v1, matchConditionSubjectAccessReviewVersion: v1,
    matchConditions: [{expression: "request.user == 'ann'"}], connectionInfo: {type: KubeConfigFile, kubeConfigFile: $files/hook.kubeconfig}}
YAML
credentials="{apiVersion: apiserver.config.k8s.io/v1, kind: WebhookAdmissionConfiguration, kubeConfigFile: $files/hook.kubeconfig}"
echo "$credentials" >"$files/plugins/mutating.yaml"
cat >"$files/admission.yaml" <<YAML
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- {name: MutatingAdmissionWebhook, path: plugins/mutating.yaml}
- {name: ValidatingAdmissionWebhook, configuration: $credentials}
- name: ValidatingAdmissionPolicy
  configuration: {apiVersion: apiserver.config.k8s.io/v1, kind: ValidatingAdmissionPolicyConfiguration,
    staticManifestsDir: $files/policies}
YAML
forbid() { # a name
    cat >"$files/policies/$1.yaml" <<YAML
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: $1.static.k8s.io}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]}
  validations: [{expression: "object.metadata.name != '$1'"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: $1.static.k8s.io}
spec: {policyName: $1.static.k8s.io, validationActions: [Deny]}
YAML
}
forbid first
echo '{apiVersion: apiserver.config.k8s.io/v1, kind: AuthenticationConfiguration, jwt: []}' >"$files/authentication.yaml"
cat >"$work/keelson.yaml" <<YAML
audit: Metadata
arguments:
  apiserver:
  - --authentication-config=$files/authentication.yaml
  - --authorization-config=$files/authorization.yaml
  - --admission-control-config-file=$files/admission.yaml
  - --audit-webhook-config-file=$files/hook.kubeconfig
YAML

step "a master with these files"
out=$(host 1 init --config "$work/keelson.yaml" 2>&1) || fail "init: $out"
out=$(host 1 stop master 2>&1) || fail "stop: $out"

step "the start of its unit, with a private /etc and /run"
mkdir -p "$work/etc/systemd/system"
cp /etc/ld.so.cache "$work/etc"
echo 'keelson-apiserver:x:64001:64001::/:/bin/false' >"$work/etc/passwd"
chmod 755 "$work" && chmod a+x "$work/1" && chmod -R a+rwX "$work/1/logs" # the audit log is there on a host without units
# shellcheck disable=SC2016 # for the inner shell
nsenter --net="/run/netns/$name-1" unshare --mount --propagation private sh -ec 'mount -t tmpfs run /run; mount --bind "$1/etc" /etc
    "$2" run --prepare apiserver --dir "$1/1"
    KEELSON_ARGUMENTS=/run/keelson/apiserver/arguments exec setpriv --reuid 64001 --regid 64001 --clear-groups "$2" run apiserver' \
    sh "$work" "$bin/keelson" >"$work/unit.log" 2>&1 &
helpers+=("$!")
until_output 20 "the API server serves" '^ok$' on 1 curl -ksS --noproxy '*' "https://$network.1:6443/livez"
expect "its user" '^Uid:\s64001' "$(cat "/proc/$!/status")"

step "the copy of a directory of manifests follows its files"
unit=$!
copies() { cat "/proc/$unit/root/run/keelson/apiserver/"*-manifests/* | sed -n 's/^metadata: {name: \([a-z]*\).*/\1/p' | uniq; }
expect "the first copy" '^first$' "$(copies)"
rm "$files/policies/first.yaml" && forbid second
nsenter --target "$unit" --mount --net "$bin/keelson" run --prepare apiserver --dir "$work/1" || fail "copy again"
[ "$(copies)" = second ] || fail "the copies: $(copies)"
until_true 10 "the reload" grep -rq 'reloaded the manifest_admission configuration' "$work/unit.log" "$work/1/logs"
