#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/request/protobuf.h"
#include "apiserver/request/route.h"
#include "common/kube/query.h"

const char *route_verb_name(const struct route *r)
{
    static const char *const names[] = {[ROUTE_UNKNOWN] = "unknown", [ROUTE_GET] = "get", [ROUTE_LIST] = "list", [ROUTE_WATCH] = "watch", [ROUTE_CREATE] = "create", [ROUTE_UPDATE] = "update", [ROUTE_PATCH] = "patch", [ROUTE_DELETE] = "delete", [ROUTE_DELETECOLLECTION] = "deletecollection", [ROUTE_POST] = "post", [ROUTE_PUT] = "put", [ROUTE_OPTIONS] = "options", };
    return names[r->verb];
}

static enum route_verb method_verb(struct slice method)
{
    static const struct {
        const char *method;
        enum route_verb verb;
    } verbs[] = {{"GET", ROUTE_GET}, {"HEAD", ROUTE_GET}, {"POST", ROUTE_POST}, {"PUT", ROUTE_PUT}, {"PATCH", ROUTE_PATCH}, {"DELETE", ROUTE_DELETE}, {"OPTIONS", ROUTE_OPTIONS}};
    for (size_t i = 0; i < ARRAY_LEN(verbs); i++)
        if (slice_is(method, verbs[i].method))
            return verbs[i].verb;
    return ROUTE_UNKNOWN;
}

static enum route_verb resource_verb(const struct http_request *request, const struct route *r)
{
    const enum route_verb verb = method_verb(request->method);
    const bool collection = r->name.size == 0;
    if (verb == ROUTE_GET && collection)
        return query_bool(request->query, "watch") ? ROUTE_WATCH : ROUTE_LIST;
    if (verb == ROUTE_DELETE && collection)
        return ROUTE_DELETECOLLECTION;
    if (verb == ROUTE_POST)
        return ROUTE_CREATE;
    return verb == ROUTE_PUT ? ROUTE_UPDATE : verb;
}

static void resource_parts(struct slice rest, struct route *r)
{
    struct slice first = slice_cut(&rest, '/');
    /* The deprecated watch prefix: /api/v1/watch/pods. */
    bool old_watch = slice_is(first, "watch") && rest.size > 0;
    if (old_watch)
        first = slice_cut(&rest, '/');
    if (slice_is(first, "namespaces") && rest.size > 0) {
        struct slice look = rest;
        struct slice namespace = slice_cut(&look, '/');
        struct slice peek = look;
        struct slice next = slice_cut(&peek, '/');
        bool of_namespace =
            look.size == 0 || ((slice_is(next, "status") || slice_is(next, "finalize")) && peek.size == 0);
        if (!of_namespace) {
            r->namespace = namespace;
            r->nested = true;
            rest = look;
            first = slice_cut(&rest, '/');
        }
    }
    r->resource = first;
    r->name = slice_cut(&rest, '/');
    r->subresource = rest;
    if (!r->nested && slice_is(r->resource, "namespaces") && r->name.size > 0)
        r->namespace = r->name;
    if (old_watch)
        r->verb = ROUTE_WATCH;
}

/* Behind a proxy stands a path of somebody else's. */
static void subresource_of(struct route *r)
{
    struct slice rest = r->subresource, first = slice_cut(&rest, '/');
    const struct subresource *sub = kinds_subresource(r->kind, first);
    bool proxy = sub != NULL && sub->connects == CONNECTS_PROXY;
    r->sub = proxy ? sub : kinds_subresource(r->kind, r->subresource);
    if (proxy) {
        r->behind = slice_from(r->subresource, first.size);
        r->subresource = first;
    }
}

void route_set_kind(struct route *r, const struct kind *k)
{
    r->kind = k;
    if (k != NULL && r->subresource.size > 0)
        subresource_of(r);
}

/* "/keelson.io/v1/changes/api/v1/…": leaves the object's own path. */
static enum route_about cut_about(struct slice *path)
{
    static const struct {
        struct slice prefix;
        enum route_about about;
    } questions[] = {{SLICE(ROUTE_ABOUT_PREFIX "blockers/"), ABOUT_BLOCKERS},
                     {SLICE(ROUTE_ABOUT_PREFIX "changes/"), ABOUT_CHANGES},
                     {SLICE(ROUTE_ABOUT_PREFIX "decision/"), ABOUT_DECISION}};
    for (size_t i = 0; i < ARRAY_LEN(questions); i++) {
        if (!slice_has_prefix(*path, questions[i].prefix))
            continue;
        *path = slice_from(*path, questions[i].prefix.size - 1);
        return questions[i].about;
    }
    return ABOUT_NOTHING;
}

