/* The objects of a scenario's resources at one revision, and its expressions over them. Pure. */
#ifndef TOOLS_KEELSON_SCENARIO_WORLD_H
#define TOOLS_KEELSON_SCENARIO_WORLD_H

#include "common/base.h"
#include "common/map.h"
#include "raftstore/api/kv.h"
#include "tools/keelson/scenario/scenario.h"

/* Zero-initialised but for the scenario, and then with the kind and the group of each of its resources. */
struct world {
    const struct scenario *scenario;
    struct world_resource {
        struct slice kind, group; /* borrowed */
        struct map objects;       /* by their keys in the store */
    } resources[SCENARIO_RESOURCES_MAX];
};

/* One object's change. Release it before the world changes again. */
struct world_write {
    const char *verb; /* "create", "update" or "delete"; NULL: the key is none of the scenario's objects */
    const char *resource;
    struct slice author;
    const struct json *object, *old_object; /* either may be NULL */
    struct json_doc *old_doc;
};

/* ERR_FORMAT: it is one of the scenario's objects, but the store does not have it as JSON. */
int world_apply(struct world *w, const struct kv_event *event, struct world_write *ret, struct err *reterr);
void world_write_release(struct world_write *write);
/* Appends "update configmaps default/web". */
void world_write_describe(const struct world_write *write, struct buf *out);

/* False: `ret_why` is "is false" or gives the error. `write` is NULL for an expression without it. */
bool world_satisfies(const struct world *w, const struct cel_program *rule, const struct world_write *write,
                     struct err *ret_why);
/* Copies the objects: a list for each plural. */
struct json *world_snapshot(const struct world *w, struct json_doc *d);
void world_release(struct world *w);

#endif
