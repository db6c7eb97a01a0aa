# A node's `nft list ruleset` as the file of nftables.service. Sourced before lib.sh, which changes the home directory.
newer_nft=$(tools/deps_nft.sh folder)

# Gives the node's iptables a firewall, as Docker does, and waits for netproxy's chains in it.
close_forwarding() { # a process in the node's network
    local program
    for program in ip{,6}tables-nft; do
        nsenter -n -t "$1" "$program" -P FORWARD DROP || fail "$program"
        until_true 20 "netproxy opens $program" nsenter -n -t "$1" "$program" -C FORWARD -j KEELSON-FORWARD
    done
}

# With this machine's programs and with Debian 13's: the file loads at a boot, and iptables then reads its tables. It
# also loads on the running node. The last one stays in $work/saved.nft.
expect_saved_ruleset_to_load() { # a process in the node's network
    local path version out
    [ -x "$newer_nft/nft" ] || fail "Debian 13's nft is missing: run make deps"
    for path in "$PATH" "$newer_nft:$PATH"; do
        version=$(PATH=$path nft --version)
        { echo "flush ruleset" && PATH=$path nsenter -n -t "$1" nft list ruleset; } >"$work/saved.nft" || fail "save"
        out=$(PATH=$path unshare --net sh -ec 'nft -f "$0"; nft list tables; for program in iptables-nft ip6tables-nft
            do $program -S; $program -t nat -S; done' "$work/saved.nft" 2>&1) || fail "a boot with $version: $out"
        expect "netproxy's rules for both families" '^2$' "$(grep -c '^-A KEELSON-FORWARD .*--mark' <<<"$out")"
        refuse "the saved host ports" kube-ports "$out"
        PATH=$path nsenter -n -t "$1" nft -f "$work/saved.nft" || fail "a reload with $version"
        echo "  it loads with $version"
    done
}