void route_parse(const struct http_request *request, struct route *ret)
{
    struct slice rest = request->path;
    if (slice_is(rest, ROUTE_ABOUT_PREFIX "metadata")) { /* wanted is what lets one watch all that there is */
        *ret = (struct route){
            .is_resource = true, .about = ABOUT_ALL, .group = SLICE("*"), .version = SLICE("*"), .resource = SLICE("*")};
        ret->verb = resource_verb(request, ret);
        return;
    }
    if (slice_is(rest, ROUTE_ABOUT_PREFIX "members")) { /* wanted is what lets one see how they are */
        *ret = (struct route){.is_resource = true, .about = ABOUT_MEMBERS, .version = SLICE("v1"), .resource = SLICE("componentstatuses")};
        ret->verb = resource_verb(request, ret);
        return;
    }
    struct route r = {.about = cut_about(&rest)};
    (void)slice_cut(&rest, '/'); /* the path begins with '/' */
    struct slice root = slice_cut(&rest, '/');
    bool core = slice_is(root, "api"), grouped = slice_is(root, "apis");
    if (grouped)
        r.group = slice_cut(&rest, '/');
    if (core || grouped) {
        r.version = slice_cut(&rest, '/');
        if (rest.size > 0) {
            r.is_resource = true;
            resource_parts(rest, &r);
        }
    }
    if (r.verb == ROUTE_UNKNOWN)
        r.verb = r.is_resource ? resource_verb(request, &r) : method_verb(request->method);
    *ret = r;
}

struct media {
    struct slice type, as, group, version;
};

static struct media next_media(struct slice *rest)
{
    struct slice one = slice_cut(rest, ',');
    struct media m = {.type = slice_trim(slice_cut(&one, ';'))};
    while (one.data != NULL) {
        struct slice value = slice_trim(slice_cut(&one, ';'));
        struct slice name = slice_cut(&value, '=');
        if (slice_is(name, "as"))
            m.as = value;
        else if (slice_is(name, "g"))
            m.group = value;
        else if (slice_is(name, "v"))
            m.version = value;
    }
    return m;
}

static bool is_json(struct slice type)
{
    return slice_is(type, "application/json") || slice_is(type, "*/*") || slice_is(type, "application/*");
}

int accept_parse(struct slice header, struct slice include, bool tables, struct accepted *ret, struct failure *f)
{
    struct slice rest = slice_trim(header);
    *ret = (struct accepted){.format = EVENT_JSON};
    if (rest.size == 0)
        return 0;
    while (rest.data != NULL) {
        struct media m = next_media(&rest);
        bool yaml = slice_is(m.type, "application/yaml");
        if (!is_json(m.type) && !yaml)
            continue;
        ret->yaml = yaml;
        if (m.as.size == 0)
            return 0;
        if (slice_is(m.as, "Table") && !tables)
            continue;
        if (slice_is(m.as, "Table") && slice_is(m.group, "meta.k8s.io")) {
            if (include.size > 0 && !slice_is(include, "Metadata") && !slice_is(include, "Object") && !slice_is(include, "None"))
                return failure_set(f, ERR_BAD_REQUEST,
                                   "Unable to convert to Table as requested: includeObject: Invalid value: \"%.*s\": must be 'Metadata', "
                                   "'Object', 'None', or empty",
                                   SLICE_ARGS(include));
            ret->table = true;
            ret->format = slice_is(include, "Object") ? EVENT_TABLE_OBJECT
                          : slice_is(include, "None") ? EVENT_TABLE_NONE
                                                      : EVENT_TABLE;
            return 0;
        }
        if ((slice_is(m.as, "PartialObjectMetadata") || slice_is(m.as, "PartialObjectMetadataList")) &&
            slice_is(m.group, "meta.k8s.io")) {
            ret->format = EVENT_PARTIAL;
            return 0;
        }
    }
    return failure_set(f, ERR_NOT_ACCEPTABLE,
                       "only the following media types are accepted: application/json, application/yaml, "
                       "application/json;as=Table;v=v1;g=meta.k8s.io, "
                       "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io");
}

bool accept_protobuf(struct slice header, bool built_in, struct accepted *ret)
{
    for (struct slice rest = header; rest.size > 0;) {
        const struct media m = next_media(&rest);
        const bool partial = slice_has_prefix(m.as, SLICE("PartialObjectMetadata")) && slice_is(m.group, "meta.k8s.io");
        if (is_json(m.type) || slice_is(m.type, "application/yaml"))
            return false;
        if (slice_is(m.type, PROTOBUF_TYPE) && (partial || (built_in && m.as.size == 0))) {
            *ret = (struct accepted){.format = partial ? EVENT_PARTIAL : EVENT_JSON, .protobuf = true};
            return true;
        }
    }
    return false;
}

bool accept_names(struct slice header, const char *type)
{
    struct slice rest = header;
    while (rest.data != NULL) {
        if (slice_is(next_media(&rest).type, type))
            return true;
    }
    return false;
}

bool accept_aggregated(struct slice header, const char **ret_version)
{
    struct slice rest = header;
    while (rest.data != NULL) {
        struct media m = next_media(&rest);
        if (!is_json(m.type))
            continue;
        if (!slice_is(m.as, "APIGroupDiscoveryList") || !slice_is(m.group, "apidiscovery.k8s.io"))
            return false; /* what stands first wins */
        if (slice_is(m.version, "v2") || slice_is(m.version, "v2beta1")) {
            *ret_version = slice_is(m.version, "v2") ? "v2" : "v2beta1";
            return true;
        }
    }
    return false;
}
