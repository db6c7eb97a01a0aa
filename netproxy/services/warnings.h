/* Writes Warning Events about stored objects that netproxy cannot serve. An Event is named after the object's
 * version, so all nodes together create only one. netproxy.c, enforcer.c and dns_config.c call this. */
#ifndef NETPROXY_SERVICES_WARNINGS_H
#define NETPROXY_SERVICES_WARNINGS_H

#include "common/base.h"
#include "common/closing.h"
#include "common/kube/client/client.h"
#include "common/kube/object.h"
#include "common/list.h"

/* Embedded by its owner. */
struct warnings {
    struct env *env;
    struct kube_client *client;
    struct list postings;
    struct closing close;
};

struct warning {
    const char *api_version, *kind; /* type of the object, because the informers drop them */
    const char *reason, *message;
};

void warnings_init(struct warnings *w, struct env *env, struct kube_client *client);
void warnings_post(struct warnings *w, const struct object *about, const struct warning *warning);
/* Cancels the Events in flight. `closed` is called when none is left, perhaps within this call. */
void warnings_close(struct warnings *w, void (*closed)(void *arg), void *arg);

#endif
