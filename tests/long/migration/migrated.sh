#!/usr/bin/env bash
# The manual's procedures on a cluster that has moved from kubeadm. Each has its effect, or is refused and changes
# nothing. Host 1 is the master and host 2 a worker. Host 3 becomes a master, and host 4 gets a restore.
# It needs what migrate.sh needs.
# release build: it installs the package
kube=$(tests/support/kube_apiserver.sh) || { echo "$kube" && exit 1; }
coredns=$(tools/deps_clients.sh folder)/etcd-clients/coredns helm=$(tools/deps_kube.sh folder)/helm-3.17.3
older_kubelet=$(tools/deps_kube.sh folder)/kubelet-1.32.3
{ tools/images.sh build/images && tools/images_postgres.sh build/images; } >/dev/null || exit 1
online=1 own_mounts=1 masters=1 further=3
. tests/e2e/lib/lib.sh
. tests/e2e/lib/kubeadm.bash
. tests/e2e/lib/shop.bash

# --- helpers ---

state=/var/lib/keelson encryption=/etc/kubernetes/api/encryption.yaml
master=1 # the host that prints the join commands

is_refused() { # extended regular expression, arguments of keelson
    out=$(on keelson "${@:2}" 2>&1 </dev/null) && fail "keelson ${*:2} succeeds: $out"
    expect "keelson ${*:2}" "$1" "$out"
}

apply() { put /root/settings.yaml <<<"$1" && must keelson config apply /root/settings.yaml; } # YAML
is_healthy() { until_output 120 "keelson status on host-$selected" "the cluster is healthy" on keelson status; }
recorded_version() { kubectl -n kube-system get cm kubeadm-config -o yaml | awk '/kubernetesVersion/ {print $2}'; }
await_node() { until_output 120 "host-$1 is Ready" " Ready .* $2" kubectl get node "host-$1"; } # host, version
note() { kubectl get configmap notes -o 'jsonpath={.data.text}'; }
set_note() { kubectl patch configmap notes -p "{\"data\": {\"text\": \"$1\"}}" >/dev/null || fail "write the note"; }
serial() { openssl x509 -noout -serial -in "$root$state/pki/$1.crt"; }

take_join() { # arguments of keelson token; sets `join`
    at "$master" must keelson token "$@"
    read -ra join <<<"$(grep -o 'join .*' <<<"$out")"
}

calls_webhook() { # through the selected master
    until_output 60 "host-$selected calls the webhook" '"web.shop.example" denied the request' create_checked
}

create_checked() {
    kubectl --server "https://$(address_of "$selected"):6443" create -f - \
        <<<'{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "refused", "labels": {"checked": "yes"}}}'
}

add_kubelet() { # with the command that kubeadm prints on this master
    local words
    at "$1" must kubeadm token create --print-join-command --kubeconfig "$state/admin.kubeconfig"
    read -ra words <<<"$(grep -o 'kubeadm join .*' <<<"$out")"

    must timeout 120 kubeadm join "$endpoint:6443" "${words[@]:3}" --skip-phases preflight
    await_node "$selected" "$kubernetes"
}

# Every kubelet and kube-proxy follows the API, and no container has restarted.
check_workloads() {
    until_output 120 "exec" '^the first$' sql 'select * from orders'
    check_informers
    check_access
    kubectl get pods -A -o json | jq -r '.items[].status.containerStatuses[]?.containerID' | sort |
        comm -13 - "$work/containers" | diff /dev/null - || fail "a container has restarted"
}

# --- the move ---

add_worker() { new_kubeadm_host && join_kubelet; }

with_address() { # device, address, command
    must ip link add "$1" type bridge
    must ip address add "$2" dev "$1"
    "${@:3}"
    on ip link delete "$1"
}

go_back() {
    step "the way back from a confirmed move records kubeadm's version again"
    must keelson migrate from-kubeadm --yes
    must keelson migrate confirm --yes
    must keelson migrate back --yes --accept-changes
    expect "kubeadm-config" "^$kubernetes$" "$(recorded_version)"
}

move() {
    step "the addresses of NodeLocal DNSCache and of hosts in the pod range are no obstacle"
    with_address lan 10.112.0.10/32 is_refused "the Service range .* overlaps" migrate from-kubeadm --dry-run
    with_address lan 10.32.200.1/24 with_address nodelocaldns 10.112.0.10/32 must keelson migrate from-kubeadm --yes
    expect "the move" "the pod range 10.32.0.0/16 overlaps" "$out"
}

