/* Counts how often each limit is reached. */
#include "common/base.h"

#include "apiserver/fields/limits.h"
#include "common/metrics.h"

#include <stdio.h>

static struct metric *counter_of(struct metrics *m, const char *limit)
{
    char name[96];
    (void)snprintf(name, sizeof name, "apiserver_limit_hits_total{limit=\"%s\"}", limit); /* names are short */
    return metrics_counter(m, name, "Times that a limit of the API server was reached.");
}

void limits_register(struct limit_metrics *l, struct metrics *m)
{
    static const char *const names[LIMIT_COUNT] = {
#define X(limit, name) [limit] = name,
        API_LIMITS(X)
#undef X
    };
    for (size_t i = LIMIT_NONE + 1; i < LIMIT_COUNT; i++)
        l->hits[i] = counter_of(m, names[i]);
#define X(limit, name) l->http2_hits[limit] = counter_of(m, name);
    HTTP2_LIMITS(X)
#undef X
}

void limit_hit(const struct limit_metrics *l, enum limit which) { metric_add(l->hits[which], 1); }
void limit_hit_http2(const struct limit_metrics *l, enum http2_limit which) { metric_add(l->http2_hits[which], 1); }
