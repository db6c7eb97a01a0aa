/* Checks the steps of a plan against each other, and against the live objects that the plan does not name. The archive
 * cannot show those: it omits what controllers create, and the deletions that they have only begun. Pure. */
#ifndef TOOLS_KEELSON_UNDO_GUARDS_H
#define TOOLS_KEELSON_UNDO_GUARDS_H

#include "common/base.h"
#include "tools/keelson/undo/plan.h"

/* The live objects near a plan. Each has only its resource, namespace and name, and its metadata in `live`.
 * A pod also has "claims" there, whose keys are the names of its claims. */
struct undo_neighbors {
    struct json_doc *doc;
    struct arena memory;
    struct map objects;  /* UID → struct undo_object */
    struct map unlisted; /* resource or group → why it could not be listed */
    struct buf failures; /* a line for each of those that has failed with an unexpected error */
};

void undo_neighbors_reset(struct undo_neighbors *n); /* also initializes a zeroed one */
void undo_neighbors_release(struct undo_neighbors *n);
/* `resource` must outlive `n`. The item is copied. */
void undo_neighbors_add(struct undo_neighbors *n, const char *resource, struct slice version, struct slice kind,
                        const struct json *item);

/* An object that the garbage collector has yet to delete because of a chosen change, or NULL. */
const struct undo_object *undo_find_doomed(const struct undo_plan *p, const struct undo_neighbors *n);
/* Gives a conflict to each deletion that takes along an object that the plan leaves, and to each write whose namespace,
 * CRD, owner or claim does not return. It may be repeated after a step has failed. */
void undo_guard(struct undo_plan *p, const struct undo_neighbors *n);

#endif
