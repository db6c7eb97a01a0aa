/* The health check node ports of Services; see health_ports.h. */
#include "common/base.h"

#include "common/closing.h"
#include "common/uv/http_server.h"
#include "common/ip.h"
#include "common/map.h"
#include "common/mem.h"
#include "netproxy/services/health_ports.h"
#include "netproxy/services/model.h"

#include <stdio.h>

#define CONNECTIONS_MAX 64 /* per port */

struct port {
    struct health_ports *owner;
    char *key; /* "namespace/name" */
    uint16_t number;
    size_t endpoints;
    struct http_server *server; /* NULL: listening failed */
};

struct health_ports {
    struct health_ports_options options;
    struct map ports; /* key → struct port * */
    unsigned open;    /* servers, including those that are closing */
    struct deferred end;
    struct closing close;
};

size_t health_ports_count(const struct json *const *slices, size_t slice_count, const char *node_name)
{
    struct map seen[IP_FAMILIES] = {{0}}; /* a pod may have an address in each family */
    for (size_t i = 0; i < slice_count; i++) {
        struct map *its = &seen[slice_is(json_string_at(slices[i], "addressType"), "IPv6") ? IP_V6 : IP_V4];
        struct json_iterator at = json_iterate(json_get(slices[i], "endpoints"));
        while (json_next(&at))
            if (slice_is(json_string_at(at.value, "nodeName"), node_name) &&
                json_bool_at(at.value, "conditions.ready", true))
                map_put(its, json_string(json_element(json_get(at.value, "addresses"), 0)), its);
    }
    const size_t count = MAX(seen[IP_V4].size, seen[IP_V6].size);
    map_release(&seen[IP_V4]);
    map_release(&seen[IP_V6]);
    return count;
}

static void respond(void *core, struct http_exchange *x)
{
    const struct port *p = core;
    const bool healthy = p->owner->options.healthy(p->owner->options.arg);
    struct slice name = slice_str(p->key), namespace = slice_cut(&name, '/');
    char weight[24];
    const int digits = snprintf(weight, sizeof weight, "%zu", p->endpoints);
    const struct http_header headers[] = {
        {SLICE("Content-Type"), SLICE("application/json")},
        {SLICE("X-Content-Type-Options"), SLICE("nosniff")},
        {SLICE("X-Load-Balancing-Endpoint-Weight"), slice_of(weight, (size_t)digits)},
    };
    SCOPED(buf_release) struct buf text = {0};
    buf_printf(&text,
               "{\"service\":{\"namespace\":\"%.*s\",\"name\":\"%.*s\"},\"localEndpoints\":%zu,"
               "\"serviceProxyHealthy\":%s}",
               SLICE_ARGS(namespace), SLICE_ARGS(name), p->endpoints, healthy ? "true" : "false");
    http_respond(x, healthy && p->endpoints > 0 ? 200 : 503, headers, ARRAY_LEN(headers), buf_slice(&text), NULL);
}

static void listen_at(struct port *p)
{
    char address[32];
    struct err why;
    (void)snprintf(address, sizeof address, p->owner->options.ipv6 ? "[::]:%u" : "0.0.0.0:%u", p->number);
    const struct http_server_options o = {
        .address = address, .connections_max = CONNECTIONS_MAX, .on_request = respond, .core = p};
    if (http_server_new(p->owner->options.uv, &o, &p->server, &why) == 0)
        p->owner->open++;
    else
        log_error(p->owner->options.env->log, "cannot listen on the health check node port of a Service",
                  "service=%s reason=\"%s\"", p->key, why.message);
}

static void end(struct deferred *d)
{
    struct health_ports *h = container_of(d, struct health_ports, end);
    map_release(&h->ports);
    closing_free(h->close, h);
}

static void free_port(struct port *p)
{
    mem_free(p->key);
    mem_free(p);
}

/* Another Service may be waiting for the port. */
static void server_closed(void *arg)
{
    struct port *gone = arg;
    struct health_ports *h = gone->owner;
    struct map_entry *e;
    free_port(gone);
    if (--h->open == 0 && h->close.begun)
        loop_defer(&h->options.env->loop, &h->end);
    for (size_t at = 0; !h->close.begun && (e = map_next(&h->ports, &at)) != NULL;)
        if (((struct port *)e->value)->server == NULL)
            listen_at(e->value);
}

static void remove_port(struct health_ports *h, struct slice key)
{
    struct port *p = map_remove(&h->ports, key);
    if (p != NULL && p->server != NULL)
        http_server_close(p->server, server_closed, p);
    else if (p != NULL)
        free_port(p);
}

static uint16_t wanted_port(const struct json *service)
{
    if (model_service_ignored(service)) /* another proxy needs the port */
        return 0;

    const int64_t port = json_int_at(service, "spec.healthCheckNodePort", 0);
    return slice_is(json_string_at(service, "spec.externalTrafficPolicy"), "Local") && port > 0 && port <= UINT16_MAX
               ? (uint16_t)port
               : 0;
}

void health_ports_put(struct health_ports *h, struct slice key, const struct json *service,
                      const struct json *const *slices, size_t slice_count)
{
    const uint16_t number = wanted_port(service);
    struct port *p = map_get(&h->ports, key);
    if (p != NULL && p->number != number) {
        remove_port(h, key);
        p = NULL;
    }
    if (number == 0)
        return;
    if (p == NULL) {
        p = NEW(struct port);
        *p = (struct port){.owner = h, .key = mem_slice_dup(key), .number = number};
        map_put(&h->ports, key, p);
    }
    p->endpoints = health_ports_count(slices, slice_count, h->options.node_name);
    if (p->server == NULL)
        listen_at(p);
}

struct health_ports *health_ports_new(const struct health_ports_options *o)
{
    struct health_ports *h = NEW(struct health_ports);
    h->options = *o;
    deferred_init(&h->end, end);
    return h;
}

void health_ports_close(struct health_ports *h, void (*closed)(void *arg), void *arg)
{
    struct map_entry *e;
    closing_begin(&h->close, closed, arg);
    if (h->open == 0)
        loop_defer(&h->options.env->loop, &h->end);
    for (size_t at = 0; (e = map_next(&h->ports, &at)) != NULL;)
        remove_port(h, map_key(e));
}
