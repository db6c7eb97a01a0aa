#!/usr/bin/env bash
# Three masters and a node from one configuration file, with other ranges and another domain. `keelson config apply` changes
# them one at a time, turns on encryption only when all can read it, and undoes a change that fails. A backup has it all. Needs root.
old=$(tests/released/build.sh) || exit # before the home becomes another
. tests/e2e/lib/lib.sh
hosts=5
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/registry.bash
export KUBECONFIG=$work/1/admin.kubeconfig
refused() { # host, expected, arguments
    local said
    said=$(host "$1" "${@:3}" 2>&1) && fail "${*:3} was accepted: $said"
    expect "${*:3}" "$2" "$said"
}
yaml() { printf '%s\n' "$1" >"$work/change.yaml" && echo "$work/change.yaml"; }
apply() { out=$(host "$1" config apply "$(yaml "$2")" 2>&1) || fail "apply $2: $out"; } # host, YAML
pids() { (cd "$work" && grep -H . "${@/%//pids}" -r --include='master.*' --include='node.*' --include='balance.*' --exclude='*.restarts' | sort); }
restarted() { comm -13 <(echo "$before") <(pids "$@") | sed 's|/pids/[a-z]*\.|.|; s/:.*//' | xargs; } # hosts; since $before
is_encrypted() {                                                                                      # host, Secret
    local value
    # shellcheck disable=SC1090 # written by keelson
    value=$(. "$work/$1/rsctl.env" && on "$1" "$bin/rsctl" get "/registry/secrets/default/$2" -w json | jq -r '.kvs[0].value' | base64 -d | tr -d '\0') || fail "rsctl get"
    [ -n "$value" ] || fail "the Secret $2 is not in the store"
    [[ $value == *k8s:enc:aesgcm:* ]]
}
has_secret() { expect "$2 through host $1" '^cHJlY2lvdXM=$' "$(at=$1 kubectl --server "https://$network.$1:6443" get secret "$2" -o 'jsonpath={.data.a}')"; }

step "a range that overlaps the host's network is refused"
refused 1 "the pod range 172.29.0.0/16 overlaps this host's network $network.0/24 on eth0" init --cluster-cidr 172.29.0.0/16
on 1 ip addr add 10.96.3.4/24 dev eth0 || fail "an address"
refused 1 "the Service range 10.96.0.0/16 overlaps .* choose other ranges" init --address "$network.1"
on 1 ip addr del 10.96.3.4/24 dev eth0 || fail "an address"
[ ! -e "$work/1/cluster.json" ] || fail "a refused init has left a cluster"

step "a master and a node"
printf '\xef\xbb\xbf%s\r\n' '# all hosts use this file' >"$work/keelson.yaml"
printf '%s\r\n' 'clusterCIDR: 10.50.0.0/16' 'serviceCIDR: 192.168.64.0/20' 'clusterDomain: shop.internal' 'audit: Metadata' \
    'arguments:' '  apiserver: ["--requestheader-allowed-names=front proxy,front-proxy-client"]' >>"$work/keelson.yaml"
out=$(host 1 init --config "$work/keelson.yaml" --host alpha --backup-every 1d 2>&1) || fail "init: $out"
expect "init" "this host gets no systemd units, because" "$out"
take_lines "$out"
key=$(cat "$work/1/backup.key")
tr '\0' '\n' <"/proc/$(cut -d ' ' -f 1 "$work/1/pids/master.apiserver")/cmdline" | grep -qx -- '--requestheader-allowed-names=front proxy,front-proxy-client' ||
    fail "the argument with a space"
out=$(host 1 init --config "$work/keelson.yaml" --backup-every 24h 2>&1) || fail "the same init again: $out"
refused 1 '--name: this host is installed, .*keelson config apply' init --name k8s.example.com
refused 4 '--cluster-domain: the cluster has "shop.internal"' "${node[@]}" --host delta --cluster-domain other.example
on 4 ip addr add 10.50.7.4/24 dev eth0 || fail "an address"
refused 4 "the pod range 10.50.0.0/16 overlaps this host's network 10.50.7.0/24" "${node[@]}" --host delta --address "$network.4"
on 4 ip addr del 10.50.7.4/24 dev eth0 || fail "an address"
out=$(host 4 "${node[@]}" --host delta --node-label disk=ssd --node-label rack=7 --node-taint shop=yes:NoSchedule 2>&1) || fail "join: $out"
marks() { kubectl get node delta -o 'jsonpath={.metadata.labels.disk} {.metadata.labels.rack} {.spec.taints[?(@.key=="shop")].value}.'; }
expect "labels and taints" '^ssd 7 yes\.$' "$(marks)"
until_output 20 "connection tracking has kube-proxy's timeouts" '^86400 3600$' \
    on 4 sh -c 'echo $(sysctl -n net.netfilter.nf_conntrack_tcp_timeout_established net.netfilter.nf_conntrack_tcp_timeout_close_wait)'

step "a pod resolves and reaches a Service and the API"
pod() { # name, image
    kubectl run "$1" --image="$2" -l app=web --overrides='{"spec": {"terminationGracePeriodSeconds": 0, "tolerations": [{"key": "shop", "operator": "Exists"}]}}' >/dev/null ||
        fail "the pod $1"
}
until_true 20 "the default account" kubectl get serviceaccount default
pod web keelson/demo:1
kubectl expose pod web --name=shop --port=80 --target-port=8080 >/dev/null || fail "expose"
until_true 30 "the pod runs" running app=web 1
expect "the addresses" '^10\.50\.[0-9.]+ 192\.168\.(6[4-9]|7[0-9])\.' "$(kubectl get pod/web service/shop -o 'jsonpath={.items[0].status.podIP} {.items[1].spec.clusterIP}')"
expect "the DNS Service" '^192.168.64.10$' "$(kubectl get service -n kube-system kube-dns -o 'jsonpath={.spec.clusterIP}')"
for service in shop shop.default.svc.shop.internal; do
    until_output 20 "$service responds" "keelson demo 1 on web" kubectl exec web -- curl "http://$service"
done
account=/var/run/secrets/kubernetes.io/serviceaccount
kubectl exec web -- cat "$account/ca.crt" >"$work/ca.crt" && token=$(kubectl exec web -- cat "$account/token") || fail "the pod's credentials"
in_pod() { nsenter -n -t "$(pod_pid web)" "$@"; }
expect "the API's name" '192\.168\.64\.1$' "$(in_pod busybox nslookup -type=a kubernetes.default.svc.shop.internal 192.168.64.10)"
for server in kubernetes.default.svc.shop.internal 192.168.64.1; do
    until_output 20 "the API at $server" '"issuer": ?"https://kubernetes.default.svc.shop.internal"' in_pod curl -sS -m 5 --cacert "$work/ca.crt" \
        --resolve kubernetes.default.svc.shop.internal:443:192.168.64.1 -H "Authorization: Bearer $token" "https://$server/.well-known/openid-configuration"
done

step "a node's own settings"
before=$(pids 4)
apply 4 'node: {labels: {disk: hdd}}'
expect "other labels" '^hdd  yes\.$' "$(marks)"
expect "restarts for labels" '^$' "$(restarted 4)"
refused 4 "kubectl taint node delta" config apply "$(yaml 'node: {taints: []}')"
kubectl taint node delta shop- >/dev/null || fail "taint"
apply 4 'node: {taints: []}'
refused 4 "line 2: serviceCIDR: is 192.168.64.0/20, and cannot change on a running cluster" config apply "$(yaml $'# moved\nserviceCIDR: 10.96.0.0/16')"
registry_start "$network.254:5000" public
registry_push "oci:$KEELSON_IMAGES:$(jq -r '.manifests[].annotations["org.opencontainers.image.ref.name"] | select(endswith("demo:2"))' "$KEELSON_IMAGES/index.json")" proxy/shop/web:2 >/dev/null ||
    fail "push"
settings="{registries: {mirrors: {'$network.254:5001': ['http://$registry/v2/proxy']}}, proxy: {https: 'http://$network.254:3128', except: [$network.254]},
  arguments: {nodeagent: [--max-pods, 33]}, audit: Request}"
