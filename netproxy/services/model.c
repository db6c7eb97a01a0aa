#include "common/base.h"

#include "common/kube/condition.h"
#include "common/kube/network_parts.h"
#include "common/kube/service_limits.h"
#include "common/map.h"
#include "netproxy/services/model.h"

#include <stdio.h>
#include <stdlib.h>

#define AFFINITY_DEFAULT_S 10800
#define SLICES_LABEL "kubernetes.io/service-name"

/* --- growing arrays in the arena --- */

struct candidates {
    struct rule_endpoint *items;
    size_t count, capacity;
};

struct work {
    const struct model_input *in;
    struct map by_service; /* "namespace/name" → struct slice_list *, in the arena */
    struct rules *out;
    size_t capacity;
};

struct slice_list {
    const struct json **slices;
    size_t count, capacity;
};

static void *grown(struct arena *arena, const void *old, size_t count, size_t *capacity, size_t size)
{
    if (count < *capacity)
        return (void *)old;
    size_t more = *capacity == 0 ? 8 : *capacity * 2;
    char *fresh = arena_alloc(arena, more * size);
    if (count > 0)
        memcpy(fresh, old, count * size);
    *capacity = more;
    return fresh;
}

/* --- reading --- */

bool model_address(struct slice text, uint32_t *ret)
{
    unsigned parts = 0;
    uint32_t number = 0;
    if (text.size < 7 || text.size > 15 || text.data[text.size - 1] == '.')
        return false;
    while (text.size > 0) {
        struct slice part = slice_cut(&text, '.');
        unsigned value = 0;
        if (part.size == 0 || part.size > 3 || (part.size > 1 && part.data[0] == '0'))
            return false;
        for (size_t i = 0; i < part.size; i++) {
            if (part.data[i] < '0' || part.data[i] > '9')
                return false;
            value = value * 10 + (unsigned)(part.data[i] - '0');
        }
        if (value > 255)
            return false;
        number = number << 8 | value;
        parts++;
    }
    if (parts != 4)
        return false;
    *ret = number;
    return true;
}

bool model_ipv4(struct slice text)
{
    uint32_t number;
    return model_address(text, &number);
}

bool model_is_of(struct slice text, enum ip_family family, char ret[IP_TEXT_MAX])
{
    struct ip address;
    if (!ip_read(text, &address) || ip_family(&address) != family)
        return false;
    ip_print(&address, ret);
    return true;
}

void model_range_print(const struct ip_range *r, char text[MODEL_RANGE_TEXT_MAX])
{
    char last[IP_TEXT_MAX];
    ip_print(&r->first, text);
    ip_print(&r->last, last);
    const size_t size = strlen(text);
    (void)snprintf(text + size, MODEL_RANGE_TEXT_MAX - size, "-%s", last); /* it fits */
}

struct slice model_cluster_address(const struct json *service, enum ip_family family)
{
    const struct slice first = json_string_at(service, "spec.clusterIP"),
                       second = json_string(json_element(json_at(service, "spec.clusterIPs"), 1));
    const bool six = slice_find(first, ':') < first.size;
    if (first.size > 0 && six == (family == IP_V6))
        return first;
    return second.size > 0 && (slice_find(second, ':') < second.size) == (family == IP_V6) ? second : (struct slice){0};
}

static struct json *label(const struct json *object, const char *name)
{
    return json_get(json_at(object, "metadata.labels"), name);
}

bool model_service_ignored(const struct json *service)
{
    struct slice cluster_ip = json_string_at(service, "spec.clusterIP"), type = json_string_at(service, "spec.type");
    return cluster_ip.size == 0 || slice_is(cluster_ip, "None") || slice_is(type, "ExternalName") ||
           label(service, "service.kubernetes.io/service-proxy-name") != NULL;
}

static bool read_port(const struct json *v, uint16_t *ret)
{
    int64_t port = json_int_or(v, 0);
    if (port < 1 || port > UINT16_MAX)
        return false;
    *ret = (uint16_t)port;
    return true;
}

static bool read_protocol(struct slice text, enum rule_protocol *ret)
{
    *ret = slice_is(text, "UDP") ? RULE_UDP : slice_is(text, "SCTP") ? RULE_SCTP : RULE_TCP;
    return *ret != RULE_TCP || text.size == 0 || slice_is(text, "TCP");
}

bool model_read_port(const struct json *object, uint16_t *ret_port, enum rule_protocol *ret_protocol)
{
    return read_port(json_get(object, "port"), ret_port) && read_protocol(json_string_at(object, "protocol"), ret_protocol);
}

