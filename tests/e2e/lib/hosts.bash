# Hosts that share nothing, for stories about installed clusters: each has a network namespace and a folder of its own, $work/N. Sourced
# after lib.sh by a story that has set `hosts`, their number; needs root.
needs containers
need_space_for_nodes
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
export KEELSON_IMAGES=$PWD/build/images
name=kh$$ # tests that run at the same time share /run/netns
mounts=() # by host: the process that holds its mount namespace
leave() {
    local i status=$?
    trap '' INT TERM
    for ((i = hosts; i > 0; i--)); do
        [[ $status =~ ^(0|77)$ ]] || tail -n 3 "$work/$i/logs/"* 2>/dev/null
        [ ! -e "$work/$i/cluster.json" ] ||
            confirmed on "$i" "$bin/keelson" down --break-quorum --dir "$work/$i" >/dev/null 2>&1 ||
            on "$i" "$bin/keelson" down --dir "$work/$i" >/dev/null # an older release has no such flag
        # An interrupted command may have kept `down` from running.
        ip netns pids "$name-$i" 2>/dev/null | xargs -r kill -9 2>/dev/null
        ip netns del "$name-$i" 2>/dev/null
        ip link del "$name.$i" 2>/dev/null
    done
    ip link del "$name" 2>/dev/null
    return "$status"
}
trap 'leave; cleanup' EXIT
on() { # host, command: in its network, and with the files of the machine as they are
    local host=$1
    shift
    [ -z "${mounts[host]:-}" ] || set -- --mount="/proc/${mounts[host]}/ns/mnt" --wdns="$PWD" "$@"
    nsenter --net="/run/netns/$name-$host" "$@"
}
confirmed() { # a command that runs keelson; adds --yes to `down`, unless the release is too old to ask
    [[ " $* " != *" down "* || $("$bin/keelson" help down) != *--yes* ]] || set -- "$@" --yes
    "$@"
}
host() { confirmed on "$1" "$bin/keelson" "${@:2}" --dir "$work/$1"; }
at=1 # the host where kubectl runs
kubectl() { quickly on "$at" "$kubectl_program" "$@"; }
# A request as kubectl's, of who $KUBECONFIG names as it is now, for a tenth of the processor time: stories that ask all the time use it.
request() { # path, further arguments of curl
    local files=$work/as.$at.${KUBECONFIG##*/} server part
    if [ ! "$files.ca" -nt "$KUBECONFIG" ]; then
        for part in certificate-authority:ca client-certificate:crt client-key:key; do
            sed -n "s/^ *${part%:*}-data: //p" "$KUBECONFIG" | base64 -d >"$files.${part#*:}"
        done
    fi
    server=$(sed -n 's/^ *server: //p' "$KUBECONFIG")
    on "$at" curl -sSf -m 20 -o /dev/null --cacert "$files.ca" --cert "$files.crt" --key "$files.key" "$server$1" "${@:2}"
}
write() { # number: into the ConfigMap `moving`
    request /api/v1/namespaces/default/configmaps/moving -X PATCH -H 'Content-Type: application/merge-patch+json' -d "{\"data\":{\"n\":\"$1\"}}"
}
stores() { [ "$(kubectl get componentstatuses 2>/dev/null | grep -c 'etcd.*"health":"true"')" = 3 ]; }
# These two need the test's function `store HOST ARGUMENT…`, which runs rsctl against that host's member.
store_leads() { [[ $(store "$1" endpoint status) == *", true, false, "* ]]; } # host
lead_store() {
    store_leads "$1" || { store "$1" move-leader "$(store "$1" endpoint status | awk -F', ' '{ print $2 }')" && false; }
}
# The receiver drops the packet, because a sender's own firewall would report that to TCP.
drop_packets() { # host, nft's condition
    local i mac from
    read -r _ _ mac _ < <(on "$1" ip -br link show eth0)
    for ((i = 1; i <= hosts; i++)); do
        from="ether saddr $mac"
        [ "$i" != "$1" ] || from=
        on "$i" nft "add table ip sick$1; add chain ip sick$1 in { type filter hook prerouting priority -400; }
            add rule ip sick$1 in iifname eth0 $from $2 drop" || return
    done
}
pass_packets() { # host
    local i
    for ((i = 1; i <= hosts; i++)); do on "$i" nft delete table ip "sick$1" || return; done
}
take_lines() { # what init has printed: `master` and `node`, the words that others join with
    read -ra master <<<"$(grep -oE 'join https.* --master$' <<<"$1")"
    read -ra node <<<"$(grep -E 'join https.*[^r]$' <<<"$1" | grep -oE 'join .*')"
    [ "${#master[@]}" = 7 ] && [ "${#node[@]}" -ge 6 ] || fail "the lines for other hosts: $1"
}

# Gives each host a mount namespace, with a directory of its own for the sockets of wireguard-go.
private_mounts() { # hosts
    local i
    for i in "$@"; do
        unshare -m --propagation slave sh -c 'mkdir -p /run/wireguard && mount -t tmpfs none /run/wireguard && exec sleep 7200' &
        mounts[i]=$!
        helpers+=("$!")
        until_true 5 "host $i has mounts of its own" grep -x sleep "/proc/$!/comm"
    done
}
# After private_mounts: what the host installs stays in overlays of its own.
private_system() { # host
    local directory layer
    for directory in /usr /etc /var/lib /var/cache /var/log; do
        layer=$work/layers/$1$directory
        mkdir -p "$layer"/{upper,work} && on "$1" mount -t overlay overlay -o "lowerdir=$directory,upperdir=$layer/upper,workdir=$layer/work" "$directory" ||
            fail "an overlay on $directory"
    done
}
# Moves host 3 to the subnet $far, behind host 4: a router that drops packets with pod addresses (table `strict`).
second_subnet() {
    far=${network/172.29/172.28}
    { ip link set "$name.3" netns "$name-4" && on 4 ip addr add "$far.254/24" dev "$name.3" && on 4 ip link set "$name.3" up &&
        on 3 ip addr flush dev eth0 && on 3 ip addr add "$far.3/24" dev eth0 && on 3 ip route add default via "$far.254" &&
        on 1 ip route add "$far.0/24" via "$network.4" && on 2 ip route add "$far.0/24" via "$network.4" &&
        on 4 sysctl -qw net.ipv4.ip_forward=1 &&
        on 4 nft "add table ip strict; add chain ip strict pass { type filter hook forward priority 0; }
            add rule ip strict pass ip saddr 10.244.0.0/16 counter drop; add rule ip strict pass ip daddr 10.244.0.0/16 counter drop"; } ||
        fail "a second subnet"
}
# A process in the network namespace of a pod, for programs that the demo image lacks: nsenter -n -t "$(pod_pid NAME)".
pod_pid() {
    local namespace
    namespace=$(kubectl exec "$1" -- readlink /proc/self/ns/net) || return
    # lsns prints nothing if any process exits while it reads.
    { find /proc/[0-9]*/ns/net -lname "net:?${namespace//[^0-9]/}?" 2>/dev/null || true; } |
        cut -d / -f 3 | sort -n | sed -n 1p
}

# A new network namespace inherits the machine's IPv4 settings, so each host gets those of a new Debian 13.
default_sysctls=(net.ipv4.ip_forward=0 net.ipv4.conf.{all,default,eth0}.route_localnet=0 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.{default,eth0}.rp_filter=2)
# The subnet's last number is this story's own among those that run beside it.
network=172.29.$((RANDOM % 250 + 1))
ip link add "$name" type bridge && ip addr add "$network.254/24" dev "$name" && ip link set "$name" up || fail "bridge $name"
for ((i = 1; i <= hosts; i++)); do
    { ip netns add "$name-$i" && ip link add "$name.$i" type veth peer name eth0 netns "$name-$i" && ip link set "$name.$i" master "$name" up &&
        ip -n "$name-$i" link set lo up && ip -n "$name-$i" addr add "$network.$i/24" dev eth0 && ip -n "$name-$i" link set eth0 up &&
        ip -n "$name-$i" route add default via "$network.254" && on "$i" sysctl -qw "${default_sysctls[@]}"; } || fail "host $i"
done
