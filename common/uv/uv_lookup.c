/* DNS lookups on libuv's thread pool; see uv_lookup.h. */
#include "common/base.h"
#include "common/uv/uv_lookup.h"

#include "common/mem.h"

#include <string.h>

struct uv_query {
    uv_getaddrinfo_t request;
    char *name;
    struct list link;    /* in the resolver, while further lookups may join it */
    struct list lookups; /* may be empty, because a running query cannot be stopped */
};

void uv_resolver_init(struct uv_resolver *r, uv_loop_t *uv)
{
    *r = (struct uv_resolver){.uv = uv};
    list_init(&r->queries);
}

void uv_resolver_release(struct uv_resolver *r)
{
    LIST_FOR_EACH(at, &r->queries)
    list_remove(at);
}

static int describe(const char *name, int status, struct err *reterr)
{
    return err_set(reterr, ERR_CONNECT, "lookup %s: %s", name,
                   status == UV_EAI_NONAME || status == 0 ? "no such host" : uv_strerror(status));
}

static void query_free(struct uv_query *q)
{
    mem_free(q->name);
    mem_free(q);
}

static void on_resolved(uv_getaddrinfo_t *request, int status, struct addrinfo *found)
{
    struct uv_query *q = container_of(request, struct uv_query, request);
    struct uv_ips ips = {.count = 0};
    for (const struct addrinfo *a = status == 0 ? found : NULL; a != NULL && ips.count < UV_LOOKUP_IPS_MAX;
         a = a->ai_next)
        if (uv_ip_name(a->ai_addr, ips.all[ips.count], sizeof ips.all[0]) == 0)
            ips.count++;
    uv_freeaddrinfo(found);

    struct err why;
    struct uv_lookup *l;
    (void)describe(q->name, status, &why); /* it is passed on only without an address */
    list_remove(&q->link);
    while ((l = LIST_FIRST(&q->lookups, struct uv_lookup, link)) != NULL) {
        list_remove(&l->link);
        l->query = NULL;
        l->done(l, &ips, ips.count > 0 ? NULL : &why);
    }
    query_free(q);
}

static struct uv_query *query_find(struct uv_resolver *r, const char *name)
{
    LIST_FOR_EACH(at, &r->queries)
    {
        struct uv_query *q = container_of(at, struct uv_query, link);
        if (strcmp(q->name, name) == 0)
            return q;
    }
    return NULL;
}

static int query_start(struct uv_resolver *r, const char *name, struct uv_query **ret, struct err *reterr)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct uv_query *q = NEW(struct uv_query);
    const int status = r->is_forbidden ? UV_EPERM : uv_getaddrinfo(r->uv, &q->request, on_resolved, name, NULL, &hints);
    if (status != 0) {
        query_free(q);
        return describe(name, status, reterr);
    }

    q->name = mem_strdup(name);
    list_init(&q->lookups);
    list_push_back(&r->queries, &q->link);
    *ret = q;
    return 0;
}

int uv_lookup_start(struct uv_resolver *r, struct uv_lookup *l, const char *name, struct err *reterr)
{
    ASSERT(l->query == NULL);
    l->query = query_find(r, name);
    const int rv = l->query != NULL ? 0 : query_start(r, name, &l->query, reterr);
    if (l->query != NULL)
        list_push_back(&l->query->lookups, &l->link);
    return rv;
}

void uv_lookup_cancel(struct uv_lookup *l)
{
    struct uv_query *q = l->query;
    if (q == NULL)
        return;

    l->query = NULL;
    list_remove(&l->link);
    if (list_empty(&q->lookups) && !list_empty(&q->link) && uv_cancel((uv_req_t *)&q->request) == 0)
        list_remove(&q->link);
}
