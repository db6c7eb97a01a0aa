/* Builds HAProxy's backends from Services; see backends.h. */
#include "common/base.h"

#include "common/crypto/tls.h"
#include "common/duration.h"
#include "common/ip.h"
#include "netproxy/ingress/model/backends.h"
#include "netproxy/ingress/model/rule_parts.h"

#include <stdlib.h>

#define TIMEOUT_S_MAX 86400
#define TUNNEL_MS 3600000 /* the default in config.c */
#define SERVERS_MAX 4096  /* servers per backend */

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

static void read_annotations(struct arena *arena, const struct json *service, struct service_port *b)
{
    const struct json *annotations = json_at(service, "metadata.annotations");
    const struct slice protocol = json_string(json_get(annotations, "keelson.io/proxy-protocol"));
    const struct slice timeout = json_string(json_get(annotations, "keelson.io/response-timeout"));
    const struct slice buffering = json_string(json_get(annotations, BACKEND_BUFFERING_ANNOTATION));
    const int64_t seconds = timeout.size == 0 ? 0 : duration_parse_s(timeout.data, TIMEOUT_S_MAX);
    b->proxy_protocol = slice_is(protocol, "v1") ? 1 : slice_is(protocol, "v2") ? 2 : 0;
    b->streams = slice_is(buffering, "false");
    b->timeout_s = seconds < 0 ? 0 : (unsigned)seconds;
    if (protocol.size > 0 && b->proxy_protocol == 0)
        b->wrong =
            arena_printf(arena, "keelson.io/proxy-protocol: '%.*s' is ignored: use v1 or v2", SLICE_ARGS(protocol));
    if (buffering.size > 0 && !b->streams && !slice_is(buffering, "true"))
        b->wrong = arena_printf(arena, "keelson.io/request-buffering: '%.*s' is ignored: use true or false",
                                SLICE_ARGS(buffering));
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
                         struct service_port *b)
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

const struct service_port *backends_find(struct backends *b, const struct view *view, struct slice namespace,
                                         struct slice service, const struct json *port, const char **ret_why)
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
        return NULL;
    const char *name = arena_printf(b->arena, "%.*s_%.*s_%d", SLICE_ARGS(namespace), SLICE_ARGS(service),
                                    (int)json_int_at(found, "port", 0));
    struct service_port *one = map_get(&b->ports, slice_str(name));
    if (one == NULL) {
        struct found cluster = {0};
        one = arena_alloc(b->arena, sizeof *one);
        *one = (struct service_port){.name = name,
                                     .port_name = json_string_at(found, "name"),
                                     .protocol = protocol_of(found),
                                     .sticky = slice_is(json_string_at(object, "spec.sessionAffinity"), "ClientIP")};
        read_annotations(b->arena, object, one);
        find_servers(b->arena, view, key, one->port_name, one);
        add_server(b->arena, &cluster, json_string_at(object, "spec.clusterIP"), json_int_at(found, "port", 0));
        one->cluster_server = cluster.count > 0 ? cluster.servers[0] : NULL;
        map_put(&b->ports, slice_str(name), one);
    }
    *ret_why = one->wrong;
    return one;
}

/* --- backends --- */

static enum backend_protocol protocol_for(const struct service_port *port, const struct backend_variant *v)
{
    return v->protocol != BACKEND_OF_SERVICE ? v->protocol : port->protocol;
}

static bool is_http2(const struct service_port *port, const struct backend_variant *v)
{
    return protocol_for(port, v) == BACKEND_HTTP2 || protocol_for(port, v) == BACKEND_HTTP2_TLS;
}

static const char *options_of(struct arena *arena, const struct service_port *port, const struct backend_variant *v)
{
    const enum backend_protocol protocol = protocol_for(port, v);
    SCOPED(buf_release) struct buf out = {};

    if (protocol == BACKEND_HTTPS || protocol == BACKEND_HTTP2_TLS) {
        if (v->ca_file == NULL) /* pods' certificates are not signed by a known CA */
            buf_append_str(&out, " ssl verify none");
        else
            buf_printf(&out, " ssl verify required ca-file %s", v->ca_file);
        if (v->server_name == NULL)
            buf_append_str(&out, " sni var(txn.host)");
        else
            buf_printf(&out, " sni str(%s)", v->server_name);
        if (v->certificate_file != NULL)
            buf_printf(&out, " crt %s", v->certificate_file);
    }

    if (is_http2(port, v))
        buf_append_str(&out, protocol == BACKEND_HTTP2_TLS ? " alpn h2 proto h2" : " proto h2");
    if (port->proxy_protocol > 0)
        buf_append_str(&out, port->proxy_protocol == 1 ? " send-proxy" : " send-proxy-v2");
    return arena_strdup(arena, buf_slice(&out));
}

/* Few servers have WebSockets in HTTP/2 (RFC 8441). By default, a hash depends on the servers' numbers, which differ
 * between nodes and change with a reload. */
static const char *server_options_of(struct arena *arena, const struct service_port *port,
                                     const struct backend_variant *v)
{
    return arena_printf(arena, "%s%s%s", options_of(arena, port, v), is_http2(port, v) ? " ws h1" : "",
                        v->is_hashed || port->sticky ? " hash-key addr-port" : "");
}