static uint32_t port_key(uint16_t port, enum rule_protocol protocol) { return (uint32_t)protocol << 16 | port; }

void model_node_ports_add(struct model_node_ports *p, uint16_t port, enum rule_protocol protocol)
{
    const uint32_t key = port_key(port, protocol);
    map_put(&p->ports, slice_of(&key, sizeof key), p);
}

static void index_slices(struct work *w)
{
    struct arena *arena = &w->out->arena;
    for (size_t i = 0; i < w->in->slice_count; i++) {
        const struct json *slice = w->in->slices[i];
        struct slice service = json_string(label(slice, SLICES_LABEL)), type = json_string_at(slice, "addressType");
        if (service.size == 0 || label(slice, "service.kubernetes.io/headless") != NULL ||
            (type.size > 0 && !slice_is(type, ip_family_name(w->in->family))))
            continue;
        struct slice key = slice_str(arena_printf(
            arena, "%.*s/%.*s", SLICE_ARGS(json_string_at(slice, "metadata.namespace")), SLICE_ARGS(service)));
        struct slice_list *list = map_get(&w->by_service, key);
        if (list == NULL) {
            list = arena_alloc(arena, sizeof *list);
            map_put(&w->by_service, key, list);
        }
        list->slices = grown(arena, list->slices, list->count, &list->capacity, sizeof *list->slices);
        list->slices[list->count++] = slice;
    }
}

/* --- endpoints of one service port --- */

enum readiness { READY, SERVING_TERMINATING };

/* Absent conditions mean ready, serving and not terminating (discovery/v1). */
static bool endpoint_is(const struct json *endpoint, enum readiness which)
{
    const struct json *conditions = json_get(endpoint, "conditions");
    bool ready = json_bool_at(conditions, "ready", true), terminating = json_bool_at(conditions, "terminating", false);
    if (which == READY)
        return ready;
    return terminating && json_bool_at(conditions, "serving", true);
}

static enum model_hint hint_of(const struct json *hints, const char *here)
{
    struct json_iterator at = json_iterate(hints);
    enum model_hint hint = MODEL_NO_HINT;
    while (hint != MODEL_HINTED_HERE && json_next(&at))
        hint = here != NULL && slice_is(json_string_at(at.value, "name"), here) ? MODEL_HINTED_HERE
                                                                                : MODEL_HINTED_ELSEWHERE;
    return hint;
}

static void take_endpoint(struct work *w, const struct json *endpoint, uint16_t port, struct candidates *ret)
{
    char address[IP_TEXT_MAX];
    if (ret->count >= MODEL_ENDPOINTS_MAX ||
        !model_is_of(json_string(json_element(json_get(endpoint, "addresses"), 0)), w->in->family, address))
        return;
    ret->items = grown(&w->out->arena, ret->items, ret->count, &ret->capacity, sizeof *ret->items);
    struct rule_endpoint *e = &ret->items[ret->count++];
    *e = (struct rule_endpoint){.port = port};
    memcpy(e->address, address, sizeof address);
    e->local = slice_is(json_string_at(endpoint, "nodeName"), w->in->node_name);
    e->nodeless = json_string_at(endpoint, "nodeName").size == 0;
    e->hints[MODEL_FOR_NODE] = hint_of(json_at(endpoint, "hints.forNodes"), w->in->node_name);
    e->hints[MODEL_FOR_ZONE] = hint_of(json_at(endpoint, "hints.forZones"), w->in->zone);
}

bool model_may_be_own_pod(const struct rule_endpoint *e, const struct ip_range *pods)
{
    struct ip address;
    return e->local || (e->nodeless && ip_read(slice_str(e->address), &address) && ip_range_has(pods, &address));
}

static void take_slice(struct work *w, const struct json *slice, struct slice port_name, enum rule_protocol protocol,
                       enum readiness which, struct candidates *ret)
{
    struct json_iterator ports = json_iterate(json_get(slice, "ports"));
    while (json_next(&ports)) {
        enum rule_protocol its;
        uint16_t port;
        if (!slice_equal(json_string_at(ports.value, "name"), port_name) ||
            !read_port(json_get(ports.value, "port"), &port) ||
            !read_protocol(json_string_at(ports.value, "protocol"), &its) || its != protocol)
            continue;
        struct json_iterator at = json_iterate(json_get(slice, "endpoints"));
        while (json_next(&at))
            if (endpoint_is(at.value, which))
                take_endpoint(w, at.value, port, ret);
    }
}