judge() {
    step "status and doctor"
    kubectl get pods -A -l tier!=control-plane -o json | jq -r '.items[].status.containerStatuses[].containerID' |
        sort >"$work/containers"
    is_healthy
    out=$(on keelson doctor)
    expect "doctor" "keelson migrate confirm" "$out"
    out=$(grep -vE '^( |note: |the clock of this machine|the limit of open files|the disk|nothing is wrong)' <<<"$out")
    refuse "doctor's findings, apart from this machine's" . "$out"
}

# --- routine ---

change_setting() {
    step "config apply"
    apply 'nodePortRange: 30000-33000'
    kubectl create service nodeport high --tcp 80 --node-port 32900 >/dev/null || fail "a port of the new range"
}

refuse_settings() { # extended regular expression, YAML
    local verb
    put /root/settings.yaml <<<"$2"
    for verb in check apply; do is_refused "$1" config "$verb" /root/settings.yaml; done
    expect "the way" "add --accept-changes" "$out"
    must keelson config check /root/settings.yaml --accept-changes
}

refuse_losses() {
    step "settings that drop kubeadm's flags or its network are refused"
    local before
    before=$(on keelson config show)
    refuse_settings "drops these flags: .*--encryption-provider-config .*--emulated-version" \
        'arguments: {apiserver: [--tls-min-version=VersionTLS13]}'
    refuse_settings "drops these flags: .*--allocate-node-cidrs" 'arguments: {controllers: [--log-level=debug]}'
    refuse_settings "does not serve the kubelet of host-1" 'podNetwork: auto'
    refuse_settings "does not serve the kubelet of host-1" 'disable: {dns: false}'
    [ "$(on keelson config show)" = "$before" ] || fail "a setting has changed"

    step "a flag is added to the list that config show prints"
    apply "$(sed '/^  apiserver:/a\    - --tls-min-version=VersionTLS13' <<<"$before")"
    refuse "TLS 1.2" '"major"' "$(as_admin --tls-max 1.2 "https://$endpoint:6443/version" 2>&1)"
    kubectl get secret db >/dev/null || fail "read a Secret"
    apply "$before"
}

hold_data() {
    step "pruning waits for a confirmation"
    printf -- '---\n{apiVersion: v1, kind: %s, metadata: {name: declared}}\n' Namespace ConfigMap |
        put "$state/manifests/declared.yaml"
    put "$state/manifests/stays.json" <<<'{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "stays"}}'
    apply 'manifests: {prune: true}'
    until_true 60 "the objects" kubectl get namespace/declared configmap/declared

    mv "$root$state"/manifests/declared.yaml{,.bak}
    until_output 90 "the Namespace waits" "Namespace declared: it has left" on keelson status
    touch "$root$state/manifests.confirm"
    until_true 90 "the Namespace is pruned" is_gone namespace declared
    until_true 90 "the ConfigMap is pruned" is_gone configmap declared
    is_healthy
}

issue_kubeconfig() {
    step "keelson kubeconfig"
    on keelson kubeconfig --user ann >"$work/ann.conf" || fail "keelson kubeconfig"
    expect "the user" "Username +ann" "$(kubectl --kubeconfig "$work/ann.conf" auth whoami 2>&1)"
}

hold_virtual_address() {
    step "a virtual address"
    apply "virtualAddress: $network.101"
    until_true 60 "the API at that address" as_admin "https://$network.101:6443/readyz"
    apply 'virtualAddress: ""'
}

refuse_node_commands() {
    step "commands for keelson's agent name the kubelet"
    is_refused "a kubelet runs this host's pods.*ctr" image list
    is_refused "a kubelet runs this host's pods.*docs/migrate.md" ingress on
    at 2 is_refused "a kubelet runs this host's pods.*docs/migrate.md" ingress on
}

undo_change() {
    step "undo"
    kubectl create configmap notes --from-literal text=right >/dev/null || fail "create a ConfigMap"
    set_note wrong
    must keelson undo configmap/notes --yes --kubeconfig /etc/kubernetes/admin.conf
    expect "the note" '^right$' "$(note)"
}

reloads() { [ "$(on keelson logs apiserver | grep -c 'reloaded the encryption')" -ge "$1" ]; }

set_keys() { # the number of this edit, keys
    sed -i "s|keys: .*|keys: [$2]}]|" "$root$encryption"
    until_true 30 "the keys are loaded" reloads "$1"
}

