#!/usr/bin/env bash
# `netproxy --cleanup` removes its chains from every variant of iptables and keeps the administrator's rules. Needs root.
. tests/support/permissions.bash
needs namespaces
[ -n "${IN_OWN_NETWORK:-}" ] || IN_OWN_NETWORK=1 exec unshare --net bash "$0"
. tests/e2e/lib/lib.sh
variants=()
for variant in iptables-nft iptables-legacy ip6tables-nft ip6tables-legacy; do
    "$variant" -w -A FORWARD -i other -j DROP 2>/dev/null || { echo "  this kernel has no $variant" && continue; }
    variants+=("$variant")
    "$variant" -w -S >"$work/$variant"
    for hook in FORWARD INPUT; do
        printf '*filter\n:KEELSON-%s - [0:0]\n-A KEELSON-%s -j ACCEPT\n-A %s -j KEELSON-%s\nCOMMIT\n' "$hook"{,,,} |
            "$variant-restore" -w --noflush || fail "add the chains to $variant"
    done
done
[ "${#variants[@]}" -gt 0 ] || fail "no variant of iptables works"
"$bin/netproxy" --cleanup || fail "netproxy --cleanup"
for variant in "${variants[@]}"; do
    "$variant" -w -S | diff "$work/$variant" - || fail "$variant differs from its state before the chains"
done
