/* What guards.c needs to know about the steps of Ingresses and routes. */
#ifndef TOOLS_KEELSON_UNDO_GUARDS_H
#define TOOLS_KEELSON_UNDO_GUARDS_H

#include "common/base.h"
#include "tools/keelson/undo/plan.h"

/* --- rules.c --- */

/* NULL: the object does not exist then. */
const struct json *undo_state_before(const struct undo_object *o);
const struct json *undo_state_after(const struct undo_object *o);
bool undo_has_rules(const struct undo_object *o); /* it is an Ingress or a route */
/* Whether writing `o` may open a guarded path until `later` is written. Both share a host. */
bool undo_is_too_early(const struct undo_object *o, const struct undo_object *later);

/* --- hosts.c --- */

struct undo_group {
    struct undo_object **items;
    size_t count, capacity;
    struct undo_object *strongest; /* by its hold */
};

/* Steps by the hosts that they have before or after the write. A zeroed index is empty. */
struct undo_hosts {
    struct map by_name;     /* exact name → struct undo_group */
    struct undo_group wide; /* those that may match any host */
    struct undo_group all;
};

typedef struct undo_object *undo_pick(const struct undo_group *g, const struct undo_object *o);

struct undo_object *undo_stronger(struct undo_object *a, struct undo_object *b); /* by its hold; accepts NULL */
void undo_hosts_add(struct undo_hosts *h, struct undo_object *o);
/* Returns the strongest step that `pick` finds in the groups that may share a host with `o`, or NULL. */
struct undo_object *undo_hosts_find(const struct undo_hosts *h, const struct undo_object *o, undo_pick *pick);
void undo_hosts_release(struct undo_hosts *h);

#endif
