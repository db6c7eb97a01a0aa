/* Runs the table of controllers: caches, a queue per controller, plans carried out. Exists while this process leads
 * or stands by. */
#ifndef CONTROLLERS_RUNTIME_H
#define CONTROLLERS_RUNTIME_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/env/steady_clock.h"
#include "common/kube/client/client.h"

#define CONTROLLER_TICK_MS 9000 /* between readings of the clock; a multiple of the election's period, to share its wakeup */

struct controller_runtime;

struct address_pool;
struct controller;
struct pod_networks;
struct signer;

/* All but the client may be missing; what is pointed to is borrowed for its life. */
struct controller_runtime_options {
    struct kube_client *client;
    struct slice root_ca;                    /* PEM; empty: none is published */
    const struct signer *signer;             /* NULL: nobody signs certificates */
    const struct address_pool *pool;         /* NULL: no load balancer gets an address */
    const struct pod_networks *pod_networks; /* NULL: nodes bring the addresses of their pods */
    int64_t finished_pods;                   /* how many stay; 0: 12 500 */
    unsigned node_grace_ms, node_startup_grace_ms; /* until a silent node is Unknown; 0: Kubernetes' defaults */
    struct steady_clock clock;               /* as the process has read it so far */
    bool stands_by;                          /* it only fills its caches, until controller_runtime_promote */
};

const struct controller *controller_at(size_t index); /* of the table; NULL past its end */

struct controller_runtime *controller_runtime_new(struct env *env, const struct controller_runtime_options *o);
/* Each controller starts when its caches have every change up to `version`. */
void controller_runtime_promote(struct controller_runtime *r, uint64_t version);
void controller_runtime_pause(struct controller_runtime *r, bool is_paused); /* no reconcile begins meanwhile */
void controller_runtime_trust(struct controller_runtime *r, struct slice root_ca); /* and looks at every object again */
/* Appends a line for each key for which a resync would write something or set a timer, although no change has queued it. That is
 * a fault in a controller's watches. It changes nothing, and takes as long as a resync: the simulations call it. */
void controller_runtime_audit(struct controller_runtime *r, struct buf *out);
void controller_runtime_metrics(const struct controller_runtime *r, struct buf *out);
/* Starts nothing more, cancels what is under way, then calls `closed`. */
void controller_runtime_close(struct controller_runtime *r, void (*closed)(void *arg), void *arg);

#endif