static const char *section_of(struct arena *arena, const struct service_port *port, const struct backend_variant *v,
                              const char *options)
{
    const unsigned response_ms = v->response_ms > 0 ? v->response_ms : port->timeout_s * 1000;
    struct buf out = {0};
    buf_append_str(&out, v->is_hashed   ? "    balance hash var(txn.hash)\n    hash-type consistent\n"
                         : port->sticky ? "    balance source\n    hash-type consistent\n"
                                        : "    balance roundrobin\n");
    if (v->has_cookie) /* its values depend only on the pods' addresses, so all nodes agree */
        buf_printf(&out, "    cookie " BACKEND_COOKIE " insert indirect dynamic\n    dynamic-cookie-key %s\n",
                   port->name);
    if (options[0] != '\0')
        buf_printf(&out, "    default-server%s\n", options);
    if (v->connect_ms > 0)
        buf_printf(&out, "    timeout connect %ums\n", v->connect_ms);
    if (response_ms > 0)
        buf_printf(&out, "    timeout server %ums\n", response_ms);
    if (v->response_ms > TUNNEL_MS)
        buf_printf(&out, "    timeout tunnel %ums\n", v->response_ms);
    if (v->tries > 0)
        buf_printf(&out, "    retries %u\n", v->tries - 1);
    if (v->retry_on != NULL)
        buf_printf(&out, "    retry-on %s\n", v->retry_on);
    const char *section = arena_strdup(arena, buf_slice(&out));
    buf_release(&out);
    return section;
}

/* "@system-ca" is where OpenSSL's builder has put them, and a carried HAProxy runs on other systems than Debian. */
static struct backend_variant with_system_cas(const struct backend_variant *v)
{
    struct backend_variant own = *v;
    if (slice_is(slice_str(v->ca_file), "@system-ca"))
        own.ca_file = "/etc/ssl/certs";
    return own;
}

/* A replaced process sends the name to its successor. Either may be of release 1.2.0, whose text this is. */
static const char *variant_name(struct arena *arena, const struct service_port *port, const struct backend_variant *v,
                                bool to_cluster)
{
    const bool has_more = is_http2(port, v) && port->proxy_protocol == 0;
    const char *more = has_more ? "\n    http-request set-dst-port int(0)\n    default-server port 1" : "";
    const char *options = arena_printf(arena, "%s%s", options_of(arena, port, v), more);
    const char *text =
        arena_printf(arena, "%d%d%s", to_cluster, v->protocol == BACKEND_TCP, section_of(arena, port, v, options));

    char hash[TLS_SHA256_TEXT];
    tls_sha256_text(slice_str(text), hash);
    return arena_printf(arena, "%s_%.20s", port->name, hash);
}

static bool can_afford(struct backends *b, const struct json *user, size_t servers)
{
    const struct slice namespace = json_string_at(user, "metadata.namespace");
    size_t *spent = map_get(&b->spent, namespace);
    if (spent == NULL) {
        spent = arena_alloc(b->arena, sizeof *spent);
        map_put(&b->spent, namespace, spent);
    }
    return (*spent += servers + 4) <= BACKEND_VARIANT_SERVERS_MAX;
}

const char *backends_use(struct backends *b, const struct service_port *port, const struct backend_variant *variant,
                         const struct json *user, const char **ret_why)
{
    static const struct backend_variant plain;
    const struct backend_variant *v = variant != NULL ? variant : &plain;
    const bool to_cluster = v->uses_cluster_ip && port->cluster_server != NULL;
    const struct backend_variant own = with_system_cas(v);
    const char *options = server_options_of(b->arena, port, &own);
    const struct backend wanted = {.name = port->name,
                                   .section = section_of(b->arena, port, &own, options),
                                   .server_options = options,
                                   .is_tcp = v->protocol == BACKEND_TCP,
                                   .is_http2 = is_http2(port, v),
                                   .streams = port->streams || is_http2(port, v),
                                   .has_certificate = v->certificate_file != NULL,
                                   .servers = to_cluster ? &port->cluster_server : port->servers,
                                   .server_count = to_cluster ? 1 : port->server_count};
    const char *plain_section = section_of(b->arena, port, &plain, server_options_of(b->arena, port, &plain));
    const bool is_plain = !to_cluster && !wanted.is_tcp && strcmp(wanted.section, plain_section) == 0;
    const char *name = is_plain ? port->name : variant_name(b->arena, port, v, to_cluster);
    if (map_get(&b->by_name, slice_str(name)) != NULL)
        return name;
    if (!is_plain && !can_afford(b, user, wanted.server_count)) {
        *ret_why = "this namespace has too many combinations of Services, timeouts and protocols";
        return NULL;
    }
    struct backend *one = arena_dup(b->arena, &wanted, sizeof wanted);
    one->name = name;
    map_put(&b->by_name, slice_str(name), one);
    return name;
}

void backends_set_target(const struct backends *b, const char *name, struct json_doc *d, struct json *target)
{
    const struct backend *one = map_get(&b->by_name, slice_str(name));
    ASSERT(one != NULL);

    json_set_str(d, target, "backend", name);
    rule_flag(d, target, "is_grpc", one->is_http2);
    rule_flag(d, target, "streams", one->streams);
}

void backends_release(struct backends *b)
{
    map_release(&b->ports);
    map_release(&b->by_name);
    map_release(&b->spent);
}
