/* The range of node ports, for the API server's flag and the cluster's setting. */
#ifndef COMMON_KUBE_NODE_PORTS_H
#define COMMON_KUBE_NODE_PORTS_H

#include "common/base.h"
#include "common/decimal.h"

#define NODE_PORTS_DEFAULT "30000-32767"
#define NODE_PORTS_RULE "must be a range of ports from 1 to 65535, such as " NODE_PORTS_DEFAULT

struct node_ports {
    int64_t first, last;
};

/* Reads Kubernetes' three forms: "PORT", "FIRST-LAST" and "FIRST+OFFSET". */
static inline bool node_ports_read(struct slice text, struct node_ports *ret)
{
    const bool has_offset = slice_find(text, '+') < text.size;
    const int64_t first = decimal_parse(slice_cut(&text, has_offset ? '+' : '-'), UINT16_MAX);
    const int64_t second = text.data == NULL ? first : decimal_parse(text, UINT16_MAX);
    const int64_t last = has_offset ? first + second : second;
    if (first < 1 || last < first || last > UINT16_MAX)
        return false;

    *ret = (struct node_ports){first, last};
    return true;
}

#endif
