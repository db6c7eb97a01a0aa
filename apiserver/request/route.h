/* Paths and query parameters to what is asked: resource or not, verb, names; and the Accept header. Pure. */
#ifndef APISERVER_ROUTE_H
#define APISERVER_ROUTE_H

#include "apiserver/cache/watch_cache.h"
#include "apiserver/fields/kind.h"
#include "apiserver/fields/status.h"
#include "common/base.h"
#include "common/env/http.h"

/* What is asked about the object that the path behind ROUTE_ABOUT_PREFIX names, instead of the object itself. */
#define ROUTE_ABOUT_PREFIX "/keelson.io/v1/"
enum route_about {
    ABOUT_NOTHING,  /* it is the object itself */
    ABOUT_BLOCKERS, /* "blockers": what holds up its deletion */
    ABOUT_CHANGES,  /* "changes": who changed which of its fields */
    ABOUT_DECISION, /* "decision": the scheduler's, of an event */
    ABOUT_ALL,      /* "metadata", with nothing behind it: that of all custom resources */
    ABOUT_MEMBERS,  /* "members", the same: those of the store */
};

/* A path that is not a resource has the verb of its method: get, post, put, patch, delete or options. */
enum route_verb {
    ROUTE_UNKNOWN,
    ROUTE_GET,
    ROUTE_LIST,
    ROUTE_WATCH,
    ROUTE_CREATE,
    ROUTE_UPDATE,
    ROUTE_PATCH,
    ROUTE_DELETE,
    ROUTE_DELETECOLLECTION,
    ROUTE_POST,
    ROUTE_PUT,
    ROUTE_OPTIONS
};

struct route {
    bool is_resource;
    enum route_about about; /* of who asks about an object it is wanted that he may get it: the rest is as for that */
    struct slice group, version, resource, namespace, name, subresource; /* borrowed from the path */
    bool nested;             /* the resource follows "namespaces/NAME/" in the path, which only a namespaced kind may */
    struct slice behind;     /* of a proxy: the path behind it with its '/', empty when there is none; borrowed too */
    const struct kind *kind; /* of a resource that exists; NULL otherwise */
    const struct subresource *sub; /* NULL: the object itself */
    enum route_verb verb;
};

const char *route_verb_name(const struct route *r); /* as in RBAC rules: "get", "deletecollection" */
static inline bool route_reads(const struct route *r)
{
    return r->verb == ROUTE_GET || r->verb == ROUTE_LIST || r->verb == ROUTE_WATCH;
}

/* Never fails: what no route fits has is_resource false. The kind is not looked for yet. */
void route_parse(const struct http_request *request, struct route *ret);
/* The kind that group, version and resource name, and with it the subresource. */
void route_set_kind(struct route *r, const struct kind *k);

/* How the client wants its answer. */
struct accepted {
    enum event_format format;
    bool table;
    bool yaml; /* JSON is YAML, too: only its name changes */
    bool stream;
};

/* ERR_NOT_ACCEPTABLE. `include` is the query's includeObject; `tables` false: what is asked for has no rows. */
int accept_parse(struct slice header, struct slice include, bool tables, struct accepted *ret, struct failure *f);

/* Does an Accept header name this media type, whatever its parameters? */
bool accept_names(struct slice header, const char *type);

/* True when an Accept header asks for aggregated discovery; *ret_version then is "v2" or "v2beta1". */
bool accept_aggregated(struct slice header, const char **ret_version);

#endif
