#!/usr/bin/env bash
# `keelson config check` and `show` on a host without a cluster, the example of the manual, and what other commands say there.
. tests/e2e/lib/lib.sh
config() { "$bin/keelson" config "$@" --dir "$work/none" 2>&1; }
refused() { # expected, YAML
    local said
    printf '%s\n' "$2" >"$work/bad.yaml"
    said=$(config check "$work/bad.yaml") && fail "this was accepted: $2"
    expect "$2" "$1" "$said"
}

step "the manual's example is valid, and the manual has every key"
awk '/^```/ { on = $0 == "```yaml" && !seen++; next } on' docs/configuration.md >"$work/example.yaml"
expect "check" "example.yaml is valid" "$(config check "$work/example.yaml")"
"$bin/keelson" config show "$work/example.yaml" --dir "$work/none" >"$work/shown.yaml" || fail "show"
expect "show" '^clusterDomain: shop.internal$' "$(cat "$work/shown.yaml")"
config show "$work/shown.yaml" | grep -v '^keelson: warning' | diff - "$work/shown.yaml" || fail "the output of show reads back differently"
keys=$(config show | awk -F '[ :]+' '/^[a-z].*:$/ { group = $1 "."; next } /^[a-z]/ { print $1 } /^  [a-z]/ { print group $2 }')
[ "$(wc -l <<<"$keys")" -gt 20 ] || fail "too few keys: $keys"
for key in $keys; do grep -qF "| \`$key\` |" docs/configuration.md || fail "the manual has no row for $key"; done

step "each program judges its own arguments"
for program in apiserver controllers scheduler store nodeagent netproxy ingress; do
    refused "line 4: arguments.$program: .*unknown flag --no-such-flag" "arguments:
  $program:
  - --log-level=info
  - --no-such-flag"
done
refused 'line 1: arguments.nodeagent: .*"many", but must be an integer' 'arguments: {nodeagent: [--max-pods, many]}'
refused 'flag --max-pods needs an integer' 'arguments: {nodeagent: [--max-pods]}'
refused '"false" is neither a flag nor the value of one' 'arguments: {apiserver: [--anonymous-auth, false]}'
refused 'is one argument: write --FLAG=VALUE' 'arguments: {apiserver: [--event-ttl 10m]}'
refused 'is neither a flag' 'arguments: {store: [--]}'

step "Kubernetes' flags"
refused 'it is a flag of controllers' 'arguments: {apiserver: [--node-monitor-grace-period=20s]}'
refused 'can only be none: the CPU manager is not supported' 'arguments: {nodeagent: [--cpu-manager-policy, static]}'
refused '--name is reserved .* use the setting host' 'arguments: {nodeagent: [--hostname-override=other]}'
refused '--listen is reserved' 'arguments: {apiserver: [--secure-port=443]}'
refused '--listen-http is reserved' 'arguments: {scheduler: [--bind-address, 10.0.0.1]}'

step "values"
for name in https://a.example a.example:6443 10.0.0.256 'a.*.example'; do
    refused 'must be a DNS name or an IP address' "certificateNames: ['$name']"
done
for range in 0-100 2-1 1-65536 80- 65535+1; do refused 'must be a range of ports' "nodePortRange: $range"; done
check_range() { echo "nodePortRange: $1" >"$work/range.yaml" && config check "$work/range.yaml"; }
for range in 80-32767 30000-65535; do expect "$range" 'warning: nodePortRange' "$(check_range "$range")"; done
refuse "a narrow range" nodePortRange "$(check_range 30000-31000)"
refused 'from 15s' 'failover: {nodeGrace: 10s}'
for text in 'audit:_None\nname: a' 'audit:_None' 'audit_: None' '__audit: None'; do
    refused 'line 1 has a no-break space' "$(printf %b "${text//_/\\xc2\\xa0}")"
done

step "other commands"
expect "a missing file" "missing.yaml" "$(config check "$work/missing.yaml")"
expect "apply" "keelson init or keelson join" "$(config apply "$work/example.yaml")"
expect "token" "keelson init or keelson join" "$("$bin/keelson" token --dir "$work/none" 2>&1)"
for command in recover doctor down; do
    expect "help $command" "default /var/lib/keelson on an installed host" "$("$bin/keelson" help "$command")"
done

step "KEELSON_DIR counts like --dir"
with_variable() { env -C /proc -u KUBECONFIG "HOME=$work" "KEELSON_DIR=$1" "$bin/keelson" "${@:2}" 2>&1; }
for command in status token kubeconfig "pki rotate-ca" "snapshot list" "undo namespace/default"; do
    read -ra words <<<"$command"
    expect "$command" "$work/none" "$(with_variable "$work/none" "${words[@]}")"
done
expect "config" "$work/none" "$(with_variable "$work/none" config apply "$work/example.yaml")"
expect "up" "/proc/chosen" "$(with_variable /proc/chosen up)"
[ ! -e "$work/none" ] || fail "a directory was created"
