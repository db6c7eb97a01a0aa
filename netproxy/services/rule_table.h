/* The active rules of all Services, stored per Service. An update reports which rules have changed, and its cost
 * depends only on the size of that Service. Pure. netproxy.c updates it, and the backends read it. */
#ifndef NETPROXY_SERVICES_RULE_TABLE_H
#define NETPROXY_SERVICES_RULE_TABLE_H

#include "common/base.h"
#include "common/map.h"
#include "netproxy/services/model.h"

/* A zeroed struct is empty. */
struct rule_table {
    struct map services; /* "namespace/name" → struct rules * */
    struct map claims;   /* protocol, address and port → list of struct rule *, linked by `next_claim` */
};

/* `before` and `after` have the same protocol, address and port. Either may be NULL. They are borrowed for the call. */
typedef void rule_table_changed_fn(void *arg, const struct rule *before, const struct rule *after);

/* Replaces a Service's rules with the contents of `r`, which it takes; no rules: the Service is removed. If two
 * Services use one external address and port, the first by name gets it, and the next takes over when that one
 * leaves. Remaining endpoints keep their slots. */
void rule_table_put(struct rule_table *b, struct slice key, struct rules *r, rule_table_changed_fn *changed, void *arg);

/* Reports every active rule as new. */
void rule_table_each(const struct rule_table *b, rule_table_changed_fn *changed, void *arg);
void rule_table_release(struct rule_table *b);

#endif