int model_endpoint_order(const void *a, const void *b)
{
    const struct rule_endpoint *x = a, *y = b;
    int order = strcmp(x->address, y->address);
    return order != 0 ? order : (x->port > y->port) - (x->port < y->port);
}

/* An endpoint may stand in two slices while a controller moves it. */
static void sort_endpoints(struct candidates *c)
{
    size_t kept = 0;
    if (c->count == 0)
        return;
    qsort(c->items, c->count, sizeof *c->items, model_endpoint_order);
    for (size_t i = 0; i < c->count; i++)
        if (kept == 0 || model_endpoint_order(&c->items[kept - 1], &c->items[i]) != 0)
            c->items[kept++] = c->items[i];
    c->count = kept;
}

static void endpoints_find(struct work *w, struct slice key, struct slice port_name, enum rule_protocol protocol,
                           enum readiness which, struct candidates *ret)
{
    struct slice_list *list = map_get(&w->by_service, key);
    for (size_t i = 0; list != NULL && i < list->count; i++)
        take_slice(w, list->slices[i], port_name, protocol, which, ret);
    sort_endpoints(ret);
}

static size_t count_local(const struct candidates *c)
{
    size_t n = 0;
    for (size_t i = 0; i < c->count; i++)
        n += c->items[i].local;
    return n;
}

static void keep_local(struct arena *arena, struct candidates *c)
{
    struct candidates local = {.items = arena_alloc(arena, MAX(c->count, (size_t)1) * sizeof *c->items)};
    for (size_t i = 0; i < c->count; i++)
        if (c->items[i].local)
            local.items[local.count++] = c->items[i];
    *c = local;
}

/* The endpoints that are meant for this node, else for its zone, else all. Hints count only if all endpoints have them. */
static struct candidates nearest(struct arena *arena, const struct candidates *c)
{
    struct candidates near = {.items = arena_alloc(arena, MAX(c->count, (size_t)1) * sizeof *c->items)};
    for (size_t scope = 0; scope < MODEL_HINT_SCOPES && near.count == 0; scope++) {
        size_t i = 0;
        for (; i < c->count && c->items[i].hints[scope] != MODEL_NO_HINT; i++)
            if (c->items[i].hints[scope] == MODEL_HINTED_HERE)
                near.items[near.count++] = c->items[i];
        if (i < c->count)
            near.count = 0;
    }
    return near.count > 0 ? near : *c;
}

/* The endpoints of `c` that `taken` lacks. Both are sorted. */
static struct candidates without(struct arena *arena, const struct candidates *c, const struct candidates *taken)
{
    struct candidates rest = {.items = arena_alloc(arena, MAX(c->count, (size_t)1) * sizeof *c->items)};
    for (size_t i = 0; i < c->count; i++)
        if (taken->count == 0 || bsearch(&c->items[i], taken->items, taken->count, sizeof *c->items, model_endpoint_order) == NULL)
            rest.items[rest.count++] = c->items[i];
    return rest;
}

/* The endpoints of both, sorted. Those that `base` lacks serve only local clients. */
static struct candidates joined(struct arena *arena, const struct candidates *base, const struct candidates *more)
{
    const struct candidates added = without(arena, more, base);
    if (added.count == 0)
        return *base;

    struct candidates both = {.items = arena_alloc(arena, (base->count + added.count) * sizeof *base->items)};
    for (size_t i = 0; i < base->count; i++)
        both.items[both.count++] = base->items[i];
    for (size_t i = 0; i < added.count; i++) {
        both.items[both.count] = added.items[i];
        both.items[both.count++].only_local = true;
    }
    sort_endpoints(&both);
    return both;
}

/* --- rules --- */

/* What all rules of one service port share. */
struct port_facts {
    struct candidates near;      /* the ready ones that this node should use; else all that serve while terminating */
    struct candidates for_local; /* this node's ready ones; else those of it that serve while terminating */
    struct candidates external;  /* `near`, and with externalTrafficPolicy Local also `for_local` */
    struct candidates serving;   /* of UDP: all that are ready or serve while terminating */
    bool external_local;
    uint16_t port;
    enum rule_protocol protocol;
    unsigned affinity_seconds;
    const char *comment;
};

