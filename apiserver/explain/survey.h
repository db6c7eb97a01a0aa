/* A look at all objects of a namespace, of one kind, or of everything, for who has to explain something about them. It
 * costs the store a count for each kind, and each loop turn a share of its time. */
#ifndef APISERVER_SURVEY_H
#define APISERVER_SURVEY_H

#include "apiserver/request/request.h"

#define SURVEY_OBJECTS_MAX 50000
#define SURVEY_MS_MAX 2000

/* Embedded, zero-initialised; the first members are set by who begins it. */
struct survey {
    struct api_request *request; /* it goes on while somebody waits for its answer */
    struct slice namespace;      /* empty: everywhere */
    const struct kind *only;     /* as it is stored; NULL: every kind but events, which expire */
    void (*see)(struct survey *s, const struct kind *k, const struct cached *o, struct slice json); /* borrowed */
    void (*done)(struct survey *s);
    bool cut;        /* valid in done: it met a bound, or some cache could not be filled */
    bool restricted; /* the caller may not list every kind, and the others are left out; set whether they have objects
                        or not */

    /* Counted are those before `counted`; of them the first `found` have objects there, and the others are given back.
     */
    struct registry_entry **kinds;
    size_t kind_count, counted, found, at;
    struct cached **objects;
    size_t object_count, object_next, seen;
    struct cache_wait wait;
    struct deferred turn;
    uint64_t began_ms;
};
void survey_start(struct survey *s); /* `done` is called once, perhaps at once, unless it is released before */
void survey_release(struct survey *s);

#endif
