/* Ingresses and what they name → where requests go: pure. Rules are those of networking.k8s.io/v1.
 *
 * Of two Ingresses that want the same the older one gets it. What is wrong with one of them is told as a problem of it
 * and leaves the others as they are. */
#ifndef NETPROXY_INGRESS_MODEL_H
#define NETPROXY_INGRESS_MODEL_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "netproxy/ingress/backends.h"

#define INGRESS_CONTROLLER "keelson.io/ingress" /* of IngressClasses that are ours */

/* HAProxy reads a map in pieces of 16 KiB and takes the rest of a longer line for another entry. */
#define INGRESS_PATH_BYTES_MAX 8192

enum route_sort {
    ROUTE_EXACT,   /* the path is just that */
    ROUTE_PREFIX,  /* it begins with these elements; "/" ends it */
    ROUTE_DEFAULT, /* no rule matches; without a path */
};

struct route {
    enum route_sort sort;
    const char *host; /* "": any; ".example.com": one label before it; else the very name */
    const char *path;
    const char *backend; /* its name */
};

/* A certificate for clients that ask for one of these hosts, "*.example.com" among them. */
struct certificate_use {
    const char *secret; /* "namespace/name" */
    const char **hosts;
    size_t host_count;
};

struct problem {
    const struct json *object; /* an Ingress, an IngressClass, a Gateway or an HTTPRoute */
    const char *reason, *message;
};

struct model_input {
    const struct json *const *ingresses, *const *classes; /* all of the cluster, in any order */
    size_t ingress_count, class_count;
    struct view view;
    const struct map *excluded; /* uid → reason of the objects to omit; may be NULL */
};

struct model {
    struct arena arena;
    struct backends backends;
    struct route *routes; /* no two of the same sort, host and path */
    struct certificate_use *certificates;
    const char **secure;        /* hosts, as in routes, whose requests by HTTP are sent to HTTPS */
    const struct json **served; /* the Ingresses that are ours */
    struct problem *problems;
    size_t route_count, certificate_count, secure_count, served_count, problem_count;
};

/* `*ret` borrows from the input's objects. Release it. */
void model_make(const struct model_input *in, struct model *ret);
void model_release(struct model *m);

/* If the object is among `excluded`, adds a problem and returns its message. Otherwise NULL. */
const char *model_excludes(struct model *m, const struct map *excluded, const struct json *object);
/* True for a DNS name, which may begin with "*.". HAProxy's files contain such names unquoted. */
bool model_is_host(struct slice s);

/* An array with room for one more element behind `count`. */
void *model_grown(void *array, size_t count, size_t size);
/* For qsort of objects (const struct json *): the oldest first, then by namespace and name. */
int model_by_age(const void *a, const void *b);

#endif
