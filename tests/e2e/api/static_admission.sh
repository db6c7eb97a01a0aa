#!/usr/bin/env bash
# Policies and webhooks from files apply from the first request on, also to the admission configuration itself.
# A directory with a mistake stops the start, or leaves the previous objects in use.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/configured.bash
mkdir "$work"/{validating,mutating,webhooks}
group=admissionregistration.k8s.io
rule() { echo "{apiGroups: ['$1'], apiVersions: [v1], operations: [CREATE], resources: [$2]}"; }
guard() { # the name that it refuses
    cat <<YAML
apiVersion: $group/v1
kind: ValidatingAdmissionPolicy
metadata: {name: names.static.k8s.io}
spec:
  matchConstraints: {resourceRules: [$(rule '' configmaps), $(rule $group validatingadmissionpolicybindings)]}
  validations: [{expression: "object.metadata.name != '$1'", message: not that name}]
---
apiVersion: $group/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: names.static.k8s.io}
spec: {policyName: names.static.k8s.io, validationActions: [Deny]}
YAML
}
guard first | put_file "$work/validating/names.yaml"
echo 'not a manifest' >"$work/validating/README"
put_file "$work/mutating/label.YML" <<YAML
apiVersion: v1
kind: List
items:
- apiVersion: $group/v1
  kind: MutatingAdmissionPolicy
  metadata: {name: label.static.k8s.io}
  spec:
    matchConstraints: {resourceRules: [$(rule '' secrets)]}
    reinvocationPolicy: Never
    mutations:
    - patchType: ApplyConfiguration
      applyConfiguration: {expression: 'Object{metadata: Object.metadata{labels: {"from": "file"}}}'}
- apiVersion: $group/v1
  kind: MutatingAdmissionPolicyBinding
  metadata: {name: label.static.k8s.io}
  spec: {policyName: label.static.k8s.io}
YAML
hook() { # name, path at the mock
    jq -n --arg name "$1" --arg url "$mock/$2" --arg ca "$(base64 -w0 "$work/server.crt")" --arg group $group '
        {apiVersion: "\($group)/v1", kind: "ValidatingWebhookConfiguration", metadata: {name: $name}, webhooks: [{
            name: "mock.example.com", sideEffects: "None", admissionReviewVersions: ["v1"],
            clientConfig: {url: $url, caBundle: $ca},
            rules: [{apiGroups: [$group], apiVersions: ["v1"], operations: ["CREATE"], resources: ["*"]}]}]}'
}
hook mock.static.k8s.io admit/static >"$work/webhooks/mock.json"
plugin() { # name, kind, directory
    echo "- {name: $1, configuration: {apiVersion: apiserver.config.k8s.io/v1, kind: $2, staticManifestsDir: $work/$3}}"
}
put_file "$work/admission.yaml" <<YAML
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
$(plugin ValidatingAdmissionPolicy ValidatingAdmissionPolicyConfiguration validating)
$(plugin MutatingAdmissionPolicy MutatingAdmissionPolicyConfiguration mutating)
$(plugin ValidatingAdmissionWebhook WebhookAdmissionConfiguration webhooks)
YAML
start_mock
start_api --admission-control-config-file "$work/admission.yaml"
create() { as admin "/api/v1/namespaces/default/$1?dryRun=All" "{\"metadata\":{\"name\":\"$2\"}}"; }
bind() { # name, policy
    as admin /apis/$group/v1/validatingadmissionpolicybindings \
        "{\"metadata\":{\"name\":\"$1\"},\"spec\":{\"policyName\":\"$2\",\"validationActions\":[\"Deny\"]}}"
}

step "the objects apply"
expect "a refused name" "names.static.k8s.io' denied request: not that name.* 422$" "$(create configmaps first)"
expect "another name" ' 201$' "$(create configmaps second)"
expect "a mutation" '"from": ?"file".* 201$' "$(create secrets s)"
expect "the API has none of them" '"items": ?\[\]' "$(as admin /apis/$group/v1/validatingadmissionpolicies)"

step "they guard the admission configuration, which the API's own do not"
expect "a webhook" ' 201$' "$(as admin /apis/$group/v1/validatingwebhookconfigurations "$(hook mock admit/api)")"
expect "a refused binding" 'not that name.* 422$' "$(bind first p)"
expect "another binding" ' 201$' "$(bind other p)"
expect "the calls" '^\["static"\]$' "$(asked 'map(select(.route == "admit").argument) | unique')"
expect "a reserved name" 'are reserved for static manifest-based.* 422$' "$(bind names.static.k8s.io p)"

step "reloads"
guard second | sed 's/validations:/validation:/' | put_file "$work/validating/names.yaml"
until_output 70 "the reload fails" 'status="failure"\} [1-9]' metric apiserver_manifest_admission_config_controller
expect "the previous policy stays" ' 422$' "$(create configmaps first)"
guard second >"$work/validating/names.yaml" # in place, which does not change the directory
until_output 70 "the new policy" ' 422$' create configmaps second
expect "the previous policy has gone" ' 201$' "$(create configmaps first)"
is_real && exit 0
mv "$work/validating" "$work/away"
until_true 10 "a missing directory" grep -q 'previous one stays in use.*cannot read the directory' "$work/apiserver.log"
expect "the policy stays" ' 422$' "$(create configmaps second)"
flag=(--admission-control-config-file "$work/admission.yaml")
refuses_to_start "without the directory" 'staticManifestsDir: cannot read the directory' "${flag[@]}"
mv "$work/away" "$work/validating"

step "mistakes at the start"
while IFS='|' read -r file edit wanted; do
    cp "$work/$file" "$work/good" && sed -i "$edit" "$work/$file"
    refuses_to_start "$edit" "staticManifestsDir: .*$wanted" "${flag[@]}"
    mv "$work/good" "$work/$file"
done <<'ROWS'
validating/names.yaml|s/{name: names.static.k8s.io/{name: names/|names.yaml: "names" must have a name ending with
validating/names.yaml|s/policyName: names/policyName: other/|references policy "other.static.k8s.io"
validating/names.yaml|s/ != / !== /|spec.validations\[0\].expression
validating/names.yaml|s/message:/mesage:/|unknown field "spec.validations\[0\].mesage"
validating/names.yaml|s/^  validations:/  validations: []\n&/|(duplicate field|already set)
validating/names.yaml|s/^  validations:/  paramKind: {apiVersion: v1, kind: Secret}\n&/|spec.paramKind: Forbidden
validating/names.yaml|s/Deny/Refuse/|spec.validationActions
validating/names.yaml|s/kind: Validating/kind: Mutating/|unsupported kind "MutatingAdmissionPolicy"
validating/names.yaml|s/^spec:$/spec: [/|yaml: line
webhooks/mock.json|s/"url".*/"service": {"namespace": "a", "name": "b"},/|clientConfig.service: Forbidden
admission.yaml|s,staticManifestsDir: /,staticManifestsDir: ,|must be an absolute
ROWS
cp "$work/validating/names.yaml" "$work/validating/twice.yaml"
refuses_to_start "a name twice" 'twice.yaml: duplicate name' "${flag[@]}"
