/* The component: runs the table of controllers while it holds the Lease. */
#ifndef CONTROLLERS_CONTROLLERS_H
#define CONTROLLERS_CONTROLLERS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "controllers/framework/address_pool.h"
#include "controllers/framework/pod_networks.h"
#include "controllers/framework/signer.h"

struct controllers;

struct controllers_options {
    struct kube_client *client; /* outlives it */
    const char *identity;       /* unique per process */
    struct slice root_ca;       /* PEM, copied; for kube-root-ca.crt; empty: none is published */
    const struct signer *signer; /* copied; NULL: nobody signs certificates */
    const struct address_pool *pool; /* copied; NULL: no load balancer gets an address */
    const struct pod_networks *pod_networks; /* copied; NULL: nodes bring the addresses of their pods */
    int64_t finished_pods;      /* how many stay; 0: 12 500 */
    unsigned node_grace_ms, node_startup_grace_ms; /* until a silent node is Unknown; 0: Kubernetes' defaults */
    unsigned lease_ms, renew_ms, retry_ms; /* of the leader's Lease; 0: see leader.h */
};

struct controllers *controllers_new(struct env *env, const struct controllers_options *o);
void controllers_trust(struct controllers *c, struct slice root_ca); /* from now on */
bool controllers_leads(const struct controllers *c);
void controllers_metrics(const struct controllers *c, struct buf *out); /* appends Prometheus text */
void controllers_audit(struct controllers *c, struct buf *out); /* for tests: appends the work that only a resync would find */
void controllers_close(struct controllers *c, void (*closed)(void *arg), void *arg);

#endif
