/* Enables IP forwarding, which a node needs for node ports and load balancer addresses even without pods. Pure.
 * host_settings.c runs the script. */
#ifndef NETPROXY_SERVICES_FORWARDING_H
#define NETPROXY_SERVICES_FORWARDING_H

/* For sh. An interface that forwards IPv6 ignores router advertisements unless accept_ra is 2, and the host would lose
 * its default route. Pods must not become its routers, so their interfaces are left out. */
#define FORWARDING_IPV6_SCRIPT                                                                                         \
    "cd /proc/sys/net/ipv6/conf && on=$(cat all/forwarding) || exit\n"                                                 \
    "[ $on = 0 ] || exit 0\n"                                                                                          \
    "for device in *; do\n"                                                                                            \
    "    case $device in all | default | lo | cni0 | veth* | keelson-*) continue ;; esac\n"                            \
    "    [ $(cat \"./$device/forwarding\")$(cat \"./$device/accept_ra\") = 01 ] && echo 2 >\"$device/accept_ra\"\n"    \
    "done\n"                                                                                                           \
    "echo 1 >all/forwarding\n"

#define FORWARDING_IPV4_SCRIPT "echo 1 >/proc/sys/net/ipv4/ip_forward"

#endif
