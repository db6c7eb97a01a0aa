/* Resolves DNS names with the system's resolver, for the connections of uv_net.c and http_pool.c. A query blocks one of
 * a few threads, so concurrent lookups of a name share it. */
#ifndef COMMON_UV_LOOKUP_H
#define COMMON_UV_LOOKUP_H

#include "common/base.h"
#include "common/err.h"
#include "common/list.h"

#include <uv.h>

#define UV_LOOKUP_IPS_MAX 4 /* further addresses of a name are ignored */

struct uv_ips {
    char all[UV_LOOKUP_IPS_MAX][INET6_ADDRSTRLEN]; /* in the resolver's order of preference */
    size_t count;
};

/* Embedded by the caller, and zeroed except for `done`. */
struct uv_lookup {
    /* Once, unless it is canceled, and never inside uv_lookup_start. `why` is NULL if there is an address. */
    void (*done)(struct uv_lookup *l, const struct uv_ips *ips, const struct err *why);
    struct uv_query *query; /* NULL: it is not in progress */
    struct list link;
};

struct uv_resolver {
    uv_loop_t *uv;
    struct list queries;
    bool is_forbidden; /* every lookup fails */
};

void uv_resolver_init(struct uv_resolver *r, uv_loop_t *uv);
void uv_resolver_release(struct uv_resolver *r); /* after every lookup has completed or was canceled */

/* ERR_CONNECT: the name is invalid or lookups are forbidden, and `done` does not follow. */
int uv_lookup_start(struct uv_resolver *r, struct uv_lookup *l, const char *name, struct err *reterr);
void uv_lookup_cancel(struct uv_lookup *l); /* does nothing unless it is in progress */

#endif
