/* Resources that are in no row of resource.h: custom ones, learned from the apiserver's discovery while the controllers
 * run. Of them controllers see metadata only. */
#ifndef CONTROLLERS_ENGINE_LEARNED_H
#define CONTROLLERS_ENGINE_LEARNED_H

#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "controllers/framework/resource.h"

struct learned {
    struct resource resource; /* first: resources_at gives this */
    struct arena names;
    void *data;  /* whoever uses it */
    bool served; /* by the last answer */
};

struct learner_hooks {
    void (*came)(void *arg, struct learned *l);
    void (*went)(void *arg, struct learned *l); /* whose owner the callee becomes: learned_free */
    void *arg;
};

/* What a discovery document adds to what is known: rows that are new. Those of a server that does not answer stay.
 * Pure. ERR_BAD_REQUEST when it is none. */
struct learned_rows {
    struct learned **list;
    size_t count, capacity, left_out; /* left_out: beyond the bound of those that are watched */
    struct resources resources;
    struct buf silent; /* resources.silent */
};
int learned_read(struct learned_rows *rows, struct slice document, const struct learner_hooks *hooks);
void learned_free(struct learned *l);

struct learner;
struct learner *learner_new(struct env *env, struct kube_client *client,
                            const struct learner_hooks *hooks); /* and looks */
const struct learned_rows *learner_rows(const struct learner *l);
void learner_look(struct learner *l); /* something may have changed: soon, once for all who say so */
/* Nothing comes or goes any more; rows are the caller's, and `closed` frees nothing else. */
void learner_close(struct learner *l, void (*closed)(void *arg), void *arg);
void learner_free(struct learner *l);

#endif
