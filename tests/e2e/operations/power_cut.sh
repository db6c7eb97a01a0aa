#!/usr/bin/env bash
# A host with the package and systemd loses power, and with it all unsynced data. It comes back by itself, with every
# acknowledged write and its volume. Needs root and a Debian mirror.
# check-all: package
# release build: it installs the package
online=1 own_mounts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/booted.bash

boot_id() { on cat /proc/sys/kernel/random/boot_id; }
in_pod() { kubectl -n notes exec deployment/web -- "$@"; }

serves() {
    until_output 60 "the Ingress serves the volume" '^buy milk$' \
        in_network curl -sS -m 5 -H 'Host: notes.example' http://127.0.0.1
    until_output 60 "so does the Service, by its name" '^buy milk$' in_pod curl -sS -m 5 http://web
}

step "a host with an application"
new_disk_with_package
boot_systemd "$v2"
must sh -c 'dpkg -i /root/keelson_*.deb'
must keelson init --pods
must keelson ingress on

kubectl apply -f examples/notes.yaml >/dev/null || fail "apply"
kubectl -n notes rollout status deployment/web --timeout=120s >/dev/null || fail "the rollout"
in_pod sh -c 'echo "buy milk" | dd of=/www/index.html conv=fsync status=none' || fail "write to the volume"
serves

step "writes, and a power cut"
before=$(boot_id)
printf '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kept-%d"}}\n' {1..20} |
    kubectl create -f - >/dev/null || fail "the writes"
cut_power

step "the next boot"
boot_systemd "$v2"
refuse_output "the boot ID" "$before" boot_id
until_true 60 "the store has every write" kubectl get configmap kept-{1..20}
serves
must keelson down
