#!/usr/bin/env bash
# Custom resources: a definition is served within a second, and its objects are like all others: defaults, pruning, rules in CEL,
# columns, status, scale, watches, server-side apply, a second version, owners. They go with their namespace and their definition.
. tests/e2e/lib/lib.sh
one_master
group=widgets.example.com crd=widgets.$group

definition() { # what else v1 has in its spec; more versions
    cat <<EOF
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: $crd}
spec:
  group: $group
  scope: Namespaced
  names: {plural: widgets, singular: widget, kind: Widget, shortNames: [wd]}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}, scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}}
    additionalPrinterColumns:
    - {name: Size, type: integer, jsonPath: .spec.replicas}
    - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
    selectableFields: [{jsonPath: .spec.color}]
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            description: What the widget is like.
            properties:
              color: {type: string, enum: [red, blue], description: Colour of it all.}
              replicas: {type: integer, default: 1, minimum: 0}
              most: {type: integer, default: 5}
              ports:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [name]
                items: {type: object, required: [name], properties: {name: {type: string}, port: {x-kubernetes-int-or-string: true}}}
              $1
            x-kubernetes-validations: [{rule: self.replicas <= self.most, message: more than the most}]
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
$2
EOF
}
widget() { # name, spec
    printf 'apiVersion: %s/v1\nkind: Widget\nmetadata: {name: %s}\nspec: %s\n' "$group" "$1" "$2"
}

step "a definition is established and served"
definition "" "" | kubectl create -f - >/dev/null || fail "the definition"
kubectl wait --for=condition=Established --timeout=10s "crd/$crd" >/dev/null || fail "it is not established"
expect "discovery" "widgets +wd +$group/v1 +true +Widget" "$(kubectl api-resources --api-group "$group")"
expect "explain" "Colour of it all" "$(kubectl explain widget.spec.color)"

step "objects get defaults, lose what is unknown, and obey rules"
widget a '{color: red, ports: [{name: http, port: 80}]}' | kubectl create -f - >/dev/null || fail "an object"
expect "its defaults" '^1 5$' "$(kubectl get widget a -o jsonpath='{.spec.replicas} {.spec.most}')"
expect "an unknown field" 'unknown field "spec.size"' "$(widget b '{size: 3}' | kubectl create -f - 2>&1)"
expect "the same, tolerated" 'Warning: unknown field "spec.size"' "$(widget b '{size: 3}' | kubectl create --validate=warn -f - 2>&1)"
refuse_output "what was dropped" size kubectl get wd b -o yaml
expect "a wrong value" 'spec.color: Unsupported value: "green": supported values: "red", "blue"' "$(widget c '{color: green}' | kubectl create -f - 2>&1)"
expect "a rule" 'spec: Invalid value: more than the most' "$(kubectl patch wd a --type merge -p '{"spec":{"replicas":6}}' 2>&1)"

step "status, scale, columns, selectors and watches"
# With a name instead of a selector, kubectl drops the watch's first event, which may be the change.
kubectl get wd --field-selector metadata.name=a --watch -o jsonpath='{.spec.replicas}{"\n"}' >"$work/watch" &
helpers+=($!)
until_true 10 "the watch's first line" grep -qx 1 "$work/watch"
kubectl scale widget a --replicas 3 >/dev/null || fail "scale"
until_true 10 "the watch tells it" grep -qx 3 "$work/watch"
kubectl patch wd a --subresource status --type merge -p '{"spec":{"replicas":0},"status":{"replicas":2,"conditions":[{"type":"Ready","status":"True"}]}}' >/dev/null || fail "status"
expect "its columns" '^NAME +SIZE +READY$' "$(kubectl get wd a | head -n 1)"
expect "its row" '^a +3 +True$' "$(kubectl get wd a --no-headers)"
expect "the selected" '^widget.*/a$' "$(kubectl get wd --field-selector spec.color=red -o name)"

