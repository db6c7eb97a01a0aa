# Accidents of installed hosts, and the remedies that `keelson doctor` prints for them. Sourced after hosts.bash.
built=$bin bin=$work/programs
mkdir "$bin" && ln -s "$built"/* "$bin" && cp --remove-destination "$built/keelson" "$bin" || fail "link the programs"

succeeds() { out=$(host "$@" 2>&1) || fail "h$1# keelson ${*:2}: $out"; } # host, arguments; sets `out`
is_refused() {                                                            # wanted extended regular expression, host, arguments
    out=$(host "${@:2}" 2>&1) && fail "h$2# keelson ${*:3} succeeds: $out"
    expect "h$2# keelson ${*:3}" "$1" "$out"
}
new_lines() { # host; sets `master` and `node`
    read -ra master <<<"$(host "$1" token --master | grep -oE 'join .*')"
    read -ra node <<<"$(host "$1" token | grep -oE 'join .*')"
}
use() { at=$1 KUBECONFIG=$work/$1/admin.kubeconfig; } # host
# Kills the command at the moment when it runs this program, once the file $only_after exists, if that is set.
killed_at() { # program, host, arguments
    printf '#!/bin/sh\n[ -e "%s" ] || exec "%s" "$@"\nread -r name </proc/$PPID/comm && [ "$name" = keelson ] && kill -9 $PPID\n' \
        "${only_after:-/}" "$built/$1" >"$bin/killer"
    chmod +x "$bin/killer" && mv "$bin/killer" "$bin/$1" || fail "replace $1"
    (host "${@:2}") >/dev/null 2>&1
    [ $? = 137 ] || fail "h$2# keelson ${*:3} was not killed"
    ln -sf "$built/$1" "$bin/$1"
}
# Requires the problem, and runs the first keelson command that doctor prints for this host.
follow_remedy() { # host, extended regular expression of the problem
    local words
    until_output 30 "doctor on h$1" "$2" host "$1" doctor
    out=$(host "$1" doctor 2>&1)
    refuse "doctor on h$1" "has exited unexpectedly|is stopped" "$out"
    read -ra words <<<"$(sed -n "s/^    on h$1: keelson //p" <<<"$out" | head -n 1)"
    succeeds "$1" "${words[@]}"
}
power_off() { # host; the supervisor goes first
    local member
    for member in $(jq -r '.members | reverse[].name' "$work/$1/cluster.json"); do succeeds "$1" kill "$member"; done
}
power_on() { # host
    local member
    for member in $(jq -r '.members[].name' "$work/$1/cluster.json"); do host "$1" start "$member" >/dev/null 2>&1; done
}
readdress() { # host, last number of its new address
    power_off "$1"
    on "$1" ip addr flush dev eth0 && on "$1" ip addr add "$network.$2/24" dev eth0 && on "$1" ip route add default via "$network.254" ||
        fail "a new address"
    power_on "$1"
}
masters_are() { # "NAME ADDRESS's last number" of each, sorted; all must respond and vote
    [ "$(host "$at" master list | awk 'NR > 1 { sub(/.*\./, "", $2); sub(/:.*/, "", $2); print $1, $2 ($3 ~ /^(no|joining)$/ ? "?" : "") }' | sort | xargs)" = "$1" ]
}
entries() { kubectl -n kube-system get configmap keelson-masters keelson-reserved-names keelson-reports -o 'jsonpath={.items[*].data}'; }
lacks_entries() { # extended regular expression
    local all
    all=$(entries) && ! grep -E "$1" <<<"$all"
}
