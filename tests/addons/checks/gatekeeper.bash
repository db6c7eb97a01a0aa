# Gatekeeper refuses objects with Rego and with a generated ValidatingAdmissionPolicy, mutates, and audits.
# It writes nothing between two audits, goes on without any one master, and uninstalls.
# needs: gatekeeper.yaml
install_manifest gatekeeper.yaml
rolled_out gatekeeper-system deployment/gatekeeper-{controller-manager,audit}

# UniqueCode compares with other objects, so it needs Gatekeeper's watch of the ConfigMaps.
kubectl --namespace= apply -f - >/dev/null <<'YAML' || fail "the templates"
apiVersion: config.gatekeeper.sh/v1alpha1
kind: Config
metadata: {name: config, namespace: gatekeeper-system}
spec: {sync: {syncOnly: [{group: "", version: v1, kind: ConfigMap}]}}
---
apiVersion: templates.gatekeeper.sh/v1
kind: ConstraintTemplate
metadata: {name: uniquecode}
spec:
  crd: {spec: {names: {kind: UniqueCode}}}
  targets:
    - target: admission.k8s.gatekeeper.sh
      rego: |
        package uniquecode
        violation[{"msg": sprintf("%v has that code", [name])}] {
          new := input.review.object
          data.inventory.namespace[new.metadata.namespace].v1.ConfigMap[name].data.code == new.data.code
          name != new.metadata.name
        }
---
apiVersion: templates.gatekeeper.sh/v1
kind: ConstraintTemplate
metadata: {name: bannedkey}
spec:
  crd:
    spec:
      names: {kind: BannedKey}
      validation: {openAPIV3Schema: {type: object, properties: {key: {type: string}}}}
  targets:
    - target: admission.k8s.gatekeeper.sh
      code:
        - engine: K8sNativeValidation
          source:
            validations:
              - expression: '!has(variables.anyObject.data) || !(variables.params.key in variables.anyObject.data)'
                messageExpression: '"the key " + variables.params.key + " is banned"'
YAML
match="{namespaces: [$ns], kinds: [{apiGroups: [''], kinds: [ConfigMap]}]}"
set_policies() { # the banned key, which is also the value that the mutator sets
    apply <<YAML
apiVersion: constraints.gatekeeper.sh/v1beta1
kind: UniqueCode
metadata: {name: codes}
spec: {match: $match}
---
apiVersion: constraints.gatekeeper.sh/v1beta1
kind: BannedKey
metadata: {name: keys}
spec: {match: $match, parameters: {key: $1}}
---
apiVersion: mutations.gatekeeper.sh/v1
kind: AssignMetadata
metadata: {name: edition}
spec: {match: $match, location: metadata.labels.edition, parameters: {assign: {value: $1}}}
YAML
}
try() { kubectl create configmap trial --dry-run=server --from-literal "$@"; } # KEY=VALUE, flags
violations() {
    kubectl get bannedkey keys -o 'jsonpath={.status.totalViolations} {.status.violations[*].name}'
}
# Each call has new policies and objects. The webhooks' pods notice a silent server after 45 seconds.
enforces() { # edition
    kubectl create configmap "holder-$1" --from-literal "code=$1" --from-literal "key-$1=x" >/dev/null ||
        fail "an allowed ConfigMap is refused"
    set_policies "key-$1"
    until_output 120 "Rego refuses a duplicate" "validation.gatekeeper.sh.* denied .*holder-$1 has that code" \
        try "code=$1"
    until_output 120 "the generated policy refuses a key" "ValidatingAdmissionPolicy .* the key key-$1 is banned" \
        try "key-$1=x"
    until_output 120 "the mutator sets a label" "^key-$1$" try allowed=x -o 'jsonpath={.metadata.labels.edition}'
    until_output 180 "the audit reports the older object" "^1 holder-$1$" violations
}
until_output 60 "all four pods have both templates" '^( ?gatekeeper-[a-z0-9-]+){8}$' \
    kubectl get constrainttemplates -o 'jsonpath={.items[*].status.byPod[*].id}'
until_true 60 "the templates have CRDs" kubectl get uniquecode,bannedkey
enforces first

# Each audit writes its time into the constraints, once a minute. The quiet period fits between two.
stops_writing

# At the installation, the audit's container exits until the certificate has reached its volume.
restarts() { kubectl -n gatekeeper-system get pods -o 'jsonpath={.items[*].status.containerStatuses[*].restartCount}'; }
earlier_restarts=$(restarts) || fail "the pods of Gatekeeper"
without_each_master enforces
expect "no further restart of its containers" "^$earlier_restarts$" "$(restarts)"

# The templates and constraints stay, so the garbage collector must delete the CRDs and policies that they own.
uninstall gatekeeper.yaml gatekeeper
until_true 20 "the banned key is accepted" try "key-${masters[-1]}=x"
