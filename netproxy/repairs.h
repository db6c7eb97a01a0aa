/* Restores the rules, routes, addresses and sysctls that another program has removed or changed. netproxy.c calls this. */
#ifndef NETPROXY_REPAIRS_H
#define NETPROXY_REPAIRS_H

#include "common/base.h"
#include "netproxy/netproxy.h"

/* Precedes every write of a table. `holder` may be NULL. */
void repairs_adopt_guards(const struct netproxy *n, const struct nft_holder *holder);
void repairs_inspect(struct timer *t); /* the timer `inspect`, which it starts again */

/* Callbacks for the parts that notice a loss themselves. `arg` is the struct netproxy. */
void repairs_note(void *arg, const char *what);
void repairs_reload_services(void *arg);

#endif