expect "check" "restarts on this host: nodeagent$" "$(host 4 config check "$(yaml "$settings")" 2>&1)"
apply 4 "$settings"
expect "a master's setting" "warning: .*audit: has no effect on a node" "$out"
expect "restarts" '^4.nodeagent$' "$(restarted 4)"
until_output 20 "the argument" '^33$' kubectl get node delta -o 'jsonpath={.status.capacity.pods}'
expect "the proxy" "^https_proxy=http://$network.254:3128$" "$(tr '\0' '\n' <"/proc/$(cut -d ' ' -f 1 "$work/4/pids/node.nodeagent")/environ")"
pod mirrored "$network.254:5001/shop/web:2"
until_true 30 "an image comes from the mirror" running app=web 2
kubectl delete pod mirrored >/dev/null || fail "delete"
refused 4 "nodeagent exited: --runtime none must be crun or runc; the previous settings are restored" config apply "$(yaml 'arguments: {nodeagent: [--runtime=none]}')"
expect "the previous arguments" '^    - 33$' "$(host 4 config show)"
expect "the pod" "keelson demo 1 on web" "$(kubectl exec web -- curl -sS http://shop)"

step "masters that join with an older token get the current settings"
before=$(pids 1)
apply 1 '{backup: {every: 2d}, name: k8s.shop.example}'
expect "restarts for backups and the name" '^$' "$(restarted 1)"
until_true 20 "the certificate has the name" kubectl --server "https://$network.1:6443" --tls-server-name k8s.shop.example get --raw /readyz
host 2 "${master[@]}" --host bravo >/dev/null || fail "join"
host 3 "${master[@]}" --host charlie --config "$work/keelson.yaml" >/dev/null || fail "join with the file"
for i in 2 3; do
    diff <(host 1 config show | grep -vE '^(dataDir|host|address):') <(host "$i" config show | grep -vE '^(dataDir|host|address):') || fail "host $i has other settings"
    until_true 20 "host $i audits" grep -q '"level":"Metadata"' "$work/$i/logs/audit.log"
