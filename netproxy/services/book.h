/* The rules of all services as they are in force, kept service by service: putting one in tells which rules changed and
 * costs what that service is large, whatever else there is. Pure. */
#ifndef NETPROXY_SERVICES_BOOK_H
#define NETPROXY_SERVICES_BOOK_H

#include "common/base.h"
#include "common/map.h"
#include "netproxy/services/model.h"

/* Zero-initialised is empty. */
struct book {
    struct map services; /* "namespace/name" → struct rules * */
    struct map claims; /* protocol, address and port → the first of struct rule *; the others follow by `next_claim` */
};

/* `before` and `after` are of one protocol, address and port; either may be NULL. Borrowed for the call. */
typedef void book_changed_fn(void *arg, const struct rule *before, const struct rule *after);

/* Takes the content of `r`, the service's rules now; none: it is gone. Two services may claim one external address and
 * port: the first by name has it, and another gets it when that one leaves. Endpoints that stay keep their place among
 * those of the rule. */
void book_put(struct book *b, struct slice key, struct rules *r, book_changed_fn *changed, void *arg);

/* Every rule that is in force, as if it were new. */
void book_each(const struct book *b, book_changed_fn *changed, void *arg);
void book_release(struct book *b);

#endif
