#!/usr/bin/env bash
# keelson migrate takes over a real kubeadm cluster and gives it back, under checked writes. Needs root, a Debian mirror
# and the programs of `tools/deps.sh long`. Each stage begins and ends with kubeadm's control plane.
#   tests/long/migration/migrate.sh [refusals] [trip] [kills] [failures] [confirm] [power] [departed]
#   MASTERS=3   OBJECTS=0 further ConfigMaps   OUTAGE_SECONDS: a limit for the stage trip, on an idle machine
# release build: it installs the package
[ $# -gt 0 ] || set -- refusals trip
kube=$(tests/support/kube_apiserver.sh) || { echo "$kube" && exit 1; }
coredns=$(tools/deps_clients.sh folder)/etcd-clients/coredns helm=$(tools/deps_kube.sh folder)/helm-3.17.3
{ tools/images.sh build/images && tools/images_postgres.sh build/images; } >/dev/null || exit 1
online=1 own_mounts=1 masters=${MASTERS:-3}
. tests/e2e/lib/lib.sh
. tests/e2e/lib/kubeadm.bash
. tests/e2e/lib/shop.bash

# --- checks ---

manifests=/etc/kubernetes/manifests state=/var/lib/keelson
secret_values='PRIVATE KEY'
for value in change-me in-the-clear "$encryption_key"; do secret_values+="|$value|$(printf %s "$value" | base64)"; done

migrate() { # exit code, arguments; sets `out`
    local status=0
    out=$(on keelson migrate "${@:2}" 2>&1 </dev/null) || status=$?
    [ "$status" = "$1" ] || fail "keelson migrate ${*:2} exited with $status instead of $1: $out"
    refuse "secrets in the output" "$secret_values" "$out"
}

serves() { as_admin "https://$(address_of "$selected"):6443/version" 2>/dev/null; }
etcd_directory() { sed -n 's/.*--data-dir=//p' "$root$manifests/etcd.yaml"; }
checksums() { find "$root$1" -type f -exec cksum {} + | sort; } # directory

check_keelson() { # the served minor version
    check_shop "keelson ${1:-34}$" /var/log/keelson/audit.log "$root$state/data/master/store"
    refuse_output "the manifests" . on_all on ls "$manifests"
    until_output 120 "keelson status" "the cluster is healthy" on keelson status
}

check_kubeadm() {
    check_shop "^$kubernetes" /var/log/kubernetes/audit.log "$root$(etcd_directory)"
    expect "kubeadm-config" "dataDir: $(etcd_directory)$" "$(kubectl -n kube-system get cm kubeadm-config -o yaml)"
    refuse_output "keelson's objects" 'keelson|local-path' kubectl get -A -o name \
        clusterroles,clusterrolebindings,roles,rolebindings,leases,storageclasses,flowschemas,serviceaccounts,configmaps
    refuse_output "keelson's units" . on_all on find /etc/systemd/system -name 'keelson-*.service'
    refuse_output "keelson's keys" 'pki|plan|etcd' on_all on ls "$state" "$state/migration"
}

# --- interruptions ---

kill_commands() { # in the PID namespace of the selected host
    local pid
    for pid in $(pgrep --ns "$first" --nslist pid -f '^[^ ]*keelson migrate '); do kill -9 "$pid" 2>/dev/null; done
    return 0
}

# Kills the command and its steps on all hosts at the first step for which the test succeeds. Fails if there is none.
interrupt() { # verb, test
    local line
    while read -r line; do
        echo "$line" >>"$work/interrupted.log"
        [[ $line == *" s  "* ]] && "${@:2}" "${line#* s  }" || continue

        sleep "0.0$((RANDOM % 4))" # a moment within the step, which may take only a tenth of a second
        on_all kill_commands
        echo "  killed at: ${line#* s  }"
        return 0
    done < <(on keelson migrate "$1" --yes 2>&1 </dev/null)
    return 1
}

is_new_step() { ! grep -qsxF "$1" "$work/steps" && echo "$1" >>"$work/steps"; }
begins_with() { [[ $2 == "$1"* ]]; }
interrupt_at() { interrupt "$1" begins_with "$2" || fail "no step \"$2\": $(tail "$work/interrupted.log")"; }

interrupt_each_step() { # verb
    rm -f "$work/steps"
    while interrupt "$1" is_new_step; do :; done
    expect "the last run" ' runs the cluster' "$(tail -n 2 "$work/interrupted.log")"
}

# --- stages ---

# The kubelet does not see the other manifest, because only the command's mount namespace has it.
refuses_flag() { # flag, extended regular expression
    sed "s|^    - kube-apiserver$|&\n    - $1|" "$root$manifests/kube-apiserver.yaml" | put /root/changed.yaml
    out=$(on unshare --mount sh -c "mount --bind /root/changed.yaml $manifests/kube-apiserver.yaml &&
        keelson migrate from-kubeadm --yes" 2>&1)

    expect "the exit code with $1: $out" '^3$' "$?"
    expect "the refusal of $1" "$2" "$out"
}

refuses_another_key() {
    out=$(on unshare --mount sh -c "cd /etc/kubernetes/pki && mount --bind etcd/ca.key sa.key &&
        keelson migrate from-kubeadm --yes" 2>&1)

    expect "the exit code with another key: $out" '^3$' "$?"
    expect "the refusal of another key" 'signing-key-file differ on host-1 and host-2' "$out"
}

warns_of_other_encryption() {
    { cat "$root/etc/kubernetes/api/encryption.yaml" && echo "# edited"; } | put /root/encryption.yaml
    out=$(on unshare --mount sh -c "mount --bind /root/encryption.yaml /etc/kubernetes/api/encryption.yaml &&
        keelson migrate from-kubeadm --dry-run" 2>&1) || fail "a dry run with another encryption configuration: $out"

    expect "the warning" 'warning: .*encryption-provider-config differ on host-1 and host-2' "$out"
}

stage_refusals() {
    step "refusals and a dry run change nothing"
    local before
    before=$(on_all checksums /etc/kubernetes)

    refuses_flag --audit-log-mode=blocking 'kube-apiserver --audit-log-mode can only be batch'
    refuses_flag --enable-admission-plugins=ImagePolicyWebhook 'ImagePolicyWebhook'
    refuses_flag --admission-control-config-file=/config/audit.yaml 'AdmissionConfiguration'
    [ "$masters" = 1 ] || refuses_flag --event-ttl=2h 'host-1 has --event-ttl=2h, and host-2 does not'
    [ "$masters" = 1 ] || refuses_another_key
    [ "$masters" = 1 ] || warns_of_other_encryption

    migrate 0 from-kubeadm --dry-run --yes
    refuse "equal encryption configurations" 'encryption-provider-config differ' "$out"
    migrate 2 from-kubeadm
    [ "$(on_all checksums /etc/kubernetes)" = "$before" ] || fail "/etc/kubernetes has changed"
    refuse_output "keelson's files" 'cluster.json|etcd.db' on_all on ls -R "$state"
}

timed_move() { # verb
    local began pause
    start_writers
    began=$EPOCHREALTIME
    migrate 0 "$1" --yes
    await_writes

    pause=$(longest_pause "$began")
    printf '%s\n' "$out" "  the API was away for $pause s; load $(cut -d ' ' -f 1 /proc/loadavg) on $(nproc) cores"
    [ -z "${OUTAGE_SECONDS:-}" ] || awk "BEGIN {exit $pause > $OUTAGE_SECONDS}" ||
        fail "that is more than $OUTAGE_SECONDS s"
}

grants() { # of the built-in roles and bindings
    kubectl get clusterroles,clusterrolebindings,roles,rolebindings -A -l kubernetes.io/bootstrapping -o json |
        jq -cS '.items[] | select(.aggregationRule == null) | [.kind, .metadata.name, .rules, .subjects]' | sort
}

stage_trip() {
    local former before granted
    local own='{"apiGroups":["example.com"],"resources":["own"],"verbs":["get"]}'
    former=$(etcd_directory)
    granted=$(grants) && [ -n "$granted" ] || fail "list the built-in roles"

    step "keelson migrate from-kubeadm"
    timed_move from-kubeadm
    before=$(on_all checksums "$former")
    check_keelson
    [ "$masters" = 1 ] || { at 2 migrate 1 back --yes && expect "another master" 'run this on host-1' "$out"; }

    step "keelson migrate back"
    kubectl -n kube-system create configmap keelson-notes >/dev/null || fail "create a ConfigMap"
    expect "an added rule" '"pods' "$(grants | grep '"ClusterRole","system:node-proxier"')"
    kubectl patch clusterrole system:node-proxier --type json \
        -p "[{\"op\": \"add\", \"path\": \"/rules/-\", \"value\": $own}]" >/dev/null || fail "add a rule"
    timed_move back
    out=$(grants)
    [[ $out == *",$own"* ]] || fail "an administrator's rule is gone"
    out=$(comm -23 <(echo "$granted") <(sort <<<"${out/",$own"/}"))
    [ -z "$out" ] || fail "these built-in roles are not as before: $out"
    kubectl -n kube-system delete configmap keelson-notes >/dev/null || fail "a user's ConfigMap is gone"
    check_kubeadm
    [ -n "$before" ] && [ "$(on_all checksums "$former")" = "$before" ] || fail "etcd's former directory has changed"
}

stage_kills() {
    step "both commands are killed at each step"
    start_writers
    interrupt_each_step from-kubeadm
    check_keelson

    start_writers
    interrupt_each_step back
    check_kubeadm
}

fails_without() { # host, unit
    at "$1" must systemctl mask "$2"
    start_writers
    migrate 1 from-kubeadm --yes
    expect "the result" "abandoned: kubeadm's control plane runs again" "$out"

    at "$1" must systemctl unmask "$2"
    check_kubeadm
}

# The first step runs `install` after it has saved the manifests.
keeps_a_late_edit() {
    printf '%s\n' '#!/bin/sh' "echo '# edited' >>$manifests/kube-scheduler.yaml" 'rm "$0"; exec install "$@"' |
        install /dev/stdin "$root/usr/local/bin/install" || fail "wrap install"

    migrate 1 from-kubeadm --yes
    expect "the reason" "kube-scheduler.yaml has changed since" "$out"
    expect "the manifest" "^# edited" "$(<"$root$manifests/kube-scheduler.yaml")"
}

stage_failures() {
    step "a manifest changes after the plan"
    keeps_a_late_edit

    step "keelson does not start"
    fails_without 1 keelson-balance

    step "the last master fails after keelson has taken writes"
    fails_without "$masters" keelson-keeper
}

stage_confirm() {
    local tool=$work/root-$masters$state/migration/etcdutl
    step "the way back fails"
    start_writers
    migrate 0 from-kubeadm --yes

    mv "$tool" "$work/" && install <(printf '#!/bin/sh\n[ "$1" = version ]\n') "$tool" || fail "replace etcdutl"
    migrate 1 back --yes
    expect "the result" "abandoned: keelson's control plane runs again" "$out"
    mv "$work/etcdutl" "$tool"

    step "keelson migrate confirm"
    migrate 0 confirm --yes
    on_all until_output 60 "the master has followed" '"emulationMinor": ?"37"' serves
    until_output 60 "it serves the newer kinds" mutatingadmissionpolicies kubectl api-resources
    check_keelson 37

    start_writers
    migrate 3 back --yes
    expect "the refusal" "the move was confirmed" "$out"
    migrate 0 back --yes --accept-changes
    check_kubeadm
}

reboot_without_api() {
    local host
    cut_power_of "${hosts[@]}"
    on_all start_systemd "$v2"
    on_all until_true 120 "the kubelet" on curl -sf http://127.0.0.1:10248/healthz
    on_all until_true 120 "sshd" on systemctl is-active ssh

    refuse_output "the manifests" kube- on_all on ls "$manifests"
    expect "a start by hand" "run keelson migrate" "$(on keelson start master 2>&1)"
    ! on systemctl start keelson-apiserver 2>/dev/null || fail "systemd has started keelson's API server"
    must systemctl stop keelson-apiserver
    for host in "${hosts[@]}"; do ! at "$host" serves || fail "host-$host serves the API"; done
}

# The containers restart, so no stage can follow.
stage_power() {
    step "all masters lose power in each direction"
    start_writers
    interrupt_at from-kubeadm "import the snapshot"
    reboot_without_api
    migrate 0 from-kubeadm --yes
    await_writes

    interrupt_at back "stop keelson's store"
    reboot_without_api
    migrate 0 back --yes
    stop_writers
    on_all check_master "^$kubernetes"
}

# The cluster then lacks a master, so no stage can follow.
stage_departed() {
    step "the master on which the move began is lost"
    at "$masters" allow_leading
    at "$masters" migrate 0 from-kubeadm --yes
    cut_power_of "$masters"
    migrate 1 back --yes
    expect "the remedy" "run keelson master remove host-$masters" "$out"

    must keelson master remove "host-$masters"
    hosts=("${hosts[@]:0:masters-1}") masters=$((masters - 1))
    start_writers
    migrate 0 back --yes
    expect "the plan" "host-$((masters + 1)) has left the cluster" "$out"
    stop_writers
    on_all check_master "^$kubernetes"
}

allow_leading() { cp "$work"/root-1/root/.ssh/{id_ed25519,known_hosts} "$root/root/.ssh" || fail "copy the ssh key"; }

step "a kubeadm cluster with $masters masters"
new_kubeadm_cluster
withdraw_permissions
deploy_shop
kubectl create namespace filler >/dev/null &&
    in_lan python3 tests/support/steady_writer.py "$work" "${OBJECTS:-0}" "$endpoint" || fail "create the objects"

for stage; do "stage_$stage"; done
