/* Builds HAProxy's backends from Services; see backends.h. */
#include "common/base.h"

#include "common/duration.h"
#include "common/ip.h"
#include "netproxy/ingress/backends.h"

#include <stdlib.h>

#define TIMEOUT_S_MAX 86400
#define SERVERS_MAX 4096 /* servers per backend */

/* --- the Service --- */

static const struct json *port_find(const struct json *service, const struct json *wanted)
{
    const struct slice name = json_string_at(wanted, "name");
    const int64_t number = json_int_at(wanted, "number", 0);
    struct json_iterator i = json_iterate(json_at(service, "spec.ports"));
    while (json_next(&i)) {
        const struct slice protocol = json_string_at(i.value, "protocol");
        if ((protocol.size == 0 || slice_is(protocol, "TCP")) &&
            (name.size > 0 ? slice_equal(json_string_at(i.value, "name"), name)
                           : json_int_at(i.value, "port", -1) == number))
            return i.value;
    }
    return NULL;
}

static enum backend_protocol protocol_of(const struct json *port)
{
    static const struct {
        const char *name;
        enum backend_protocol protocol;
    } known[] = {{"kubernetes.io/h2c", BACKEND_HTTP2},
                 {"h2c", BACKEND_HTTP2},
                 {"grpc", BACKEND_HTTP2},
                 {"https", BACKEND_HTTPS},
                 {"HTTPS", BACKEND_HTTPS},
                 {"kubernetes.io/wss", BACKEND_HTTPS}};
    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        if (slice_is(json_string_at(port, "appProtocol"), known[i].name))
            return known[i].protocol;
    return BACKEND_HTTP;
}

static void read_annotations(struct arena *arena, const struct json *service, struct backend *b)
{
    const struct json *annotations = json_at(service, "metadata.annotations");
    const struct slice protocol = json_string(json_get(annotations, "keelson.io/proxy-protocol"));
    const struct slice timeout = json_string(json_get(annotations, "keelson.io/response-timeout"));
    const int64_t seconds = timeout.size == 0 ? 0 : duration_parse_s(timeout.data, TIMEOUT_S_MAX);
    b->proxy_protocol = slice_is(protocol, "v1") ? 1 : slice_is(protocol, "v2") ? 2 : 0;
    b->timeout_s = seconds < 0 ? 0 : (unsigned)seconds;
    if (protocol.size > 0 && b->proxy_protocol == 0)
        b->wrong =
            arena_printf(arena, "keelson.io/proxy-protocol: '%.*s' is ignored: use v1 or v2", SLICE_ARGS(protocol));
    if (timeout.size > 0 && seconds <= 0)
        b->wrong = arena_printf(arena, "keelson.io/response-timeout: '%.*s' is ignored: use a duration from 1s to 24h",
                                SLICE_ARGS(timeout));
}

/* --- its pods --- */

struct found {
    const char **servers;
    size_t count, capacity;
};

static void add_server(struct arena *arena, struct found *f, struct slice address, int64_t port)
{
    struct ip ip;
    if (!ip_read(address, &ip) || port > UINT16_MAX) /* HAProxy would try to resolve it, and fail to start */
        return;
    if (f->count == f->capacity) {
        const char **more = arena_alloc(arena, (f->capacity * 2 + 4) * sizeof *more);
        if (f->count > 0)
            memcpy(more, f->servers, f->count * sizeof *more);
        f->servers = more;
        f->capacity = f->capacity * 2 + 4;
    }
    char server[64];
    ip_host_port(address, (unsigned)port, server, sizeof server);
    f->servers[f->count++] = arena_strdup(arena, slice_str(server));
}

/* An EndpointSlice uses the Service's port names, because container ports may differ from pod to pod. */
static int64_t port_of_slice(const struct json *slice, struct slice name)
{
    struct json_iterator i = json_iterate(json_get(slice, "ports"));
    while (json_next(&i)) {
        const struct slice protocol = json_string_at(i.value, "protocol");
        if (slice_equal(json_string_at(i.value, "name"), name) && (protocol.size == 0 || slice_is(protocol, "TCP")))
            return json_int_at(i.value, "port", 0);
    }
    return 0;
}

