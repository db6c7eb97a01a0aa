# Drops packets between hosts with nft, for the scripts partition and network. Sourced after lib.sh.
#
# Each direction of a link is enforced on one of its two hosts. If the controlling machine is one of them, it enforces both
# directions, because only it can recognize the packets of the test's own clients (`observer` in lib.sh) and let them pass.
# ssh always passes, so that a fault can be healed.
# A loopback cluster has no nft rules: loopback.bash cuts its links.
. "$nemesis/loopback.bash"
declare -A drops_from=() drops_to=() # by enforcing host: the names of the other hosts
links=()                             # "SENDER RECEIVER"
probes_max=16                        # from one host

link_cut() { # sender, receiver, the preferred enforcing host (default: the receiver)
    local at=${3:-$2}
    [ -z "${self[$1]}" ] || at=$1
    [ -z "${self[$2]}" ] || at=$2
    if [ "$at" = "$2" ]; then drops_from[$2]+=" $1"; else drops_to[$1]+=" $2"; fi
    links+=("$1 $2")
}
enforcers() { printf '%s\n' "${!drops_from[@]}" "${!drops_to[@]}" | sort -u; }

ssh_ports() {
    local name words
    {
        echo 22
        [[ ! ${SSH_CONNECTION:-} =~ \ ([0-9]+)$ ]] || echo "${BASH_REMATCH[1]}" # the operator's own session
        for name in "${members[@]}" $(enforcers); do
            eval "words=(${via[$name]})"
            [[ ${words[0]:-} != ssh && ${words[0]:-} != */ssh ]] || "${words[0]}" -G "${words[@]:1}" 2>/dev/null </dev/null | sed -n 's/^port //p'
        done
    } | sort -un | paste -sd,
}

drop_rules() { # saddr or daddr, condition, host…
    local name network four='' six=''
    for name in "${@:3}"; do
        for network in "${address[$name]}" ${networks[$name]}; do
            if [[ $network == *:* ]]; then six+=,$network; else four+=,$network; fi
        done
    done
    [ -z "$four" ] || printf 'ip %s { %s } %s counter name dropped drop; ' "$1" "${four#,}" "$2"
    [ -z "$six" ] || printf 'ip6 %s { %s } %s counter name dropped drop; ' "$1" "${six#,}" "$2"
}

table_set() { # host, table, rules for input, rules for output, rules for forwarding; replaces the whole table
    local remove
    undo undo_table "$1" "$2"
    within "$1" nft "add table inet $2; delete table inet $2"
    remove=$(quoted "${within[@]}")
    within "$1" nft "add table inet $2; delete table inet $2; table inet $2 { counter dropped { };
        chain input { type filter hook input priority -300; $3 };
        chain output { type filter hook output priority -300; ${4:-} };
        chain passing { type filter hook forward priority -300; ${5:-} }; }"
    guarded "$1" "$2" "$remove" "${within[@]}" || die 1 "nft rejected the rules on $1"
}
undo_table() { # host, table
    if [ -n "$loopback" ]; then
        cuts_remove "$2"
    else
        inside "$1" nft "add table inet $2; delete table inet $2" && disarm "$1" "$2"
    fi
}

links_apply() { # table, nft's condition for dropping a packet (default: always), the enforcers in order (default: by name)
    local name ports spared from to
    if [ -n "$loopback" ]; then
        cuts_set "$1" "${links[@]}"
        return
    fi

    ports=$(ssh_ports)
    for name in ${3:-$(enforcers)}; do
        # Without neighbor discovery, ssh over IPv6 would fail too.
        spared="tcp dport { $ports } accept; tcp sport { $ports } accept; icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept;"
        [ -z "${self[$name]}" ] || spared+=" meta skgid $observer_gid accept;"
        # shellcheck disable=SC2086 # names
        from=$(drop_rules saddr "${2:-}" ${drops_from[$name]:-}) to=$(drop_rules daddr "${2:-}" ${drops_to[$name]:-})
        table_set "$name" "$1" "$spared $from" "$spared $to" "$from $to"
    done
}

has_dropped() { [[ $(inside "$1" nft list counter inet "$2" dropped 2>/dev/null) =~ packets\ [1-9] ]]; } # host, table
await_drops() {                                                                                          # host, table
    local deadline=$((SECONDS + 10))
    [ -z "$loopback" ] || return 0 # it has no counters, and cuts_set has awaited each process
    until has_dropped "$1" "$2"; do
        [ $SECONDS -lt $deadline ] || cannot "the rules on $1 have dropped no packet"
        pause 0.1
    done
}
unreachable_from() { # host, HOST:PORT…
    local said enter=inside
    [ -z "$loopback" ] || enter=as_master
    said=$($enter "$1" sh -c "$host_script" host probe "${@:2:probes_max}")
    [ "$said" = cut ] || cannot "the rules have no effect: $1 still reaches ${said:-the others}"
}
verify_enforcer() { # host
    local other targets=()
    for other in $(tr ' ' '\n' <<<"${drops_from[$1]:-} ${drops_to[$1]:-}" | sort -u); do
        targets+=("$(host_port "$other" "${peer_port[$other]}")")
    done
    unreachable_from "$1" "${targets[@]}"
    await_drops "$1" "$table"
}
# Exits with 4 unless connections over the cut links fail, and the rules of $table are the cause.
links_verify() {
    local since=$EPOCHREALTIME
    # shellcheck disable=SC2046 # names
    at_once verify_enforcer $(enforcers) || exit
    printf "%s $since\n" "${links[@]}" >"$state/$instance.links"
}

apart() { # host…: each needs its own address, and nft, or else the library of a loopback cluster
    local name
    local -A owner=()
    if [ -n "$loopback" ]; then
        requires "${members[0]}" curl
        for name in "${members[@]}"; do runs_under "$name" cuts.so; done
        return
    fi

    for name in "${hosts[@]}"; do
        [ -z "${owner[${address[$name]}]:-}" ] ||
            cannot "$name and ${owner[${address[$name]}]} share the address ${address[$name]}: packets between them cannot be distinguished"
        owner[${address[$name]}]=$name
    done
    for name in "$@"; do
        requires "$name" nft curl
        inside "$name" nft list tables >/dev/null 2>&1 || cannot "cannot run nft on $name: it needs root with CAP_NET_ADMIN"
    done
}