static void add_rule(struct work *w, const struct port_facts *f, const struct rule *r)
{
    struct rules *out = w->out;
    out->rules = grown(&out->arena, out->rules, out->count, &w->capacity, sizeof *out->rules);
    struct rule *added = &out->rules[out->count++];
    *added = *r;
    added->protocol = f->protocol;
    added->affinity_seconds = f->affinity_seconds;
    added->comment = f->comment;
    if (f->serving.count > r->endpoint_count) {
        const struct candidates rest = without(&out->arena, &f->serving, &(struct candidates){r->endpoints, r->endpoint_count, 0});
        added->bypassed = rest.items;
        added->bypassed_count = rest.count;
    }
}

static void set_endpoints(struct rule *r, const struct candidates *c, bool others)
{
    r->endpoints = c->items;
    r->endpoint_count = c->count;
    r->verdict = c->count > 0 ? RULE_FORWARD : others ? RULE_DROP : RULE_REJECT;
}

static void cluster_rule(struct work *w, const struct port_facts *f, const struct json *service)
{
    struct rule r = {.port = f->port};
    if (!model_is_of(model_cluster_address(service, w->in->family), w->in->family, r.address))
        return;
    r.internal_local = slice_is(json_string_at(service, "spec.internalTrafficPolicy"), "Local");
    if (r.internal_local)
        set_endpoints(&r, &f->for_local, f->near.count > 0);
    else
        set_endpoints(&r, &f->near, false);
    add_rule(w, f, &r);
}

static int client_order(const void *a, const void *b)
{
    return ip_order(&((const struct ip_range *)a)->first, &((const struct ip_range *)b)->first);
}

static bool has_this_node(const struct work *w, const struct ip_range *ranges, size_t count)
{
    const struct model_node_ports *node = w->in->on_node;
    size_t first = 0;
    while (node != NULL && first < node->address_count && ip_family(&node->addresses[first]) != w->in->family)
        first++;
    for (size_t i = 0; node != NULL && first < node->address_count && i < count; i++)
        if (ip_range_has(&ranges[i], &node->addresses[first]))
            return true;
    return false;
}

/* Networks that meet become one: the kernel wants each address once. A node that holds the load balancer's address uses
 * it as the source of its own connections, so that address is allowed if the node is. */
static void restrict_clients(struct work *w, const struct json *networks, size_t most, struct rule *r)
{
    struct json_iterator at = json_iterate(networks);
    struct ip_range *c = arena_alloc(&w->out->arena, (MIN(json_size(networks), most) + 1) * sizeof *c);
    size_t count = 0, kept = 0;
    while (at.position < most && json_next(&at))
        count += ip_network_read(slice_trim(json_string(at.value)), &c[count]) &&
                 ip_family(&c[count].first) == w->in->family;
    struct ip own;
    if (has_this_node(w, c, count) && ip_read(slice_str(r->address), &own))
        c[count++] = (struct ip_range){own, own};
    qsort(c, count, sizeof *c, client_order);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || ip_order(&c[i].first, &c[kept - 1].last) > 0)
            c[kept++] = c[i];
        else if (ip_order(&c[i].last, &c[kept - 1].last) > 0)
            c[kept - 1].last = c[i].last;
    }
    r->restricted = json_size(networks) > 0;
    r->clients = c;
    r->client_count = kept;
}

/* `clients`: the networks that may come in; NULL or none: everybody. */
static void external_rule(struct work *w, const struct port_facts *f, const struct json *service, struct slice address,
                          uint16_t port, const struct json *clients)
{
    struct rule r = {.port = port, .external = true, .external_local = f->external_local, .on_node = address.size == 0};
    if (address.size > 0 && !model_is_of(address, w->in->family, r.address))
        return;
    restrict_clients(w, clients, service_ranges_max(json_size(json_at(service, "spec.ports"))), &r);
    set_endpoints(&r, &f->external, false);
    add_rule(w, f, &r);
}

/* Each address of a load balancer repeats the source ranges; one of each family always gets rules. */
static size_t balancers_max(const struct json *service)
{
    const size_t ports = json_size(json_at(service, "spec.ports"));
    const size_t ranges = json_size(json_at(service, "spec.loadBalancerSourceRanges"));
    return MIN(service_addresses_max(ports), MAX(service_ranges_max(ports * ranges), (size_t)IP_FAMILIES));
}

/* kube-proxy ignores the annotation and leaves it to the load balancer. Another's may hide the clients' addresses. */
struct json *model_adopt_source_ranges(struct json_doc *d, struct json *service)
{
    const struct json *annotations = json_at(service, "metadata.annotations");
    struct slice rest = slice_trim(json_string(json_get(annotations, MODEL_RANGES_ANNOTATION)));
    const bool is_ours = json_get(annotations, MODEL_NODE_ANNOTATION) != NULL ||
                         condition_find(json_get(service, "status"), NODE_BALANCER_CONDITION) != NULL;
    if (rest.size == 0 || !is_ours || json_size(json_at(service, "spec.loadBalancerSourceRanges")) > 0)
        return service;

