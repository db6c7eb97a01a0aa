/* Reads an APIService, checks its availability and parses its server's discovery documents. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/proxy/extension.h"
#include "apiserver/proxy/proxy_target.h"
#include "common/encoding/base64.h"
#include "common/env/clock.h"
#include "common/kube/condition.h"
#include "common/mem.h"
#include "common/crypto/tls.h"

#include <stdarg.h>
#include <stdio.h>

/* --- the object --- */

static bool is_available(const struct json *api_service)
{
    return slice_is(json_string_at(condition_find(json_get(api_service, "status"), "Available"), "status"), "True");
}

bool extension_read(const struct json *api_service, struct extension *ret)
{
    const struct json *spec = json_get(api_service, "spec"), *service = json_get(spec, "service");
    struct slice group = json_string_at(spec, "group");
    if (service == NULL || group.size == 0 || slice_is(group, "apiregistration.k8s.io"))
        return false;
    struct extension e = {
        .name = mem_slice_dup(json_string_at(api_service, "metadata.name")), /* "VERSION.GROUP", as validated */
        .namespace = mem_slice_dup(json_string_at(service, "namespace")),
        .service = mem_slice_dup(json_string_at(service, "name")),
        .port = (int)json_int_at(service, "port", 443),
        .insecure = json_bool_at(spec, "insecureSkipTLSVerify", false),
        .group_rank = json_int_at(spec, "groupPriorityMinimum", 0),
        .version_rank = json_int_at(spec, "versionPriority", 0),
        .available = is_available(api_service),
    };
    (void)base64_decode(json_string_at(spec, "caBundle"), &e.ca_bundle); /* validated when it was stored */
    e.group = slice_str(e.name);
    e.version = slice_cut(&e.group, '.');
    e.server_name = mem_printf("%s.%s.svc", e.service, e.namespace);
    *ret = e;
    return true;
}

void extension_release(struct extension *e)
{
    mem_free(e->name);
    mem_free(e->namespace);
    mem_free(e->service);
    mem_free(e->server_name);
    buf_release(&e->ca_bundle);
    buf_release(&e->resources);
    buf_release(&e->openapi);
    bytes_unref(e->openapi_v2);
    tls_unref(e->tls);
    *e = (struct extension){.name = NULL};
}

bool extension_has(const struct extension *e, struct slice path)
{
    struct slice openapi = SLICE("/openapi/v3"), apis = SLICE("/apis/");
    if (slice_has_prefix(path, openapi))
        path = slice_from(path, openapi.size);
    if (!slice_has_prefix(path, apis))
        return false;
    path = slice_from(path, apis.size);
    return slice_equal(slice_cut(&path, '/'), e->group) && slice_equal(slice_cut(&path, '/'), e->version);
}

/* --- the condition --- */

void verdict_set(struct verdict *v, const char *reason, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(v->message, sizeof v->message, format, args); /* truncates a longer text */
    va_end(args);
    v->reason = reason;
    v->available = strcmp(reason, "Passed") == 0;
}

static bool find_port(const struct json *service, int port, struct slice *ret_name)
{
    struct json_iterator i = json_iterate(json_at(service, "spec.ports"));
    while (json_next(&i)) {
        if (json_int_at(i.value, "port", 0) != port)
            continue;
        *ret_name = json_string_at(i.value, "name");
        return true;
    }
    return false;
}

bool extension_check_endpoints(const struct extension *e, const struct json *service, const struct json *const *slices,
                               size_t n, struct slice *ret_port, struct verdict *ret)
{
    struct slice port = {NULL, 0}, ip;
    int number;
    if (service == NULL) {
        verdict_set(ret, "ServiceNotFound", "service/%s in \"%s\" is not present", e->service, e->namespace);
        return false;
    }
    if (!find_port(service, e->port, &port)) {
        verdict_set(ret, "ServicePortError", "service/%s in \"%s\" is not listening on port %d", e->service,
                    e->namespace, e->port);
        return false;
    }
    for (size_t i = 0, at = 0; i < n; i++, at = 0) {
        if (proxy_slice_next(slices[i], port, &at, &ip, &number)) {
            *ret_port = port;
            return true;
        }
    }
    if (n == 0)
        verdict_set(ret, "EndpointsNotFound", "cannot find endpoints for service/%s in \"%s\"", e->service,
                    e->namespace);
    else
        verdict_set(ret, "MissingEndpoints",
                    "endpoints for service/%s in \"%s\" have no addresses with port name \"%.*s\"", e->service,
                    e->namespace, SLICE_ARGS(port));
    return false;
}

