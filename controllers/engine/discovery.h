/* Finds the resources that have no row in resource.h, such as custom resources, in the API server's discovery
 * document. Controllers see only their metadata. runtime.c calls it. */
#ifndef CONTROLLERS_ENGINE_DISCOVERY_H
#define CONTROLLERS_ENGINE_DISCOVERY_H

#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "controllers/framework/resource.h"

struct discovered {
    struct resource resource; /* must be first: resources_at returns it */
    struct arena names;
    void *data;  /* for the caller's use */
    bool served; /* listed in the last response */
};

struct resource_discovery_hooks {
    void (*added)(void *arg, struct discovered *l);
    void (*removed)(void *arg, struct discovered *l);   /* the callee takes the row and calls discovered_free */
    void (*covered)(void *arg, struct slice namespace); /* it has left `resources.awaiting` */
    void *arg;
};

/* The discovered rows. discovered_read updates them from a discovery document, and keeps those of a server that does
 * not respond. It is pure, and returns ERR_BAD_REQUEST for an invalid document. */
struct discovered_rows {
    struct discovered **list;
    size_t count, capacity, left_out; /* left_out: beyond the limit of watched resources */
    bool loaded;                      /* a document has been read */
    struct resources resources;
    struct buf silent; /* resources.silent */
};
int discovered_read(struct discovered_rows *rows, struct slice document, const struct resource_discovery_hooks *hooks);
void discovered_free(struct discovered *l);

struct resource_discovery;
struct resource_discovery *resource_discovery_new(struct env *env, struct kube_client *client,
                                                  const struct resource_discovery_hooks *hooks); /* and looks */
const struct discovered_rows *resource_discovery_rows(const struct resource_discovery *l);
void resource_discovery_refresh(struct resource_discovery *l); /* repeats discovery soon; calls are coalesced */
/* Keeps a terminating namespace in `resources.awaiting` until a request from after this call has succeeded. */
void resource_discovery_cover(struct resource_discovery *l, struct slice namespace);
/* No hook is called after this. The rows stay the caller's, and `closed` frees nothing else. */
void resource_discovery_close(struct resource_discovery *l, void (*closed)(void *arg), void *arg);
void resource_discovery_free(struct resource_discovery *l);
bool resource_discovery_is_due(const struct resource_discovery *l); /* a refresh has not completed yet */

#endif