done
until_true 30 "three stores" stores

step "no master encrypts until all can read"
kubectl create secret generic early --from-literal=a=precious >/dev/null || fail "a Secret"
before=$(pids 1 2)
host 3 stop balance >/dev/null || fail "stop the supervisor"
host 1 config apply "$(yaml 'encryptSecrets: true')" >"$work/apply.log" 2>&1 &
applying=$!
helpers+=("$applying")
until_true 90 "only charlie lacks the key" grep -x "waiting for the masters: charlie" "$work/apply.log"
until_true 20 "a Secret" kubectl create secret generic meanwhile --from-literal=a=precious
! is_encrypted 1 meanwhile || fail "a Secret is encrypted before charlie can read it"
host 3 start balance >/dev/null || fail "start the supervisor"
wait "$applying" || fail "apply: $(cat "$work/apply.log")"
expect "restarts" '^1.apiserver 2.apiserver$' "$(restarted 1 2)"
at=3 kubectl --server "https://$network.3:6443" create secret generic late --from-literal=a=precious >/dev/null || fail "a Secret"
for secret in early meanwhile late; do
    is_encrypted 1 "$secret" || fail "the Secret $secret is not encrypted"
    for i in 1 2 3; do has_secret "$i" "$secret"; done
done

step "a change that fails on one master is undone on all"
for i in 1 2; do echo "secret-token,ann,1" >"$work/$i/data/tokens.csv"; done
refused 1 "on charlie: apiserver exited: .*tokens.csv.*the previous settings are restored" config apply \
    "$(yaml 'arguments: {apiserver: [--token-auth-file=data/tokens.csv]}')"
for i in 1 2 3; do
    expect "the arguments of host $i" "front proxy" "$(host "$i" config show)"
    has_secret "$i" late
done

step "cluster.json"
expect "1.2.0 reads it" "apiserver +running" "$(on 2 "$old/keelson" status --dir "$work/2" 2>&1)"
diff <(host 2 config show) <(on 2 "$old/keelson" config show --dir "$work/2" 2>&1 | grep -vxE ' *(strictRules|confirmData): true') ||
    fail "1.2.0 reads other settings"
cp "$work/2/cluster.json" "$work/json" && sed -i 's/"auto"/"wiregaurd"/' "$work/2/cluster.json" || fail "edit"
refused 2 "line [0-9]+: installed.podNetwork: must be auto, routes" status
until_true 20 "the supervisor reports it" grep -F installed.podNetwork "$work/2/logs/balance.keeper.log"
sed 's/"backupSeconds"/"backupSecond"/' "$work/json" >"$work/misspelled" && mv "$work/misspelled" "$work/2/cluster.json"
expect "an unknown key" "warning: .*line [0-9]+: installed.backupSecond is unknown" "$(host 2 config check 2>&1)"
mv "$work/json" "$work/2/cluster.json"
expect "the supervisor has stayed" "keeper +running" "$(host 2 status)"

step "a restored master has the settings and the key"
host 2 snapshot save "$work/saved" >/dev/null || fail "save"
host 4 down >/dev/null || fail "down"
refuse "the DNS address after down" 192.168.64.10 "$(on 4 ip addr show dev lo)"
out=$(host 5 snapshot restore "$work/saved" --trial --key "$key" --host echo 2>&1) || fail "restore: $out"
diff <(host 1 config show | grep -vE '^(dataDir|host|address):') <(host 5 config show | grep -vE '^(dataDir|host|address):') || fail "the restored settings differ"
KUBECONFIG=$work/5/admin.kubeconfig has_secret 5 late
