/* Converts the Ingresses of networking.k8s.io/v1 and the objects that they refer to into routes. If two Ingresses
 * conflict, the older one wins. An error in one Ingress is reported as its problem and does not affect the others.
 * Pure. ingress.c calls this. */
#ifndef NETPROXY_INGRESS_MODEL_H
#define NETPROXY_INGRESS_MODEL_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "netproxy/ingress/backends.h"
#include "netproxy/ingress/host_owners.h"

#define INGRESS_CONTROLLER "keelson.io/ingress" /* spec.controller of our IngressClasses */

/* HAProxy reads a map in pieces of 16 KiB, and would parse the rest of a longer line as another entry. */
#define INGRESS_PATH_BYTES_MAX 8192

/* Stands for the paths that cannot be normalized. It is forbidden on each host that has a forbidden path. */
#define INGRESS_AMBIGUOUS_PATH "/.."

enum route_sort {
    ROUTE_EXACT,   /* the path is equal */
    ROUTE_PREFIX,  /* the path begins with these elements; stored with a final "/" */
    ROUTE_DEFAULT, /* no rule matches; it has no path */
};

struct route {
    enum route_sort sort;
    const char *host; /* "": any; ".example.com": one label before it; otherwise exact */
    const char *path;
    const char *backend; /* its name */
    const struct json *ingress;
};

/* A certificate and the hosts that it serves, which may include wildcards. */
struct certificate_use {
    const char *secret; /* "namespace/name" */
    const char **hosts;
    size_t host_count;
    const struct json *object; /* the Ingress or Gateway */
};

struct problem {
    const struct json *object; /* an Ingress, an IngressClass, a Gateway or an HTTPRoute */
    const char *reason, *message;
};

struct model_input {
    const struct json *const *ingresses, *const *classes; /* all of the cluster, in any order */
    size_t ingress_count, class_count;
    struct view view;
    const struct map *excluded; /* UID → reason, for the objects to omit; may be NULL */
};

struct model {
    struct arena arena;
    struct backends backends;
    struct host_owners owners; /* gateways_make fills it */
    struct route *routes;      /* unique by sort, host and path */
    struct certificate_use *certificates;
    const char **secure;        /* hosts, as in routes, that redirect HTTP to HTTPS */
    const struct json **served; /* the Ingresses of this controller */
    struct problem *problems;
    size_t route_count, certificate_count, secure_count, served_count, problem_count;
};

/* `*ret` borrows from the input's objects. Release it. */
void model_make(const struct model_input *in, struct model *ret);
void model_release(struct model *m);

/* Removes each certificate's hosts for which an older object of another namespace has one. */
void model_settle_certificates(struct model *m);
void model_problem(struct model *m, const struct json *object, const char *reason, const char *message);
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