rotate_encryption_key() {
    step "rotate the encryption key"
    local old new
    old="{name: first, secret: $(printf %s "$encryption_key" | base64)}"
    new="{name: second, secret: $(head -c 32 /dev/urandom | base64)}"
    set_keys 1 "$old, $new"
    set_keys 2 "$new, $old"
    kubectl get secrets -A -o json | kubectl replace -f - >/dev/null || fail "rewrite the Secrets"
    set_keys 3 "$new"

    expect "the keys in use" '^k8s:enc:aescbc:v1:second$' \
        "$(on rsctl get -k secrets -A | grep -ao '^k8s:enc:[a-z]*:v1:[^:]*' | sort -u | xargs)"
}

has_changed() { [ "$("${@:2}")" != "$1" ]; } # former output, command

renew_certificates() {
    step "the supervisor renews the API's certificate"
    local before
    before=$(serial apiserver-master)
    apply '{certificatesValid: 1m, certificateNames: [api.shop.example, new.shop.example, '"$endpoint]}"
    until_true 30 "a short certificate" has_changed "$before" serial apiserver-master
    until_true 90 "its renewal" has_changed "$(serial apiserver-master)" serial apiserver-master
    apply 'certificatesValid: 365d'

    step "status warns before admin.conf expires, and kubeadm renews it"
    sed -n '/kind: ClusterConfiguration/,/^networking/p' "$root/root/kubeadm.yaml" |
        sed '1i apiVersion: kubeadm.k8s.io/v1beta4\ncertificateValidityPeriod: 48h' | put /root/short.yaml
    must kubeadm certs renew admin.conf --config /root/short.yaml
    expect "status" "warning: /etc/kubernetes/admin.conf is valid only until" "$(on keelson status)"
    must kubeadm certs renew admin.conf
    refuse "status" admin.conf "$(on keelson status)"
}