struct json *verdict_conditions(struct json_doc *d, const struct json *api_service, const struct verdict *v,
                                int64_t wall_ms)
{
    const struct json *old = json_at(api_service, "status.conditions");
    struct json *list = json_new_array(d), *c = json_new_object(d);
    const char *status = v->available ? "True" : "False";
    char now[TIME_TEXT_MAX];
    time_format(wall_ms * 1000, 0, now);
    struct slice since = slice_str(now);
    struct json_iterator i = json_iterate(old);
    while (json_next(&i)) {
        if (!slice_is(json_string_at(i.value, "type"), "Available")) {
            json_append(list, json_copy(d, i.value));
            continue;
        }
        bool same = slice_is(json_string_at(i.value, "status"), status);
        if (same && slice_is(json_string_at(i.value, "reason"), v->reason) &&
            slice_is(json_string_at(i.value, "message"), v->message))
            return NULL;
        if (same)
            since = json_string_at(i.value, "lastTransitionTime");
    }
    json_set_str(d, c, "type", "Available");
    json_set_str(d, c, "status", status);
    json_set_string(d, c, "lastTransitionTime", since);
    json_set_str(d, c, "reason", v->reason);
    json_set_str(d, c, "message", v->message);
    json_append(list, c);
    return list;
}

/* --- discovery documents --- */

static void copy_strings(struct json_doc *d, const struct json *from, struct json *to, const char *name)
{
    struct json *list = json_new_array(d);
    struct json_iterator i = json_iterate(json_get(from, name));
    while (json_next(&i))
        if (json_type(i.value) == JSON_STRING)
            json_append(list, json_new_string(d, json_string(i.value)));
    if (json_size(list) > 0 || strcmp(name, "verbs") == 0)
        json_set(d, to, name, list);
}

/* The fields that resources and subresources share. Group and version default to those of the list. */
static struct json *describe(struct json_doc *d, const struct extension *e, const struct json *from)
{
    struct json *to = json_new_object(d), *kind = json_new_object(d);
    struct slice group = json_string_at(from, "group"), version = json_string_at(from, "version");
    json_set_string(d, kind, "group", version.size > 0 ? group : e->group);
    json_set_string(d, kind, "version", version.size > 0 ? version : e->version);
    json_set_string(d, kind, "kind", json_string_at(from, "kind"));
    json_set(d, to, "responseKind", kind);
    copy_strings(d, from, to, "verbs");
    return to;
}

static void add_resource(struct json_doc *d, const struct extension *e, struct json *list, const struct json *from)
{
    struct slice sub = json_string_at(from, "name"), name = slice_cut(&sub, '/');
    struct json *known = json_find(list, "resource", name), *subs, *one;
    if (name.size == 0 || (sub.size == 0 && known != NULL))
        return;
    if (known == NULL) { /* a subresource may be listed without its resource */
        known = sub.size == 0 ? describe(d, e, from) : json_new_object(d);
        json_set_string(d, known, "resource", name);
        json_set_str(d, known, "scope", json_bool_at(from, "namespaced", false) ? "Namespaced" : "Cluster");
        json_set_string(d, known, "singularResource", json_string_at(from, "singularName"));
        copy_strings(d, from, known, "shortNames");
        copy_strings(d, from, known, "categories");
        json_append(list, known);
    }
    if (sub.size == 0)
        return;
    if (json_get(known, "subresources") == NULL)
        json_set(d, known, "subresources", json_new_array(d));
    subs = json_get(known, "subresources");
    json_set_string(d, one = describe(d, e, from), "subresource", sub);
    json_append(subs, one);
}

static bool is_subresource(struct slice name) { return slice_find(name, '/') < name.size; }

int extension_take_resources(struct extension *e, struct slice response)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL, *list = json_new_array(d);
    int code = json_parse(d, response, &tree, NULL);
    if (code != 0 || !slice_is(json_string_at(tree, "kind"), "APIResourceList"))
        code = ERR_FORMAT;
    for (int subs = false; code == 0 && subs <= true;
         subs++) { /* subresources are nested in their resources, so they come second */
        struct json_iterator i = json_iterate(json_get(tree, "resources"));
        while (json_next(&i))
            if (is_subresource(json_string_at(i.value, "name")) == subs)
                add_resource(d, e, list, i.value);
    }
    if (code == 0) {
        buf_reset(&e->resources);
        json_print(list, &e->resources);
    }
    return code;
}

int extension_take_openapi(struct extension *e, struct slice response)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    SCOPED_TEXT char *path = mem_printf("apis/%.*s/%.*s", SLICE_ARGS(e->group), SLICE_ARGS(e->version));
    SCOPED_TEXT char *wanted = mem_printf("/openapi/v3/%s", path);
    int code = json_parse(d, response, &tree, NULL) == 0 ? 0 : ERR_FORMAT;
    struct slice url = json_string(json_get(json_get(json_get(tree, "paths"), path), "serverRelativeURL")), rest = url;
    buf_reset(&e->openapi);
    /* Only a URL of exactly this document is proxied to that server. */
    if (code == 0 && slice_is(slice_cut(&rest, '?'), wanted))
        buf_append_slice(&e->openapi, url);
    return code;
}
