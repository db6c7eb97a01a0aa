/* The node's one copy of each API object that its pods use. pod_data.c calls it.
 *
 * A reader takes a ticket, and gets the result of a request that was sent after that. So it sees every earlier change,
 * which a watched copy could not promise. All readers that wait share the next request. A request goes on when they
 * stop waiting, so a slow link never repeats a download. */
#ifndef NODEAGENT_POD_SHARED_OBJECTS_H
#define NODEAGENT_POD_SHARED_OBJECTS_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "common/list.h"
#include "common/map.h"

/* Immutable and reference-counted. */
struct object_copy {
    size_t references;
    struct json_doc *doc;
    struct json *tree;
    size_t bytes;     /* size of the response */
    uint64_t sent_ms; /* start of its request; monotonic */
};

/* Zero-initialised but for `client`. It owns memory only while objects are held. */
struct shared_objects {
    struct kube_client *client;
    struct map objects; /* path and body → struct shared_object */
    uint64_t ticket;    /* the last one */
};

struct object_source {
    const char *path;
    const char *body;  /* makes it a POST, as for a token; "": a GET */
    bool is_versioned; /* its content is fetched again only if `metadata.resourceVersion` in the tree is outdated */
    int (*parse)(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr);
};

/* To stop waiting, remove the link and undefer `wake`. */
struct object_waiter {
    struct list link;
    struct deferred wake;
};

struct shared_object;

uint64_t shared_objects_ticket(struct shared_objects *all);

struct shared_object *shared_object_hold(struct shared_objects *all, const struct object_source *source);
void shared_object_release(struct shared_object *o); /* the last holder drops the copy and the request; NULL is fine */

void shared_object_fetch(struct shared_object *o, uint64_t ticket);
void shared_object_check(struct shared_object *o, uint64_t ticket); /* the same, but it stops before any download */
void shared_object_await(struct shared_object *o, struct object_waiter *w); /* wakes it after the next result */

bool shared_object_has_result(const struct shared_object *o, uint64_t ticket);
int shared_object_status(const struct shared_object *o, struct err *reterr); /* the last result, as for kube_call */
/* A new reference to the copy, if it was current at some time after the ticket. Otherwise NULL. */
struct object_copy *shared_object_copy(const struct shared_object *o, uint64_t ticket);
void object_copy_unref(struct object_copy *c); /* NULL is fine */

#endif
