/* Visits all objects of a namespace, of one kind, or of the cluster, for blockers.c. It costs one count in the store
 * for each kind, and one time slice of each event-loop iteration. */
#ifndef APISERVER_EXPLAIN_OBJECT_WALK_H
#define APISERVER_EXPLAIN_OBJECT_WALK_H

#include "apiserver/request/request.h"

#define OBJECT_WALK_OBJECTS_MAX 50000
#define OBJECT_WALK_MS_MAX 2000

/* Embedded and zero-initialised. The caller sets the first members. */
struct object_walk {
    struct api_request *request; /* the walk runs while its client is connected */
    struct slice namespace;      /* empty: everywhere */
    const struct kind *only;     /* a storage version; NULL: every kind except Events, which expire */
    void (*see)(struct object_walk *s, const struct kind *k, const struct cached *o, struct slice json); /* borrowed */
    void (*done)(struct object_walk *s);
    bool cut;        /* valid in `done`: a limit was reached, or a cache did not sync */
    bool restricted; /* the caller may not list some kinds, which are skipped; set whether they have objects or not */

    /* The kinds before `counted` are counted. The first `found` of them have objects, and the others are released. */
    struct registry_entry **kinds;
    size_t kind_count, counted, found, at;
    struct cached **objects;
    size_t object_count, object_next, seen;
    struct cache_wait wait;
    struct deferred turn;
    uint64_t began_ms;
};
void object_walk_start(
    struct object_walk *s); /* calls `done` once, possibly at once, unless the walk is released first */
void object_walk_release(struct object_walk *s);

#endif
