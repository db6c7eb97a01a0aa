/* Makes the keys of pods' certificates outside the event loop, one at a time: an RSA key can take seconds, and DNS
 * lookups use the same threads. certificate_request.c calls it. */
#ifndef NODEAGENT_WORKER_POD_KEYS_H
#define NODEAGENT_WORKER_POD_KEYS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/list.h"

struct key_job;

struct pod_keys {
    struct env *env;
    struct list waiting;
    struct key_job *job; /* NULL: none runs */
};

struct pod_key_order {
    const char *type; /* borrowed until `done` */
    /* Once, unless the order is canceled. The arguments are borrowed results of pki_pod_key_make. */
    void (*done)(struct pod_key_order *o, struct slice key, struct slice request, const struct err *why);
    struct list link; /* private */
};

void pod_keys_init(struct pod_keys *k, struct env *env);
void pod_keys_order(struct pod_keys *k, struct pod_key_order *o);
void pod_keys_cancel(struct pod_keys *k, struct pod_key_order *o); /* the order is open */
void pod_keys_release(struct pod_keys *k);                         /* no order is open; a running job frees itself */

#endif
