/* Parses the method, path and query of a request into a route, and parses the Accept header. core.c calls these.
 * Pure. */
#ifndef APISERVER_ROUTE_H
#define APISERVER_ROUTE_H

#include "apiserver/cache/watch_cache.h"
#include "apiserver/fields/kind.h"
#include "apiserver/fields/status.h"
#include "common/base.h"
#include "common/env/http.h"

/* Paths with this prefix ask for information about an object instead of the object itself. */
#define ROUTE_ABOUT_PREFIX "/keelson.io/v1/"
enum route_about {
    ABOUT_NOTHING,  /* the object itself */
    ABOUT_BLOCKERS, /* "blockers": what blocks its deletion */
    ABOUT_CHANGES,  /* "changes": its history of changes */
    ABOUT_DECISION, /* "decision": the scheduler's decision of an Event */
    ABOUT_ALL,      /* "metadata", without an object path: all custom resources */
    ABOUT_MEMBERS,  /* "members", without an object path: the store's members */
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
    enum route_about about; /* the other members describe a get of the object, which is what is authorized */
    struct slice group, version, resource, namespace, name, subresource; /* borrowed from the path */
    bool nested;             /* the resource follows "namespaces/NAME/", which is valid only for a namespaced kind */
    struct slice behind;     /* for a proxy: the rest of the path with its '/', or empty; borrowed */
    const struct kind *kind; /* NULL unless the resource exists */
    const struct subresource *sub; /* NULL: the object itself */
    enum route_verb verb;
};

const char *route_verb_name(const struct route *r); /* as in RBAC rules: "get", "deletecollection" */
static inline bool route_reads(const struct route *r)
{
    return r->verb == ROUTE_GET || r->verb == ROUTE_LIST || r->verb == ROUTE_WATCH;
}

/* Never fails: any other path has is_resource false. The kind is not looked up yet. */
void route_parse(const struct http_request *request, struct route *ret);
/* Sets the kind, and looks up the subresource. */
void route_set_kind(struct route *r, const struct kind *k);

/* The response format that the client accepts. */
struct accepted {
    enum event_format format;
    bool table;
    bool yaml; /* JSON is valid YAML, so only the content type changes */
    bool protobuf;
    bool stream;
};

/* ERR_NOT_ACCEPTABLE. `include` is the query's includeObject. `tables` is false if the resource has no Table form. */
int accept_parse(struct slice header, struct slice include, bool tables, struct accepted *ret, struct failure *f);

/* True if the header names protobuf before JSON. Without `built_in`, only metadata has that form. */
bool accept_protobuf(struct slice header, bool built_in, struct accepted *ret);

/* Does an Accept header name this media type, whatever its parameters? */
bool accept_names(struct slice header, const char *type);

/* True when an Accept header asks for aggregated discovery; *ret_version then is "v2" or "v2beta1". */
bool accept_aggregated(struct slice header, const char **ret_version);

#endif
