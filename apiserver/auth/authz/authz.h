/* Who a caller is and what it may do: the authorization modes (modes.h) are asked in their order. Where nothing else is
 * said these are the rules of nodes (node_authz.h) and RBAC (rbac.h), to which a fixed table for the system's own users
 * belongs. */
#ifndef APISERVER_AUTHZ_H
#define APISERVER_AUTHZ_H

#include "apiserver/fields/status.h"
#include "apiserver/fields/user.h"
#include "apiserver/request/asked.h"
#include "apiserver/request/route.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/env/net.h"

struct json;
struct json_doc;
struct selector;

/* A client certificate: its CN, and every O a group. Without one: system:anonymous. Borrows from `peer`. */
void user_from_peer(const struct net_peer *peer, struct json_doc *d, struct user *ret);

/* What a caller wants to do. */
struct attributes {
    bool is_resource;
    struct slice verb, group, version, resource, subresource, namespace, name, path;
    struct slice selected_node; /* that a list's or a watch's field selector demands of spec.nodeName; empty: none */
    const struct selector *fields,
        *labels; /* of a list, a watch or a deletion of many, as a webhook is told; NULL: none */
};
/* "pods/log" */
void attributes_resource(const struct attributes *a, struct buf *out);

/* The fixed table alone. */
bool authz_system(const struct user *u, const struct attributes *a);

#define AUTHZ_MODES 5
struct mode;
struct modes {
    const struct mode *of[AUTHZ_MODES];
    size_t count;
};

struct rbac;
struct node_authz;
struct webhook;
struct authorizer {
    struct rbac *rbac;
    struct node_authz *nodes;
    struct webhook *webhook;     /* of the mode Webhook; NULL: it is not among the modes */
    const char *webhook_version; /* of the reviews that it gets */
    struct modes modes;
};

enum decision {
    DECISION_NONE, /* no opinion: the next mode is asked; after the last, no */
    DECISION_YES,
    DECISION_NO,
    DECISION_LATER, /* an answer is missing */
};

/* What is said beside a decision. Zero-initialised; released after use. */
struct ruling {
    struct buf reason, error;
    bool unsure;      /* a newer cache of pods may answer otherwise */
    bool pod_network; /* the caller may read only that part of pods (fields/pod_network.h) */
    bool brief;       /* set before: nobody wants to know why something is allowed */
};
void ruling_reason(struct ruling *r, struct slice reason); /* one more, where it is not empty */
void ruling_release(struct ruling *r);

/* `reason` (may be NULL) gets why, where somebody says so. False as well where an answer is missing: a request that is
 * refused then is decided again once it has come. */
bool authorizer_allows(const struct authorizer *z, const struct user *u, const struct attributes *a,
                       struct buf *reason);
/* The same for the verb "get" or "list", which endpoints ask before they show other objects. `k` NULL: every kind. An
 * empty namespace or name: all. */
bool authorizer_may_read(const struct authorizer *z, const struct user *u, const char *verb, const struct kind *k,
                         struct slice namespace, struct slice name);
/* 0, or ERR_FORBIDDEN with Kubernetes' text, or ERR_INTERNAL: nobody allows it, and somebody could not be asked. A list
 * or a watch whose field selector demands a name is one of that object. */
int authorize(const struct authorizer *z, const struct user *u, const struct route *r, const struct http_request *q,
              struct ruling *ruling, struct failure *f);

#endif
