/* Visits all objects of a namespace, of one kind, or of the cluster, for blockers.c. It costs one count in the store
 * for each kind, and one time slice of each event-loop iteration. */
#ifndef APISERVER_SURVEY_H
#define APISERVER_SURVEY_H

#include "apiserver/request/request.h"

#define SURVEY_OBJECTS_MAX 50000
#define SURVEY_MS_MAX 2000

/* Embedded and zero-initialised. The caller sets the first members. */
struct survey {
    struct api_request *request; /* the survey runs while its client is connected */
    struct slice namespace;      /* empty: everywhere */
    const struct kind *only;     /* a storage version; NULL: every kind except Events, which expire */
    void (*see)(struct survey *s, const struct kind *k, const struct cached *o, struct slice json); /* borrowed */
    void (*done)(struct survey *s);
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
void survey_start(struct survey *s); /* calls `done` once, possibly at once, unless the survey is released first */
void survey_release(struct survey *s);

#endif
