#!/usr/bin/env bash
# Clients find a kind and the types of its fields in /openapi/v2. A CRD cannot replace a built-in definition.
. tests/e2e/lib/lib.sh
one_master
kubectl create -f - >/dev/null <<'YAML' || fail "a CRD whose definition has a built-in name"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: twins.meta.apis.pkg.apimachinery.k8s.io, annotations: {api-approved.kubernetes.io: unapproved}}
spec:
  group: meta.apis.pkg.apimachinery.k8s.io
  scope: Cluster
  names: {kind: ListMeta, plural: twins}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
YAML
until_output 30 "it is published" twins kubectl get --raw /openapi/v3/apis/meta.apis.pkg.apimachinery.k8s.io/v1
kubectl get --raw /openapi/v2 >"$work/v2" || fail "/openapi/v2"
kubectl delete crd twins.meta.apis.pkg.apimachinery.k8s.io >/dev/null || fail "delete the CRD"

definition() { jq -c ".definitions | to_entries[] | select(.key | endswith(\".$1\")).value | $2" "$work/v2"; }
expect "kubectl explain" accessModes "$(kubectl explain pvc.spec --output plaintext-openapiv2 2>&1)"
expect "an enum's elements" '\.JSON"' "$(definition JSONSchemaProps .properties.enum.items)"
expect "their type" '^null$' "$(definition JSON .type)"
expect "a user's attributes" array "$(definition UserInfo .properties.extra.additionalProperties.type)"
expect "the built-in definition" resourceVersion "$(definition ListMeta '.properties | keys')"
