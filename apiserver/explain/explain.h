/* The handlers of /keelson.io/v1/blockers and /keelson.io/v1/changes. core.c and the write path call them. */
#ifndef APISERVER_EXPLAIN_EXPLAIN_H
#define APISERVER_EXPLAIN_EXPLAIN_H

#include "common/base.h"

struct api_request;
struct blockers;
struct changes;
struct json;

void blockers_begin(struct api_request *r);
/* For a deletion that left `object`, which is in the request's document, in place. Adds a warning for each blocker that will
 * not clear by itself, then calls `after`, possibly at once. With `again`, the object was already terminating, and every
 * blocker is reported. */
void blockers_warn(struct api_request *r, const struct json *object, bool again, void (*after)(struct api_request *r));
void blockers_free(struct blockers *b);

void changes_begin(struct api_request *r);
void changes_free(struct changes *c);

#endif
