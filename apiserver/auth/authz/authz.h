/* Authorization, for core.c and for handlers that check further permissions. The modes (modes.h) run in their order.
 * The default modes are Node (node_authz.h) and RBAC (rbac.h), which includes a fixed table for the system's own
 * users. */
#ifndef APISERVER_AUTHZ_H
#define APISERVER_AUTHZ_H

#include "apiserver/fields/status.h"
#include "apiserver/fields/user.h"
#include "apiserver/request/pending_webhooks.h"
#include "apiserver/request/route.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/env/net.h"

struct json;
struct json_doc;
struct selector;

/* The user of a client certificate: the CN is the name, and each O is a group. Without a certificate:
 * system:anonymous. Borrows from `peer`. */
void user_from_peer(const struct net_peer *peer, struct json_doc *d, struct user *ret);

/* What a caller wants to do. */
struct attributes {
    bool is_resource;
    struct slice verb, group, version, resource, subresource, namespace, name, path;
    struct slice selected_node;             /* the spec.nodeName that the field selector requires; empty: none */
    const struct selector *fields, *labels; /* a collection request's selectors, for the webhook; NULL: none */
};
/* "pods/log" */
void attributes_resource(const struct attributes *a, struct buf *out);

/* Checks only the fixed table. */
bool authz_system(const struct user *u, const struct attributes *a);

#define AUTHZ_MODES_MAX 32
struct mode {
    const struct mode_type *type;
    struct access_webhook *webhook; /* NULL unless the type is Webhook */
};

struct modes {
    struct mode of[AUTHZ_MODES_MAX];
    size_t count;
    struct json_doc *doc; /* holds the strings of the webhooks; may be NULL */
};

struct rbac;
struct node_authz;
struct authorizer {
    struct rbac *rbac;
    struct node_authz *nodes;
    struct modes modes; /* borrowed */
};

enum decision {
    DECISION_NONE, /* no opinion: the next mode runs; after the last one, the request is denied */
    DECISION_YES,
    DECISION_NO,
    DECISION_LATER, /* a webhook's response is pending */
};

/* The details of a decision. Zero-initialised; released after use. */
struct ruling {
    struct buf reason, error;
    bool pod_network; /* the caller may read only that part of pods (fields/print/pod_network.h) */
    bool brief;       /* input: the reason for an approval is not needed */
};
void ruling_reason(struct ruling *r, struct slice reason); /* appends, unless it is empty */
void ruling_release(struct ruling *r);

/* `reason` (may be NULL) gets the mode's reason, if it gives one. Also false while a webhook's response is pending:
 * a request that is then rejected restarts when the response arrives. */
bool authorizer_allows(const struct authorizer *z, const struct user *u, const struct attributes *a,
                       struct buf *reason);
/* The same for the verb "get" or "list", which endpoints ask before they show other objects. `k` NULL: every kind. An
 * empty namespace or name: all. */
bool authorizer_may_read(const struct authorizer *z, const struct user *u, const char *verb, const struct kind *k,
                         struct slice namespace, struct slice name);
/* 0, ERR_FORBIDDEN with Kubernetes' message, or ERR_INTERNAL if a mode failed and no later one decided. A list or
 * watch whose field selector requires a name is authorized for that name. */
int authorize(const struct authorizer *z, const struct user *u, const struct route *r, const struct http_request *q,
              struct ruling *ruling, struct failure *f);
/* The same with another verb than the request's own. */
int authorize_verb(const struct authorizer *z, const struct user *u, const struct route *r,
                   const struct http_request *q, const char *verb, struct ruling *ruling, struct failure *f);

#endif
