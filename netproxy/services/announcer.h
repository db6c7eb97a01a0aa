/* The addresses of load balancers that this node answers for: the controllers elect a node for each, and name it on the
 * Service. The address is made one of this machine, which then answers who asks for it on the network, and the
 * neighbours are told. */
#ifndef NETPROXY_SERVICES_ANNOUNCER_H
#define NETPROXY_SERVICES_ANNOUNCER_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct announcer;

/* `announce` tells the neighbours (common/uv/uv_arp.h); the name is copied. */
struct announcer *announcer_new(struct env *env, const char *node_name,
                                int (*announce)(const char *address, struct err *reterr));
/* What the Service `key` is now; NULL: it is gone. Nothing is done before announcer_sync. */
void announcer_put(struct announcer *a, struct slice key, const struct json *service);
/* Every Service is known: the machine's addresses follow from now on, those included that an earlier proxy has left. */
void announcer_sync(struct announcer *a);
size_t announcer_held(const struct announcer *a);
/* The addresses stay, as the rules do. */
void announcer_close(struct announcer *a, void (*closed)(void *arg), void *arg);

/* Pure: the address of `service` that the node answers for; data NULL: none. */
struct slice announced_address(const struct json *service, struct slice node_name);

#endif
