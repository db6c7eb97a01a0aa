/* The hosts' ports that no Service gets on the nodes' addresses, because the cluster or its operator needs them. */
#ifndef COMMON_KUBE_RESERVED_PORTS_H
#define COMMON_KUBE_RESERVED_PORTS_H

#include "common/base.h"
#include "common/kube/network_parts.h"

/* What the port is reserved for, or NULL. An empty protocol stands for any. */
static inline const char *reserved_port_purpose(int64_t number, struct slice protocol)
{
    static const struct {
        const char *protocol; /* NULL: all */
        int64_t first, last;
        const char *purpose;
    } rows[] = {
        {"TCP", 22, 22, "ssh"},
        {"TCP", 2379, 2381, "the store"},
        {"TCP", 6443, 6443, "the API"},
        {"UDP", 8472, 8472, "VXLAN"},
        {"TCP", DNS_ENDPOINT_METRICS_PORT, DNS_ENDPOINT_METRICS_PORT, "the cluster DNS"},
        {NULL, 10248, 10259, "keelson's components"},
        {"UDP", 51820, 51820, "WireGuard"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (rows[i].first <= number && number <= rows[i].last &&
            (protocol.size == 0 || rows[i].protocol == NULL || slice_is(protocol, rows[i].protocol)))
            return rows[i].purpose;
    return NULL;
}

#endif
