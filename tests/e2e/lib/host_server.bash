# A server of a host on all its addresses, which a load balancer's address must not expose. Sourced after lib.sh.
# shellcheck shell=bash
start_host_server() { # network namespace
    nsenter --net="/run/netns/$1" python3 -m http.server --bind :: --directory /var/empty 8022 >/dev/null 2>&1 &
    helpers+=("$!")
}
reaches() { curl -gs -m 2 -o /dev/null "http://$1:8022"; } # an IPv6 address needs its brackets
is_rejected() {
    reaches "$1"
    [ $? = 7 ]
}
