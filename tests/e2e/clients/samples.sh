#!/usr/bin/env bash
# Gives every YAML and JSON sample of the users' pages to the program that reads it: settings to `keelson config check`,
# scenarios to `keelson chaos`, objects to an API server, and the API server's own files to a new one,
# which must become ready.
. tests/e2e/lib/lib.sh
. tests/e2e/lib/configured.bash

# Writes each sample to $work/samples/PAGE:LINE, with this test's servers, files and key for those of the reader.
extract_samples() {
    mkdir "$work/samples"
    awk -v directory="$work/samples" '
        FNR == 1 { page = FILENAME; sub(/.*\//, "", page) }
        /^ *```(yaml|json)$/ { file = directory "/" page ":" FNR; column = index($0, "`"); next }
        /^ *```/ { file = "" }
        file != "" { print substr($0, column) >file }' README.md docs/*.md

    sed -i -E -e "s#https://login.example.com#$mock#; s#/etc/keelson|/run/kmsplugin#$work#" \
        -e "s#BASE64_OF_32_BYTES|NEW_KEY|OLD_KEY#$(openssl rand -base64 32)#g" "$work"/samples/*
}

admin() { kubectl --server "$api" --certificate-authority "$work/server.crt" --token admin "$@"; }

starts_with() { # flags…
    local api
    api=https://$(at 6)
    background sample "${ours[@]}" --listen "$(at 6)" "$@"
    until_output 30 "ready" '^ok 200$' as admin /readyz

    expect "the anonymous request of a joining host" '^(200|403|404)$' \
        "$(https -o /dev/null -w '%{http_code}' "$api/api/v1/namespaces/kube-public/configmaps/cluster-info")"

    kill -9 "$started"
    wait "$started" 2>/dev/null
    unset 'helpers[-1]'
}

# A fragment gets the keys that it lacks from the page's first sample. A valid file then fails at a directory.
load_scenario() { # file
    local whole=$work/scenario/whole.yaml out cluster=()
    step "${1##*/} scenario"
    mkdir -p "$work/scenario/config"
    tee "$work"/scenario/{config/{crd,sample},operator}.yaml <examples/web.yaml >/dev/null
    cp "$1" "$whole"
    grep -q '^setup:' "$1" || awk 'NR == FNR { has[$1]; next } /^[a-z]/ { lacks = !($1 in has) } lacks' \
        "$1" "$(grep -l '^workload:' "$work"/samples/scenarios.md:*)" >>"$whole"
    ! grep -qx 'cluster: existing' "$1" || cluster=(--dir "$work/absent")
    out=$("$bin/keelson" chaos run --scenario "$whole" --out /dev/null/reports "${cluster[@]}" 2>&1)
    grep -E "directory /dev/null|$work/absent" <<<"$out" || fail "${1##*/}: $out"
}

load() { # file
    if [[ $1 = */scenarios.md:* ]]; then
        load_scenario "$1"
        return
    fi
    local kind
    kind=$(grep -m 1 -oP '^ *"?kind"?: "?\K\w+' "$1")
    step "${1##*/} ${kind:-settings}"

    case $kind in
    "") keelson config check "$1" ;;
    AuthenticationConfiguration) starts_with "${rbac[@]}" --authentication-config "$1" ;;
    AuthorizationConfiguration) starts_with --authorization-config "$1" ;;
    AdmissionConfiguration) starts_with "${rbac[@]}" --admission-control-config-file "$1" ;;
    EncryptionConfiguration) starts_with "${rbac[@]}" --encryption-provider-config "$1" ;;
    Policy) starts_with "${rbac[@]}" --audit-policy-file "$1" --audit-log-path "$work/audit" ;;
    ClusterConfiguration) echo "  the end-to-end test kubeadm loads it" ;;
    *) admin create --dry-run=server --validate=strict -f "$1" ;;
    esac
}

step "what the samples refer to"
rbac=(--authorization-mode RBAC)
extract_samples
kubeconfig billing authorize
touch "$work/authentication.yaml"
mkdir "$work/policies"
echo key1 >"$work/state"
background kms node tests/e2e/lib/kms_plugin.js "$work/socket.sock" "$work/state"
start_mock
start_api "${rbac[@]}" --disable-admission-plugins ServiceAccount # no controller creates the default one
admin create -f examples/gateway-definitions.yaml >/dev/null || fail "create the Gateway API's CRDs"
until_true 30 "the Gateway API is served" admin get gateways,httproutes

for sample in "$work"/samples/* examples/web.yaml; do
    load "$sample" || fail "the sample at ${sample##*/}"
done
