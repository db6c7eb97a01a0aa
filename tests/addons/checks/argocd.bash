# Argo CD deploys the commits of a Git repository, with server-side apply and diff, and with its default options.
# It heals, prunes, stops writing, goes on without any one master, and uninstalls.
# needs: argocd-install.yaml
repository=$work/git/shop
mkdir -p "$repository" && git init -q -b main "$repository" || fail "git init"
# It ends with host 4.
on 4 git daemon --listen="$network.4" --base-path="$work/git" --export-all >"$work/git.log" 2>&1 &
until_true 20 "the Git server" on 1 git ls-remote "git://$network.4/shop"

# Each application has a directory, a namespace and an API group of its name.
declare -A options=(['server-side']='ServerSideApply=true' ['client-side']='')
declare -A server_side_diff=(['server-side']=true ['client-side']=false)
applications=("${!options[@]}")

# Both quantities have several spellings, and Argo CD stays OutOfSync unless the server stores the one that it expects.
manifests() { # application, edition, memory
    cat <<YAML
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: shelves.$1.example.com}
spec:
  group: $1.example.com
  scope: Namespaced
  names: {kind: Shelf, plural: shelves}
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                wood: {type: string, enum: [oak, pine], default: pine}
                boards: {type: integer, enum: [3, 5], default: 3}
                edition: {type: string, description: "as of edition $2"}
                tags: {type: array, items: {type: string}, default: [new]}
                sizes: {type: object, additionalProperties: {type: integer}}
---
apiVersion: $1.example.com/v1
kind: Shelf
metadata: {name: first}
spec: {edition: "$2"}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, labels: {edition: "$2"}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app: shop}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop, labels: {app: shop}}
spec:
  replicas: 1
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: keelson/demo:1
          resources: {requests: {cpu: 10m}, limits: {cpu: "1.125", memory: "$3"}}
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: edition-$2}
YAML
}

state_of() { # application
    kubectl -n argocd get application "$1" -o json | jq -r '.status |
        "\(.sync.revision) \(.sync.status) \(.health.status) \(.operationState.phase) \(.conditions // [])"'
}
# Argo CD notices a silent server after 45 seconds, and repeats a comparison that has failed at its next poll.
is_deployed() { # application
    until_output 300 "$1 is in sync" "^$(git -C "$repository" rev-parse HEAD) Synced Healthy Succeeded \[\]$" \
        state_of "$1"
}
commit() { # edition, memory
    local application
    for application in "${applications[@]}"; do
        mkdir -p "$repository/$application" && manifests "$application" "$@" >"$repository/$application/all.yaml"
    done
    git -C "$repository" add . && git -C "$repository" -c user.name=ann -c user.email=ann@example.com commit -qm "$1" ||
        fail "git commit"
}
deploy() { # memory, edition
    local application
    commit "$2" "$1"
    # Argo CD polls only every three minutes. A webhook of the Git server would set this annotation.
    kubectl -n argocd annotate applications --all --overwrite argocd.argoproj.io/refresh=normal >/dev/null ||
        fail "kubectl annotate"
    for application in "${applications[@]}"; do
        is_deployed "$application"
        expect "the custom resource of $application" "^$2 pine 3$" \
            "$(kubectl -n "$application" get "shelves.$application.example.com" first \
                -o 'jsonpath={.spec.edition} {.spec.wood} {.spec.boards}')"
        expect "the former ConfigMap is pruned" "^configmap/edition-$2 configmap/kube-root-ca.crt$" \
            "$(kubectl -n "$application" get configmaps -o name | xargs)"
    done
}

kubectl create namespace argocd >/dev/null &&
    kubectl -n argocd apply --server-side -f "$addons/argocd-install.yaml" >/dev/null || fail "the installation"
rolled_out argocd statefulset/argocd-application-controller \
    deployment/argocd-{redis,repo-server,server,dex-server,applicationset-controller,notifications-controller}

# Dex exits if it starts before argocd-server has generated its key. No other restart is allowed.
restarts() { # label selector
    kubectl -n argocd get pods -l "$1" -o 'jsonpath={.items[*].status.containerStatuses[*].restartCount}'
}
dex_log() { kubectl -n argocd logs deployment/argocd-dex-server -c dex "$@"; } # flags
until_output 120 "Dex has read its settings" 'dex is not configured' dex_log
dex_restarts=$(restarts app.kubernetes.io/name=argocd-dex-server) || fail "the pod of Dex"
[ "$dex_restarts" = 0 ] || expect "the reason for Dex's restart" 'server.secretkey is missing' "$(dex_log --previous)"

commit first 1Gi
for application in "${applications[@]}"; do
    kubectl create namespace "$application" >/dev/null || fail "namespace $application"
    kubectl -n argocd apply -f - >/dev/null 2>&1 <<YAML || fail "the Application $application"
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: $application
  annotations: {argocd.argoproj.io/compare-options: "ServerSideDiff=${server_side_diff[$application]}"}
  finalizers: [resources-finalizer.argocd.argoproj.io]
spec:
  project: default
  source: {repoURL: "git://$network.4/shop", targetRevision: main, path: $application}
  destination: {server: "https://kubernetes.default.svc", namespace: $application}
  syncPolicy: {automated: {prune: true, selfHeal: true}, syncOptions: [${options[$application]}]}
YAML
done
for application in "${applications[@]}"; do is_deployed "$application"; done
expect "server-side apply was used" 'argocd-controller/Apply' "$(kubectl -n server-side get pvc data \
    -o 'jsonpath={range .metadata.managedFields[*]}{.manager}/{.operation} {end}')"

shop_pods() { kubectl get pods -A -l app=shop -o name; }
pods=$(shop_pods)
deploy 1073741824 second
[ "$(shop_pods)" = "$pods" ] || fail "another spelling of a quantity has replaced a pod: $pods, then $(shop_pods)"
expect "the stored quantities" '^1.125 1073741824 1.125 1073741824 $' "$(kubectl get deployments -A -l app=shop \
    -o 'jsonpath={range .items[*].spec.template.spec.containers[0].resources.limits}{.cpu} {.memory} {end}')"

heals() {
    local application
    for application in "${applications[@]}"; do
        kubectl -n "$application" patch service shop -p '{"spec": {"selector": {"app": "other"}}}' >/dev/null ||
            fail "kubectl patch"
        until_output 120 "$application is healed" '^shop$' \
            kubectl -n "$application" get service shop -o 'jsonpath={.spec.selector.app}'
        is_deployed "$application"
    done
}
heals
stops_writing

without_each_master deploy 1073741824
heals # which needs its watches
expect "no further restart of Dex" "^$dex_restarts$" "$(restarts app.kubernetes.io/name=argocd-dex-server)"
refuse_output "restarts of the other containers" '[1-9]' restarts app.kubernetes.io/name!=argocd-dex-server

kubectl -n argocd delete applications --all --timeout "$((120 * patience))s" >/dev/null || fail "the Applications stay"
for application in "${applications[@]}"; do
    until_true 60 "the objects of $application are deleted" is_gone -n "$application" deployments,pods,services,pvc
    # Argo CD never deletes a CRD with its Application.
    is_gone -n "$application" "shelves.$application.example.com" || fail "the custom resource of $application stays"
    kubectl delete "crd/shelves.$application.example.com" --timeout "$((60 * patience))s" >/dev/null ||
        fail "the CRD of $application stays"
done
uninstall argocd-install.yaml argo -n argocd
kubectl delete namespace argocd "${applications[@]}" --timeout "$((120 * patience))s" >/dev/null ||
    fail "the namespaces stay"
until_true 60 "the volumes are deleted" is_gone pv
