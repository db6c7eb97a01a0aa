/* A controller is a table row: what it watches, and one pure function from a view to a plan. `reconcile` is
 * level-triggered and idempotent; it reads `view`, writes `plan` and remembers nothing. */
#ifndef CONTROLLERS_CONTROLLER_H
#define CONTROLLERS_CONTROLLER_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/object.h"
#include "controllers/framework/view.h"

struct plan; /* plan.h: creates, updates, deletes, status writes and events a reconcile asks for */

typedef void controller_add_fn(void *arg, struct slice key);

struct controller_watch {
    const char *resource; /* "pods", "replicasets.apps"; "*": every one that is cached */
    /* Appends the keys to reconcile when `o` changed; NULL: the object's own key. An object that is gone, or was
     * another one, is told of as it was: look into the view. Of a resource that is not watched (resource.h) it is called
     * once after each list, with NULL, or with the object for which something was read. */
    void (*keys)(const struct view *v, struct object *o, controller_add_fn *add, void *arg);
    /* The same for a row that watches every cached resource: it needs to be told which. */
    void (*keys_of)(const struct view *v, const char *resource, struct object *o, controller_add_fn *add, void *arg);
    /* Does it matter that an object became this one? NULL: always. */
    bool (*matters)(const struct object *old, const struct object *new);
    bool gathers; /* its changes come in bursts for one key: in a crowded namespace the key waits for the rest */
    bool spare; /* the controller does its work also while this cache is not filled */
};

struct controller {
    const char *name;                       /* metric and log label */
    const struct controller_watch *watches; /* ends with a NULL resource */
    void (*reconcile)(const struct view *v, struct slice key, struct plan *plan);
    bool polls; /* it relies on its timer instead of watches for some changes, however long the timer is */
};

/* For a watch whose objects are only looked at. */
void controller_no_keys(const struct view *v, struct object *o, controller_add_fn *add, void *arg);

/* For a watch to which only matters that objects come and go. */
bool controller_never(const struct object *old, const struct object *new);

/* For a watch to which also matters that an object begins to terminate. */
bool controller_on_deletion(const struct object *old, const struct object *new);

/* For a watch to which only matters that the spec changes. */
bool controller_on_generation(const struct object *old, const struct object *new);

/* Adds the key of each object that a look through a cache calls it with; `adder` is a struct controller_adder. */
struct controller_adder {
    controller_add_fn *add;
    void *arg;
};
void controller_add_key(void *adder, struct object *o);

#endif
