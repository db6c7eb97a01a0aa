/* The addresses of a pod or node as one string: "10.244.1.2", or "10.244.1.2,fd00:10:244:1::2" for dual-stack. Where
 * only one address fits, the first is used. */
#ifndef NODEAGENT_HOST_ADDRESSES_H
#define NODEAGENT_HOST_ADDRESSES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/mem.h"

#define ADDRESSES_TEXT_MAX 96

static inline struct slice addresses_first(const char *addresses)
{
    struct slice rest = slice_str(addresses);
    return slice_cut(&rest, ',');
}

/* "HOST:PORT", or "[HOST]:PORT" for IPv6. `host` may be a list of addresses. */
static inline const char *addresses_port(struct arena *arena, const char *host, int port)
{
    const struct slice one = addresses_first(host);
    const bool brackets = slice_find(one, ':') < one.size && one.data[0] != '[';
    return arena_printf(arena, "%s%.*s%s:%d", brackets ? "[" : "", SLICE_ARGS(one), brackets ? "]" : "", port);
}

static inline bool addresses_begin_with_ipv6(const char *addresses)
{
    return addresses[strcspn(addresses, ":,")] == ':';
}

/* Adds an address to a pod's, unless it is invalid or the pod has one of that family. A prefix length is dropped. */
void addresses_add(char addresses[ADDRESSES_TEXT_MAX], struct slice address, bool ipv6_first);

/* [{"ip":"10.244.1.2"},…] */
static inline struct json *addresses_list(struct json_doc *d, const char *addresses)
{
    struct json *list = json_new_array(d);
    for (struct slice rest = slice_str(addresses); rest.size > 0;) {
        struct json *one = json_new_object(d);
        json_set_string(d, one, "ip", slice_cut(&rest, ','));
        json_append(list, one);
    }
    return list;
}

#endif
