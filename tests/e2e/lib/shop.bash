# The workloads of a cluster of kubeadm.bash, and the checks that a move has left them alone. Every client has
# credentials from before the first move. The test sets `helm` to that program.

# --- workloads ---

# HAProxy is the webhook. It refuses every labelled ConfigMap, and is reached through its Service.
write_chart() {
    mkdir -p "$work/shop/templates"
    echo '{apiVersion: v2, name: shop, version: 1.0.0}' >"$work/shop/Chart.yaml"
    cat >"$work/shop/templates/all.yaml" <<'END'
{{ $pair := genSelfSignedCert "web" nil (list "web.default.svc") 30 }}
apiVersion: v1
kind: Secret
metadata: {name: web}
stringData:
  pair.pem: {{ print $pair.Cert $pair.Key | quote }}
  review.json: >-
    {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
    "response": {"uid": "%[req.body,json_query($.request.uid)]", "allowed": false}}
  haproxy.cfg: |
    frontend reviews
      mode http
      timeout client 60s
      bind :8443 ssl crt /web/pair.pem
      option http-buffer-request
      http-request return content-type application/json lf-file /web/review.json
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      volumes: [{name: web, secret: {secretName: web}}]
      containers:
        - name: web
          image: registry.k8s.io/haproxy:1
          command: [haproxy, -n, "100", -f, /web/haproxy.cfg]
          volumeMounts: [{name: web, mountPath: /web}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 443, targetPort: 8443}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: web}
webhooks:
  - name: web.shop.example
    admissionReviewVersions: [v1]
    sideEffects: None
    objectSelector: {matchLabels: {checked: "yes"}}
    rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]
    clientConfig: {service: {namespace: default, name: web}, caBundle: {{ b64enc $pair.Cert }} }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  selector: {matchLabels: {app: agent}}
  template:
    metadata: {labels: {app: agent}}
    spec: {containers: [{name: agent, image: "keelson/demo:1", command: [sh, -c, "true && exec demo"]}]}
END
}

deploy_database() {
    must install -d -m 777 /srv/db
    kubectl create -f - >/dev/null <<END || fail "create the database"
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disks, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: db}
spec:
  storageClassName: disks
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  local: {path: /srv/db}
  nodeAffinity:
    required: {nodeSelectorTerms: [matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [host-1]}]]}
---
$(sed 's/replicas: 3/replicas: 1/; s/periodSeconds: 2/timeoutSeconds: 9/' examples/postgres.yaml)
END
}

helm() { in_lan "$helm" --kubeconfig "$work/admin.conf" "$@"; }
sql() { kubectl exec db-0 -- env PGPASSWORD=change-me psql -h 127.0.0.1 -U postgres -Atc "$1"; }
credential() { awk -v key="$1:" '$1 == key {print $2}' "$work/admin.conf" | base64 -d >"$work/$2"; } # key, file
await_pods() { until_true 300 "all pods are ready" kubectl wait pods -A --all --for condition=Ready --timeout 20s; }

add_token() { kubectl create token default --duration 24h | grep . >>"$work/token" || fail "create a token"; }

# An administrator may approve nodes by hand, and hide cluster-info.
withdraw_permissions() {
    kubectl delete clusterrolebinding kubeadm:node-autoapprove-{bootstrap,certificate-rotation} >/dev/null &&
        kubectl -n kube-public delete rolebinding kubeadm:bootstrap-signer-clusterinfo >/dev/null ||
        fail "delete the bindings"
}

deploy_shop() {
    write_chart
    deploy_database
    out=$(helm install shop "$work/shop" --wait 2>&1) || fail "helm install: $out"
    await_pods
    sql "create table orders as select 'the first'" >/dev/null || fail "create a table"

    credential certificate-authority-data ca.crt
    credential client-certificate-data admin.crt
    credential client-key-data admin.key
    add_token
    what_stays >"$work/stays" || fail "list the workloads"
}

# --- checked writes, through the endpoint and each other master ---

start_writers() {
    local address
    writers=()
    for address in "$endpoint" $(for host in "${hosts[@]:1}"; do address_of "$host"; done); do
        nsenter --net="/run/netns/$lan" python3 tests/support/steady_writer.py "$work" steady "$address" \
            >>"$work/acknowledged" &
        writers+=("$!")
    done

    helpers+=("${writers[@]}")
    await_writes
}

have_all_written() { # since this time
    [ "$(awk -F '[ -]' -v since="$1" '$1 > since {print $2}' "$work/acknowledged" | sort -u | wc -l)" = "$masters" ]
}

await_writes() { until_true 120 "every master takes writes" have_all_written "$EPOCHREALTIME"; }

stop_writers() {
    await_writes
    kill "${writers[@]}" && wait "${writers[@]}"
    helpers=()
}

