# Finds outages in $work/successes, which is the output of outage_probe.js.
now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }

# Prints the longest time in seconds for which one of the clients had no success.
outage() { # from, until, clients
    awk -v from="$1" -v to="$2" -v clients="${*:3}" '
        function note(client, at) { if (at - last[client] > most) most = at - last[client]; last[client] = at }
        BEGIN { for (i = split(clients, list); i > 0; i--) last[list[i]] = from }
        $1 in last && $2 > from && $2 < to { note($1, $2) }
        END { for (client in last) note(client, to); printf "%.1f\n", most / 1000 }' "$work/successes"
}
has_served_since() { # time, clients
    local client
    for client in "${@:2}"; do
        [ "$(tac "$work/successes" | grep -m 1 "^$client " | cut -d' ' -f2)" -gt "$1" ] || return
    done
}
is_within() { [ "${2/./}" -le $(($1 * 10)) ]; } # seconds, the result of `outage`
are_steady() {                                  # clients
    local now
    now=$(now_ms)
    is_within 2 "$(outage $((now - 4000)) "$now" "$@")"
}
