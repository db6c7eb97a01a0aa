/* The authenticated user of a request. It is in this directory because kinds record their creator (`stamp_user`). */
#ifndef APISERVER_FIELDS_USER_H
#define APISERVER_FIELDS_USER_H

#include "common/base.h"
#include "common/encoding/json.h"

/* As many as a request may have headers. */
#define USER_GROUPS_MAX 16384

struct pending_webhooks;
struct basis;

struct user {
    struct slice name, uid;
    struct slice address; /* "host:port" of the connection that presented its certificate; empty for other users */
    struct slice *groups; /* grown by user_add_group */
    size_t group_count;
    const struct json *extra;     /* an object of lists of strings; NULL: none */
    const struct json *audiences; /* a service account token's list or string; NULL: only this API server */
    const struct json *remarks;   /* audit annotations about the credential; NULL: none */
    struct pending_webhooks
        *asked; /* the request's webhook responses (request/pending_webhooks.h); NULL: webhooks are not called */
    struct basis *basis; /* records what the authorizers read for the request (cache/basis.h) */
};

/* The list is allocated in `d`. Copies of a user share it, so only one copy may add groups. Groups beyond
 * USER_GROUPS_MAX are dropped: a caller whose list may be longer must reject it first. */
void user_add_group(struct user *u, struct json_doc *d, struct slice group);
/* Adds a value that came in a header. `name` is the rest of the header's name. Returns the key, which lives in `d`. */
struct slice user_add_extra(struct json_doc *d, struct json *extra, struct slice name, struct slice value);
bool user_in_group(const struct user *u, struct slice group);
struct json *user_groups(const struct user *u, struct json_doc *d); /* as a JSON array */

#endif
