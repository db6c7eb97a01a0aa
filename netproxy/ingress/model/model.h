/* Converts the Ingresses of networking.k8s.io/v1 and the objects that they refer to into routes. If two Ingresses
 * conflict, the older one wins. An error in one Ingress is reported as its problem and does not affect the others.
 * Pure. ingress.c calls this. */
#ifndef NETPROXY_INGRESS_MODEL_MODEL_H
#define NETPROXY_INGRESS_MODEL_MODEL_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/fair_share.h"
#include "common/mem.h"
#include "netproxy/ingress/model/backends.h"
#include "netproxy/ingress/model/certificates.h"
#include "netproxy/ingress/model/host_owners.h"
#include "netproxy/ingress/model/route_map.h"

#define INGRESS_CONTROLLER "keelson.io/ingress" /* spec.controller of our IngressClasses */
/* With this annotation set to "true" on one of them, each host belongs to one namespace. */
#define INGRESS_ISOLATES_ANNOTATION "keelson.io/isolate-hosts"
#define INGRESS_PATH_BYTES_MAX 8192
#define INGRESS_PATTERNS_MAX 1000 /* regular expressions of one namespace for one host */

enum route_sort {
    ROUTE_EXACT,       /* the path is equal */
    ROUTE_PREFIX,      /* the path with a final "/" begins with this text */
    ROUTE_PATTERN,     /* the path is a regular expression */
    ROUTE_DEFAULT,     /* no rule matches; it has no path */
    ROUTE_PASSTHROUGH, /* the TLS connections for the host; it has no path */
};

struct route {
    enum route_sort sort;
    const char *host; /* "": any; ".example.com": one label before it; otherwise exact */
    const char *path;
    size_t rank;      /* the length of the path in the Ingress */
    bool needs_slash; /* a request without the prefix's final "/" is redirected */
    bool is_nginx;    /* its class is that of ingress-nginx */
    const struct json *ingress;
    struct json *action; /* for the router */

    /* These are its guard. */
    const struct json *access; /* sources and logins; may be NULL */
    const struct client_check *client;
    int closed_status;        /* the response to all requests, because the guard cannot be enforced; 0: it can */
    bool has_login;           /* `access` has a password or an external service */
    bool is_challenge;        /* an ACME challenge, which needs no login */
    bool is_taken;            /* another namespace serves the path, so only the guard is left */
    bool yields;              /* an older route of another namespace has the host */
    const struct json *guard; /* for the router; guards_make sets it */
};

static inline bool route_is_guarded(const struct route *r)
{
    return r->access != NULL || r->client != NULL || r->closed_status != 0;
}

/* The client certificates that a host asks for. */
struct client_check {
    const char *options; /* for HAProxy's list of certificates */
    const char *ca;      /* identifies them */
    struct json *rule;   /* for the router */
};

/* A certificate and the hosts that it serves, which may include wildcards. */
struct certificate_use {
    const char *secret; /* "namespace/name" */
    const char **hosts;
    size_t host_count;
    const struct json *object; /* the Ingress or Gateway */
    unsigned door;             /* the port of a Gateway with its own address; 0: the shared ports */
    bool is_default;           /* it is the default at that door */
    const char *wildcard;      /* the listener's, if the hosts are the certificate's names further below it; or NULL */
};

/* The hosts of a domain that do not get its wildcard's certificate. */
struct wildcard_exceptions {
    const char **hosts;
    size_t count, capacity, bytes;
    bool is_full;
};

struct problem {
    const struct json *object; /* an Ingress, an IngressClass, a Gateway or a route */
    const char *reason, *message;
};

struct model_input {
    const struct json *const *ingresses, *const *classes; /* all of the cluster, in any order */
    size_t ingress_count, class_count;
    struct view view;
    /* UID → reason, for the objects to omit; may be NULL. Their guarded paths are closed. An empty reason omits those
     * too, for a configuration that is only checked. */
    const struct map *excluded;
    const struct json *addresses;            /* this controller writes them into the status of Ingresses; may be NULL */
    const struct certificates *certificates; /* for their names; may be NULL */
    const struct host_owners *owners;        /* from gateways_settle_hosts; NULL: no host has one */
};

struct model {
    struct arena arena;
    struct json_doc *doc;           /* holds the actions */
    struct route_map table, guards; /* sites_make completes them */
    struct backends backends;
    const struct host_owners *owners; /* those of the input */
    struct route *routes;             /* unique by sort, host and path, except those that are taken */
    struct route *orphans; /* the guarded paths of Ingresses that have lost their class, or lack their host */
    struct certificate_use *certificates;
    const struct json **served; /* the Ingresses of this controller */
    struct problem *problems;
    size_t route_count, orphan_count, certificate_count, served_count, problem_count;
    struct map tls_hosts;     /* "host namespace" → the oldest Ingress that asks for a redirect to HTTPS */
    struct map secure, plain; /* hosts, as in routes, that have that redirect; those that lack their wildcard's */
    struct map exceptions;    /* ".example.com" → struct wildcard_exceptions * */
    struct map excepted;      /* the hosts in those */
    struct map clients;       /* host, as in routes → const struct client_check * */
    struct map files;         /* name → const char *: CAs, and certificates for backends */
    struct map passwords;     /* user name in HAProxy's list → const char *, a hash of crypt(3) */
    bool reaches_outside;     /* a rule has a name or an address that is not a Service's */
};

/* A limited resource, of which a namespace may have as much as is still free. Zeroed but for the pool's capacity. */
struct shares {
    struct fair_pool pool;
    struct map claims; /* namespace → struct fair_claim *, in the model's arena */
};

/* `*ret` borrows from the input's objects. Release it. */
void model_make(const struct model_input *in, struct model *ret);
void model_add_claims(const struct model_input *in, struct host_owners *o); /* for the hosts that Ingresses name */
void model_release(struct model *m);

bool model_is_our_class(const struct json *class);
/* The Event for a host that the claim's object does not get. */
void model_report_host(struct model *m, const struct host_claim *c);
void model_add_use(struct model *m, struct certificate_use use);
/* Gives each host the certificate and the redirect of one namespace. The owners must be complete. */
void model_settle_tls(struct model *m);
/* The path, namespace and guard of a route, as the router reads them in a rule and in the table of guards. */
struct json *model_rule_of(struct model *m, const struct route *r);
void model_problem(struct model *m, const struct json *object, const char *reason, const char *message);
/* False: the amount exceeds the share of the object's namespace. */
bool model_charge(struct model *m, struct shares *s, const struct json *object, size_t amount);
const char *model_file(struct model *m, struct slice pem);       /* returns its name */
bool model_is_older(const struct json *a, const struct json *b); /* by at least a second */
/* If the object is among `excluded`, adds a problem and returns its message. Otherwise NULL. */
const char *model_excludes(struct model *m, const struct map *excluded, const struct json *object);
/* True for a DNS name, which may begin with "*.". HAProxy's files contain such names unquoted. */
bool model_is_host(struct slice s);

/* Returns the array with capacity for one more element after `count`. */
void *model_grown(void *array, size_t count, size_t size);
/* For qsort of objects (const struct json *): the oldest first, then by namespace and name. */
int model_by_age(const void *a, const void *b);

#endif