refuse_rotation() {
    step "a CA rotation is refused"
    local before
    before=$(cksum "$root$state"/pki/*ca.*)
    is_refused "lock out the kubelets of these Nodes: host-1,? host-2" pki rotate-ca

    [ "$(cksum "$root$state"/pki/*ca.*)" = "$before" ] || fail "a CA has changed"
    is_gone -A configmaps,secrets --field-selector metadata.name=keelson-authorities || fail "a rotation has begun"
}

refuse_second_agent() {
    step "keelson join is refused beside a kubelet"
    take_join
    at 2 is_refused "kubelet already runs its pods.*docs/migrate.md" "${join[@]}" --address "$(address_of 2)"
    refuse_output "its files" . find "$work/root-2$state" -type f ! -name .lock
}

upgrade() {
    step "keelson upgrade"
    local before
    before=$(on systemctl show -p MainPID keelson-apiserver)
    must sh -c 'dpkg -i /root/keelson_*.deb && keelson upgrade --all --yes --package /root/keelson_*.deb'
    expect "the upgrade" "host-2 is left out, because it runs a kubelet" "$out"
    has_changed "$before" on systemctl show -p MainPID keelson-apiserver || fail "nothing has restarted: $out"
}

# --- masters ---

add_spare_host() { new_kubeadm_host && rm -r "$root/etc/kubernetes/api"; }
copy_files() { put /etc/kubernetes/api/audit.yaml <"$work/root-1/etc/kubernetes/api/audit.yaml"; }

lease_time() { kubectl -n kube-node-lease get lease "host-$selected" -o 'jsonpath={.spec.renewTime}'; }

change_address() { # former address, new one
    is_refused "this host's kubelet uses the API at $1\. Put the new address" join --address "$2"
    must sed -i "s/$1:6443/$2:6443/" /etc/kubernetes/kubelet.conf
    must systemctl restart kubelet
    must keelson join --address "$2"
    expect "the join" "For those with a kubelet" "$out"

    until_true 120 "the kubelet renews its Lease" has_changed "$(lease_time)" lease_time
    is_healthy
}

move_master() {
    step "change the master's address, and change it back"
    must ip address add "$network.50/24" dev eth0
    change_address "$(address_of 1)" "$network.50"
    change_address "$network.50" "$(address_of 1)"
    must ip address delete "$network.50/24" dev eth0
}

add_master() { # on host 3
    step "a new master needs the files of the arguments"
    take_join --master
    is_refused "files that this host lacks: /etc/kubernetes/api/audit.yaml" "${join[@]}"
    copy_files

    step "without a kubelet, it reaches no pods, and says so"
    must keelson "${join[@]}"
    expect "the join" "warning: this master is no Node.*kubeadm join" "$out"
    at 1 is_refused "PROBLEM: the master host-3 reaches no pods" status

    step "it can confirm the move, and warns of old kubelets"
    must keelson migrate confirm --dry-run
    expect "confirm" "warning: the kubelet of host-2 is v1.32.3" "$out"

    step "routes serve, and so does kubeadm join"
    must sh -c "ip route add 10.32.0.0/24 via $(address_of 1) && ip route add 10.32.1.0/24 via $(address_of 2)"
    at 1 is_healthy
    must ip route flush root 10.32.0.0/16

    add_kubelet 3
    calls_webhook
    is_healthy
}

add_witness() { # on host 4
    step "a witness joins, and leaves"
    take_join --master
    must keelson "${join[@]/--master/--witness}"
    at 1 is_healthy
    expect "the members" "host-4 .*witness" "$(at 1 on keelson master list)"
    must keelson down --yes
}

lose_master() {
    step "recover from a lost quorum, and join the other master again"
    at 3 must keelson stop master
    must keelson recover
    expect "the recovery" "do not run keelson join on a node with a kubelet" "$out"
    refuse "the recovery" "no Node" "$out"

    take_join --master
    at 3 must keelson "${join[@]}"
    refuse "the join" "kubelet|no Node" "$out"
    is_healthy

    step "remove a master, whose kubelet stays"
    must keelson master remove host-3
    at 3 must keelson down --yes
    refuse "keelson down" kubelet "$out"
    refuse_output "the masters" host-3 on keelson master list
    at 3 must systemctl is-active kubelet
    is_healthy
}

promote_node() { # on host 3
    step "a node with a kubelet becomes a master, and leaves again"
    take_join --master
    is_refused "kubelet already runs its pods" "${join[@]}" --pods
    must keelson "${join[@]}"
    refuse "the join" "kubelet|no Node" "$out"

    calls_webhook
    is_healthy
    must keelson down --yes
    at 1 is_healthy
}

# --- backups ---

save_backup() {
    set_note saved
    must keelson snapshot save /root/saved.backup
    must keelson snapshot verify /root/saved.backup
    expect "the files" "also needs /etc/kubernetes/api/audit.yaml" "$out"
    cp "$root$state/backup.key" "$root/root/" || fail "copy the key"
    set_note later
}

is_archived() { # revision
    [ "$(on keelson snapshot verify /root/saved.backup --archive "$state/backups/archive" --at latest 2>&1 |
        sed -n 's/^--at latest is .*revision //p')" -ge "$1" ]
}

try_restore() { # on host 4
    step "a trial restore of the latest moment"
    at 1 save_backup
    at 1 until_true 120 "the archive" is_archived "$(kubectl get cm notes -o 'jsonpath={.metadata.resourceVersion}')"
    cp -r "$work/root-1"{/root/{saved.backup,backup.key},"$state/backups/archive"} "$root/root/" || fail "copy"
    copy_files

    must keelson snapshot restore /root/saved.backup --key /root/backup.key --archive /root/archive --at latest --trial
    expect "the trial's note" '^later$' \
        "$(kubectl --server "https://$(address_of 4):6443" get configmap notes -o 'jsonpath={.data.text}' 2>&1)"
    must keelson down --yes --break-quorum
    rm -rf "${root:?}$state"
    at 1 is_healthy
}

restart_kubelets() { for host in 1 2 3; do at "$host" must systemctl restart kubelet; done; }

restore_here() {
    step "back up, and restore on the same host"
    save_backup
    must keelson down --yes --break-quorum
    expect "keelson down" "this is the only master" "$out"
    must keelson snapshot restore /root/saved.backup --take-over --key /root/backup.key --address "$(address_of 1)"
    expect "the restore" "do not run keelson join on a node with a kubelet.*restart that kubelet" "$out"
    refuse "the restore" "no Node|--pods" "$out"

    expect "the note" '^saved$' "$(note)"
    is_healthy
    check_workloads
    restart_kubelets
}

give_up_master() {
    must keelson down --yes --break-quorum
    expect "keelson down" "this host's kubelet uses the API at $(address_of 1):6443" "$out"

    must ip address delete "$endpoint/32" dev eth0
    must sed -i "s/$(address_of 1):6443/$endpoint:6443/" /etc/kubernetes/kubelet.conf
    must systemctl restart kubelet
}

take_endpoint() {
    must ip address add "$endpoint/32" dev eth0
    for host in 1 2 3 4; do at "$host" must ip neighbour flush all; done
    in_lan ip neighbour flush all
}

restore_elsewhere() { # on host 4
    step "restore on a new host, which gets the cluster's address"
    at 1 save_backup
    cp "$work"/root-1/root/{saved.backup,backup.key} "$root/root/" || fail "copy the backup"
    copy_files
    at 1 give_up_master

    must keelson snapshot restore /root/saved.backup --take-over --key /root/backup.key
    expect "the restore" "warning: this master is no Node.*kubeadm join" "$out"
    take_endpoint

    is_refused "PROBLEM: the master host-4 reaches no pods" status
    add_kubelet 4
    expect "the note" '^saved$' "$(note)"
    is_healthy
    check_workloads
    restart_kubelets
}

# --- nodes ---

confirm() {
    step "confirm records the version for kubeadm"
    must keelson migrate confirm --dry-run
    expect "kubeadm-config" "^$kubernetes$" "$(recorded_version)"
    must keelson migrate confirm --yes
    expect "kubeadm-config" '^v1\.37\.0$' "$(recorded_version)"

    step "also if an older release has confirmed the move"
    kubectl -n kube-system get cm kubeadm-config -o yaml | sed "s/v1.37.0/$kubernetes/" |
        kubectl replace -f - >/dev/null || fail "write kubeadm-config"
    must keelson migrate confirm
    expect "kubeadm-config" '^v1\.37\.0$' "$(recorded_version)"
}

upgrade_kubelet() { # host, master
    step "upgrade the kubelet of host-$1"
    await_node "$1" v1.32.3
    at "$2" must keelson node drain "host-$1"
    at "$1" must kubeadm upgrade node --skip-phases preflight
    cp --remove-destination "$kube/kubelet" "$work/root-$1/usr/local/bin" || fail "install the kubelet"
    at "$1" must systemctl restart kubelet
    at "$2" must keelson node resume "host-$1"

    await_node "$1" "$kubernetes"
    refuse_output "the manifests" . find "$work/root-$1/etc/kubernetes" -path '*/manifests/*'
}

reboot_master() {
    step "reboot the master"
    shut_down 180
    boot_systemd "$v2"
    take_endpoint
    is_healthy
    calls_webhook
}

add_second_master() {
    step "a second master takes the cluster's address"
    take_join --master
    must keelson "${join[@]}"
    at "$master" must ip address delete "$endpoint/32" dev eth0
    take_endpoint
    is_healthy
}

replace_kubelet() { # for a master: --master
    step "replace the kubelet of host-$selected with keelson's agent"
    at "$master" must keelson node drain "host-$selected"
    [ $# = 0 ] || must keelson down --yes
    must kubeadm reset --force
    must systemctl disable --now kubelet
    must nft delete table ip kube-proxy # as a reboot does; this kube-proxy loses Services if it finds its old rules
    kubectl delete node "host-$selected" >/dev/null || fail "delete the Node"

    take_join "$@"
    must keelson "${join[@]}" ${1:+--pods}
    tar -cC "$work/image" manifest.json config.json layer.tar | on keelson image import - >/dev/null || fail "import"
    await_node "$selected" '.*keelson'

    kubectl run "own-$selected" --image keelson/demo:1 --overrides "{\"spec\": {\"nodeName\": \"host-$selected\"}}" \
        >/dev/null || fail "run"
    until_output 120 "its pod reaches a Service by name" "demo 1 on agent" \
        kubectl exec "own-$selected" -- curl -sf -m 2 http://agent.default.svc.shop.internal.:8080
    await_pods
    at "$master" is_healthy
}

step "a kubeadm cluster with a master and a worker"
kubelet=$older_kubelet new_kubeadm_cluster
deploy_shop
kubectl create service clusterip agent --tcp 8080 >/dev/null || fail "create a Service"
kubelet=$older_kubelet at 2 add_worker
at 3 add_spare_host
at 4 add_spare_host
await_pods

go_back
move
judge
change_setting
refuse_losses
hold_data
issue_kubeconfig
hold_virtual_address
refuse_node_commands
undo_change
rotate_encryption_key
renew_certificates
refuse_rotation
refuse_second_agent
upgrade
move_master
at 3 add_master
at 4 add_witness
lose_master
at 3 promote_node
at 4 try_restore
restore_here
confirm
at 4 restore_elsewhere
upgrade_kubelet 2 4
upgrade_kubelet 1 4
at 4 reboot_master
master=4 at 2 replace_kubelet
master=4 at 3 add_second_master
master=3 at 4 replace_kubelet --master