    struct json *ranges = json_new_array(d);
    while (rest.size > 0)
        json_append(ranges, json_new_string(d, slice_cut(&rest, ',')));
    json_set(d, json_ensure_object(d, service, "spec"), "loadBalancerSourceRanges", ranges);
    return service;
}

bool model_service_exceeds(const struct json *service)
{
    const size_t ports = json_size(json_at(service, "spec.ports"));
    const struct json *ingress = json_at(service, "status.loadBalancer.ingress");
    const bool needs_rules = !slice_is(json_string_at(json_element(ingress, 0), "ipMode"), "Proxy");
    return json_size(json_at(service, "spec.externalIPs")) > service_addresses_max(ports) ||
           json_size(json_at(service, "spec.loadBalancerSourceRanges")) > service_ranges_max(ports) ||
           (needs_rules && json_size(ingress) > balancers_max(service));
}

static void node_address_rules(struct work *w, const struct port_facts *f, const struct json *service)
{
    const struct model_node_ports *p = w->in->on_node;
    const uint32_t key = port_key(f->port, f->protocol);
    char text[IP_TEXT_MAX];
    if (p == NULL || map_get(&p->ports, slice_of(&key, sizeof key)) == NULL)
        return;
    const size_t first = w->out->count;
    for (size_t i = 0; i < MIN(p->address_count, balancers_max(service)); i++) {
        ip_print(&p->addresses[i], text);
        external_rule(w, f, service, slice_str(text), f->port, json_at(service, "spec.loadBalancerSourceRanges"));
    }
    for (size_t i = first; i < w->out->count; i++)
        w->out->rules[i].on_node = true;
}

static void external_rules(struct work *w, const struct port_facts *f, const struct json *service,
                           const struct json *port)
{
    const struct json *clients = json_at(service, "spec.loadBalancerSourceRanges");
    const size_t most = service_addresses_max(json_size(json_at(service, "spec.ports")));
    const size_t balancers = balancers_max(service);
    uint16_t node_port;
    if (read_port(json_get(port, "nodePort"), &node_port))
        external_rule(w, f, service, (struct slice){NULL, 0}, node_port, NULL);
    struct json_iterator at = json_iterate(json_at(service, "spec.externalIPs"));
    while (at.position < most && json_next(&at))
        if (json_string(at.value).size > 0)
            external_rule(w, f, service, json_string(at.value), f->port, NULL);
    at = json_iterate(json_at(service, "status.loadBalancer.ingress"));
    while (at.position < balancers && json_next(&at))
        if (json_string_at(at.value, "ip").size > 0 && !slice_is(json_string_at(at.value, "ipMode"), "Proxy"))
            external_rule(w, f, service, json_string_at(at.value, "ip"), f->port, clients);
}

static unsigned affinity(const struct json *service)
{
    if (!slice_is(json_string_at(service, "spec.sessionAffinity"), "ClientIP"))
        return 0;
    int64_t seconds = json_int_at(service, "spec.sessionAffinityConfig.clientIP.timeoutSeconds", AFFINITY_DEFAULT_S);
    return seconds < 1 || seconds > 86400 ? AFFINITY_DEFAULT_S : (unsigned)seconds;
}

size_t model_count_serving(const struct rule *r, bool stays_local)
{
    size_t count = 0;
    for (size_t i = 0; i < r->endpoint_count; i++)
        count += model_serves(&r->endpoints[i], stays_local);
    return count;
}

/* A load balancer goes on sending to this node until its health check fails, so its terminating pods serve meanwhile. */
static void choose_endpoints(struct arena *arena, const struct candidates *ready, const struct candidates *terminating,
                             struct port_facts *f)
{
    f->for_local = count_local(ready) > 0 ? *ready : *terminating;
    keep_local(arena, &f->for_local);
    f->near = ready->count > 0 ? nearest(arena, ready) : *terminating;
    f->external = f->external_local ? joined(arena, &f->near, &f->for_local) : f->near;
    if (f->protocol == RULE_UDP)
        f->serving = joined(arena, ready, terminating);
}