step "one stream tells the metadata of all of them"
all='/keelson.io/v1/metadata?watch=true&timeoutSeconds=1'
expect "the object" "\"type\":\"ADDED\",\"object\":{\"resource\":\"$crd\".*\"name\":\"a\"" "$(kubectl get --raw "$all")"
expect "who may not see it" 'cannot watch resource "\*" in API group "\*"' "$(kubectl get --raw "$all" --as jo 2>&1)"

step "roles name them as they name others"
kubectl create role reader --verb get --resource "widgets.$group" >/dev/null && kubectl create rolebinding reader --role reader --user jo >/dev/null || fail "a role"
expect "who may" '^widget.*/a$' "$(kubectl get wd a -o name --as jo 2>&1)"
expect "who may not" "widgets.$group \"a\" is forbidden: User \"jo\" cannot delete resource" "$(kubectl delete wd a --as jo 2>&1)"

step "server-side apply knows lists by their keys"
widget a '{ports: [{name: admin, port: web}]}' | kubectl apply --server-side --field-manager other -f - >/dev/null || fail "apply"
expect "both ports" 'http.*admin|admin.*http' "$(kubectl get wd a -o jsonpath='{.spec.ports[*].name}')"
expect "a conflict" 'conflict with "other": .spec.ports\[name="admin"\].port' \
    "$(widget a '{ports: [{name: admin, port: 1}]}' | kubectl apply --server-side --field-manager third -f - 2>&1)"

step "a second version, and a default that comes later"
definition "weight: {type: integer, default: 7}" "  - {name: v2, served: true, storage: false, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}" |
    kubectl replace -f - >/dev/null || fail "the changed definition"
until_true 5 "the new version" kubectl get "widgets.v2.$group" a
expect "one object" "^$group/v2 3 7$" "$(kubectl get "widgets.v2.$group" a -o jsonpath='{.apiVersion} {.spec.replicas} {.spec.weight}')"

step "owners, namespaces and the definition take objects with them"
uid=$(kubectl get wd a -o jsonpath='{.metadata.uid}')
kubectl create configmap owned >/dev/null && kubectl patch configmap owned -p \
    "{\"metadata\":{\"ownerReferences\":[{\"apiVersion\":\"$group/v1\",\"kind\":\"Widget\",\"name\":\"a\",\"uid\":\"$uid\"}]}}" >/dev/null || fail "an owned object"
kubectl delete wd a >/dev/null
until_true 20 "the owned object is gone" sh -c "! '$kubectl_program' get configmap owned"
kubectl create namespace "$ns-two" >/dev/null
widget x '{}' | kubectl create -n "$ns-two" -f - >/dev/null || fail "an object elsewhere"
kubectl delete namespace "$ns-two" --timeout 20s >/dev/null || fail "the namespace stays"
expect "what is left" "^$ns$" "$(kubectl get wd -A -o jsonpath='{range .items[*]}{.metadata.namespace}{"\n"}{end}')"
# A policy about definitions (Gateway API brings one) is for who writes them: it does not keep one from going.
kubectl create -f - >/dev/null <<END || fail "a policy about definitions"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: $group}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [apiextensions.k8s.io], apiVersions: [v1], operations: [UPDATE], resources: ["*"]}]}
  validations: [{expression: "object.metadata.name != '$crd'"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: $group}
spec: {policyName: $group, validationActions: [Deny]}
END
policed() { ! kubectl label crd "$crd" policed=yes --overwrite; }
until_true 10 "the policy holds" policed
kubectl delete crd "$crd" --timeout 20s >/dev/null || fail "the definition stays"
kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding "$group" >/dev/null || fail "the policy stays"
expect "the resource" "the server doesn't have a resource type|could not find the requested resource" "$(kubectl get "widgets.$group" 2>&1)"
expect "the store" '^$' "$(rsctl get "/registry/$group/" --prefix --keys-only)"
echo "custom resources work"
