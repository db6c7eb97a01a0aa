/* Rewrites all objects of a resource, as one action of a plan. Pure: the executor sends each request, and brings its
 * response. No cache takes part, so none can hide an object. */
#ifndef CONTROLLERS_FRAMEWORK_REWRITE_H
#define CONTROLLERS_FRAMEWORK_REWRITE_H

#include "common/base.h"
#include "common/err.h"

struct arena;
struct object;
struct resource;
struct rewrite;

#define MIGRATIONS "storageversionmigrations.storagemigration.k8s.io"
#define REWRITE_REFUSED "migration encountered unhandled error" /* in an error that no retry will end */
#define REWRITE_PAUSE_MS 1000

struct rewrite_request {
    const char *path, *accept;
    struct slice patch; /* a merge patch; empty: it is a GET */
};

enum rewrite_next { REWRITE_CONTINUES, REWRITE_PAUSES, REWRITE_IS_OVER };

/* It lives in `arena`, and ends early if `migration` is deleted. That began at the wall time `since_us`. */
struct rewrite *rewrite_new(struct arena *arena, const struct resource *r, const struct object *migration,
                            int64_t since_us);
const struct rewrite_request *rewrite_request(const struct rewrite *w);
enum rewrite_next rewrite_take(struct rewrite *w, int status, struct slice body, const struct err *why,
                               int64_t wall_us);
const struct err *rewrite_result(const struct rewrite *w); /* its code is 0 if all objects are rewritten */

#endif