longest_pause() { # between two writes since this time, in seconds
    sort -n "$work/acknowledged" | awk -v since="$1" '$1 > since && $1 - last > most {most = $1 - last} {last = $1}
        END {printf "%.1f\n", most}'
}

# --- checks ---

request() { in_lan curl -sSf -m 60 --noproxy '*' --cacert "$work/ca.crt" "$@"; }
as_admin() { request --cert "$work/admin.crt" --key "$work/admin.key" "$@"; }

what_stays() {
    kubectl get -A -o json -l tier!=control-plane,!probe \
        pods,rs,controllerrevisions,deployments,ds,sts,services,pvc,storageclasses,servicecidrs |
        jq -cS '.items[]
            | [.kind, .metadata.name, .metadata.uid, .metadata.generation, .metadata.annotations, .revision, .spec,
               (.status.containerStatuses[]? | .containerID, .restartCount)]' &&
        kubectl get configmap -n kube-public cluster-info kube-root-ca.crt -o json | jq -cS '.items[].data'
}

check_master() { # extended regular expression for its version
    local url lost
    url=https://$(address_of "$selected"):6443
    expect "the version of host-$selected" "$1" \
        "$(as_admin "$url/version" | jq -r '"\(.gitVersion) \(.emulationMinor)"')"

    lost=$(as_admin "$url/api/v1/namespaces/default/configmaps" | jq -r '"configmap/" + .items[].metadata.name' |
        sort | comm -13 - <(cut -d ' ' -f 2 "$work/acknowledged" | sort))
    [ -z "$lost" ] || fail "host-$selected has lost acknowledged writes: $lost"
}

check_access() {
    local token
    add_token
    while read -r token; do
        request -o /dev/null -H "Authorization: Bearer $token" --resolve "api.shop.example:6443:$endpoint" \
            https://api.shop.example:6443/apis || fail "a token, or a name of the certificate"
    done <"$work/token"

    expect "exec" '^the first$' "$(sql 'select * from orders' 2>&1)"
    expect "logs" 'listens on 8080' "$(kubectl logs daemonset/agent 2>&1)"
    expect "the Helm release" '^shop\s+default\s+1\s.*deployed' "$(helm list 2>&1)"
    expect "the webhook" '"web.shop.example" denied the request' \
        "$(kubectl create -f - 2>&1 <<<'{"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": "refused", "labels": {"checked": "yes"}}}')"
}

check_withdrawn() {
    local approval=(kubectl auth can-i create certificatesigningrequests -A --as somebody)

    expect "the approval of new nodes" '^no' \
        "$("${approval[@]}" --subresource nodeclient --as-group system:bootstrappers:kubeadm:default-node-token)"
    expect "the approval of renewals" '^no' "$("${approval[@]}" --subresource selfnodeclient --as-group system:nodes)"
    expect "cluster-info" 'error: 403' \
        "$(request "https://$endpoint:6443/api/v1/namespaces/kube-public/configmaps/cluster-info" 2>&1)"
}

check_secrets() { # the path of the audit log, directories with the stored data
    local secret=secret-$EPOCHSECONDS
    kubectl create secret generic "$secret" --from-literal key=in-the-clear >/dev/null || fail "create a Secret"
    echo "$secret" >>"$work/secrets"

    # shellcheck disable=SC2046 # a list of names
    kubectl get secret db $(<"$work/secrets") >/dev/null || fail "read the Secrets"
    until_true 30 "it is audited" grep -q "$secret" "$work"/root-*"$1"
    until_true 30 "it is stored" grep -rq "$secret" "${@:2}"
    ! grep -rlF -e in-the-clear -e "$(printf in-the-clear | base64)" "${@:2}" || fail "a Secret is not encrypted"
}

# This needs the controllers, the scheduler, and the informers of a kubelet, kube-proxy and CoreDNS.
check_informers() {
    local probe=probe-$EPOCHSECONDS
    kubectl run "$probe" --image keelson/demo:1 --labels "probe=$probe" --port 8080 --expose >/dev/null || fail "run"

    out=$(kubectl exec daemonset/agent -- timeout 240 sh -c \
        "until curl -sf -m 2 http://$probe.default.svc.shop.internal.:8080; do sleep 1; done" 2>&1)
    expect "a new pod behind a new Service" "demo 1 on $probe" "$out"
    kubectl delete pod,service "$probe" --wait=false >/dev/null || fail "delete the probe"
}

check_shop() { # extended regular expression for the version, and the arguments of check_secrets
    stop_writers
    on_all check_master "$1"
    check_informers
    check_access
    check_withdrawn
    check_secrets "${@:2}"

    what_stays | diff "$work/stays" - || fail "a container has restarted, or an object has changed"
    echo "  all $(wc -l <"$work/acknowledged") acknowledged writes are there"
}