static int by_text(const void *a, const void *b) { return strcmp(*(const char *const *)a, *(const char *const *)b); }

static struct found find_family(struct arena *arena, const struct view *view, struct slice key, struct slice port_name,
                                bool ipv6)
{
    const char *type = ipv6 ? "IPv6" : "IPv4";
    struct found f = {0};
    const struct json *slice;
    for (size_t at = 0; (slice = view->slice_next(view->arg, key, &at)) != NULL;) {
        const int64_t port = port_of_slice(slice, port_name);
        struct json_iterator i = json_iterate(json_get(slice, "endpoints"));
        while (port > 0 && slice_is(json_string_at(slice, "addressType"), type) && json_next(&i))
            if (json_bool_at(i.value, "conditions.ready", true) && f.count < SERVERS_MAX)
                add_server(arena, &f, json_string(json_element(json_get(i.value, "addresses"), 0)), port);
    }
    return f;
}

/* A dual-stack pod is one server, not two. */
static void find_servers(struct arena *arena, const struct view *view, struct slice key, struct slice port_name,
                         struct backend *b)
{
    struct found f = find_family(arena, view, key, port_name, false);
    if (f.count == 0)
        f = find_family(arena, view, key, port_name, true);
    if (f.count > 0)
        qsort(f.servers, f.count, sizeof *f.servers, by_text);
    b->servers = f.servers;
    for (size_t i = 0; i < f.count; i++)
        if (i == 0 || strcmp(f.servers[i], b->servers[b->server_count - 1]) != 0)
            b->servers[b->server_count++] = f.servers[i];
}

const char *backends_find(struct backends *b, const struct view *view, struct slice namespace, struct slice service,
                          const struct json *port, const char **ret_why)
{
    const struct slice key = slice_str(arena_printf(b->arena, "%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(service)));
    const struct json *object = view->service(view->arg, key);
    const struct json *found = object == NULL ? NULL : port_find(object, port);
    const struct slice port_name = json_string_at(port, "name");
    if (object == NULL)
        *ret_why = arena_printf(b->arena, "Service %s not found", key.data);
    else if (slice_is(json_string_at(object, "spec.type"), "ExternalName"))
        *ret_why = arena_printf(b->arena, "Service %s is of type ExternalName, which has no pods", key.data);
    else if (found == NULL && port_name.size > 0)
        *ret_why = arena_printf(b->arena, "Service %s has no TCP port \"%.*s\"", key.data, SLICE_ARGS(port_name));
    else if (found == NULL)
        *ret_why =
            arena_printf(b->arena, "Service %s has no TCP port %d", key.data, (int)json_int_at(port, "number", 0));
    if (found == NULL || slice_is(json_string_at(object, "spec.type"), "ExternalName"))
        return BACKEND_UNAVAILABLE;
    const char *name = arena_printf(b->arena, "%.*s_%.*s_%d", SLICE_ARGS(namespace), SLICE_ARGS(service),
                                    (int)json_int_at(found, "port", 0));
    struct backend *one = map_get(&b->by_name, slice_str(name));
    if (one != NULL) {
        *ret_why = one->wrong;
        return one->name;
    }
    one = arena_alloc(b->arena, sizeof *one);
    *one = (struct backend){.name = name,
                            .protocol = protocol_of(found),
                            .sticky = slice_is(json_string_at(object, "spec.sessionAffinity"), "ClientIP")};
    read_annotations(b->arena, object, one);
    *ret_why = one->wrong;
    find_servers(b->arena, view, key, json_string_at(found, "name"), one);
    map_put(&b->by_name, slice_str(name), one);
    return name;
}

void backends_add(struct backends *b, const char *like, const char *name, const char *lines)
{
    const struct backend *model = like == NULL ? NULL : map_get(&b->by_name, slice_str(like));
    struct backend *one = arena_alloc(b->arena, sizeof *one);
    if (model != NULL)
        *one = *model;
    one->name = name;
    one->lines = lines;
    map_put(&b->by_name, slice_str(name), one);
}