static void service_port(struct work *w, const struct json *service, struct slice key, const struct json *port)
{
    struct port_facts f = {.affinity_seconds = affinity(service)};
    struct slice name = json_string_at(port, "name");
    if (!model_read_port(port, &f.port, &f.protocol))
        return;
    f.comment = arena_printf(&w->out->arena, "%.*s%s%.*s", SLICE_ARGS(key), name.size > 0 ? ":" : "", (int)name.size,
                             name.size > 0 ? name.data : "");
    f.external_local = slice_is(json_string_at(service, "spec.externalTrafficPolicy"), "Local");
    struct candidates ready = {0}, terminating = {0};
    endpoints_find(w, key, name, f.protocol, READY, &ready);
    endpoints_find(w, key, name, f.protocol, SERVING_TERMINATING, &terminating);
    choose_endpoints(&w->out->arena, &ready, &terminating, &f);
    cluster_rule(w, &f, service);
    external_rules(w, &f, service, port);
    node_address_rules(w, &f, service);
}

static void service_rules(struct work *w, const struct json *service)
{
    struct slice name = json_string_at(service, "metadata.name"), address = json_string_at(service, "spec.clusterIP");
    if (name.size == 0 || model_service_ignored(service) || model_cluster_address(service, w->in->family).size == 0 ||
        (w->in->skip_address != NULL && slice_is(address, w->in->skip_address)))
        return;
    struct slice key = slice_str(arena_printf(
        &w->out->arena, "%.*s/%.*s", SLICE_ARGS(json_string_at(service, "metadata.namespace")), SLICE_ARGS(name)));
    struct json_iterator at = json_iterate(json_at(service, "spec.ports"));
    while (json_next(&at))
        service_port(w, service, key, at.value);
}

int model_triple_order(const void *a, const void *b)
{
    const struct rule *x = a, *y = b;
    if (x->protocol != y->protocol)
        return x->protocol < y->protocol ? -1 : 1;
    int order = strcmp(x->address, y->address);
    return order != 0 ? order : (x->port > y->port) - (x->port < y->port);
}

static int rule_order(const void *a, const void *b)
{
    int order = model_triple_order(a, b);
    return order != 0 ? order : strcmp(((const struct rule *)a)->comment, ((const struct rule *)b)->comment);
}

/* Two services may claim one external IP and port: the first by name has it. */
static void sort_rules(struct rules *r)
{
    size_t kept = 0;
    if (r->count == 0)
        return;
    qsort(r->rules, r->count, sizeof *r->rules, rule_order);
    for (size_t i = 0; i < r->count; i++)
        if (kept == 0 || model_triple_order(&r->rules[kept - 1], &r->rules[i]) != 0)
            r->rules[kept++] = r->rules[i];
    r->count = kept;
}

/* The rules alone, without what making them took: every service's are kept. Rules of one port share their lists. */
static void pack(struct rules *r)
{
    struct rules packed = {.count = r->count};
    if (r->count > 0)
        packed.rules = arena_dup(&packed.arena, r->rules, r->count * sizeof *r->rules);
    for (size_t i = 0; i < r->count; i++) {
        const struct rule *from = &r->rules[i], *last = i == 0 ? NULL : from - 1;
        struct rule *to = &packed.rules[i];
        to->comment = last != NULL && last->comment == from->comment
                          ? packed.rules[i - 1].comment
                          : arena_strdup(&packed.arena, slice_str(from->comment));
        if (last != NULL && last->endpoints == from->endpoints && last->endpoint_count == from->endpoint_count)
            to->endpoints = packed.rules[i - 1].endpoints;
        else
            to->endpoints = arena_dup(&packed.arena, from->endpoints, from->endpoint_count * sizeof *from->endpoints);
        to->bypassed = from->bypassed_count == 0
                           ? NULL
                           : arena_dup(&packed.arena, from->bypassed, from->bypassed_count * sizeof *from->bypassed);
        to->clients = from->client_count == 0
                          ? NULL
                          : arena_dup(&packed.arena, from->clients, from->client_count * sizeof *from->clients);
    }
    rules_release(r);
    *r = packed;
}

void model_rules(const struct model_input *in, struct rules *ret)
{
    struct work w = {.in = in, .out = ret};
    *ret = (struct rules){0};
    index_slices(&w);
    for (size_t i = 0; i < in->service_count; i++)
        service_rules(&w, in->services[i]);
    sort_rules(ret);
    pack(ret);
    map_release(&w.by_service);
}

void rules_release(struct rules *r)
{
    if (r == NULL)
        return;
    arena_clear(&r->arena);
    *r = (struct rules){0};
}
