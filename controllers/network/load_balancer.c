/* The service-loadbalancer controller gives each LoadBalancer Service an address from the pool, and a node that
 * announces it. The proxy of the node that the annotation names takes the address. All Services share one key,
 * because addresses must be unique. Without a pool the controller only cleans up after an earlier one. */
#include "common/base.h"

#include "common/kube/fields.h"
#include "common/kube/network_parts.h"
#include "common/map.h"
#include "common/mem.h"
#include "controllers/framework/address_pool.h"
#include "controllers/framework/shared.h"
#include "controllers/network/node_addresses.h"
#include "controllers/network/service_pods.h"

#include <stdlib.h>

#define COMPONENT "service-controller"
#define FINALIZER "service.kubernetes.io/load-balancer-cleanup"
#define OWN_CLASS "keelson.io/address-pool"
#define SLICES "endpointslices.discovery.k8s.io"

/* --- keys to reconcile --- */

static void add_pool(const struct view *v, controller_add_fn *add, void *arg)
{
    if (v->pool != NULL)
        add(arg, SLICE("pool"));
}

static void service_keys(const struct view *v, struct object *service, controller_add_fn *add, void *arg)
{
    if (service->finalizers || object_mentions(service, LOAD_BALANCER_NODE_ANNOTATION))
        add(arg, SLICE("pool"));
    else if (service_is_balanced(service))
        add_pool(v, add, arg);
}

static void node_keys(const struct view *v, struct object *node, controller_add_fn *add, void *arg)
{
    (void)node;
    add_pool(v, add, arg);
}

static bool node_matters(const struct object *old, const struct object *new)
{
    return old->ready != new->ready || old->deleting != new->deleting || old->labels_hash != new->labels_hash;
}

/* With externalTrafficPolicy Local, the endpoints determine which nodes are eligible. */
static void slice_keys(const struct view *v, struct object *slice, controller_add_fn *add, void *arg)
{
    const struct object *service = v->pool == NULL ? NULL : service_of_slice(v, slice);
    if (service != NULL && service_is_balanced(service))
        add_pool(v, add, arg);
}

static void setting_keys(const struct view *v, struct object *map, controller_add_fn *add, void *arg)
{
    (void)v;
    if (network_parts_is(map))
        add(arg, SLICE("pool"));
}

static const struct controller_watch balancer_watches[] = {
    {.resource = "services", .keys = service_keys},
    {.resource = "nodes", .keys = node_keys, .matters = node_matters},
    {.resource = SLICES, .keys = slice_keys},
    {.resource = "configmaps", .keys = setting_keys},
    {0},
};

/* --- Services and nodes --- */

struct objects {
    struct object **list;
    size_t count, capacity;
};

struct balanced {
    struct object *object;
    const struct json *service;
    struct ip address; /* size 0: none */
    const char *why;   /* why it has no address */
};

struct balancing {
    const struct view *view;
    struct plan *plan;
    struct objects services, nodes;
    struct map taken; /* addresses, as bytes */
    struct search {
        size_t range;
        uint64_t offset;
    } searches[IP_FAMILIES]; /* where the search for a free address continues */
};

static void append(struct objects *o, struct object *one)
{
    ARRAY_GROW(o->list, o->count, o->capacity, 16);
    o->list[o->count++] = one;
}

static void take_service(void *arg, struct object *o)
{
    struct balancing *b = arg;
    if (o->finalizers || service_is_balanced(o))
        append(&b->services, o);
}

static void take_node(void *arg, struct object *o)
{
    struct balancing *b = arg;
    if (o->ready == OBJECT_READY && !o->deleting && object_label(o, SLICE(NODE_BALANCER_EXCLUDED)).data == NULL)
        append(&b->nodes, o);
}

static int by_key(const void *a, const void *b)
{
    const struct object *const *x = a, *const *y = b;
    return strcmp((*x)->key, (*y)->key);
}

/* The oldest Service chooses first. */
static int by_age(const void *a, const void *b)
{
    const struct object *const *x = a, *const *y = b;
    return (*x)->created_us != (*y)->created_us ? ((*x)->created_us > (*y)->created_us ? 1 : -1) : by_key(a, b);
}

static struct slice node_of(const struct json *service)
{
    return json_string(json_get(json_at(service, "metadata.annotations"), LOAD_BALANCER_NODE_ANNOTATION));
}

static bool is_ours(const struct json *service)
{
    struct slice class = json_string_at(service, "spec.loadBalancerClass");
    return slice_is(json_string_at(service, "spec.type"), "LoadBalancer") &&
           (class.size == 0 || slice_is(class, OWN_CLASS));
}

/* --- addresses --- */

static bool take(struct balancing *b, const struct ip *address)
{
    struct slice key = slice_of((const char *)address->bytes, address->size);
    return address_pool_has(b->view->pool, address) && map_get(&b->taken, key) == NULL &&
           map_put(&b->taken, key, b) == NULL;
}

static bool shown_address(const struct balanced *s, struct ip *ret)
{
    return ip_read(json_string_at(json_element(json_at(s->service, "status.loadBalancer.ingress"), 0), "ip"), ret);
}

/* A Service keeps its address unless it requests another, or gives up that family. */
static void keep_address(struct balancing *b, struct balanced *s)
{
    const struct slice text = json_string_at(s->service, "spec.loadBalancerIP");
    struct ip has, wanted;
    if (shown_address(s, &has) && (text.size == 0 || (ip_read(text, &wanted) && ip_order(&wanted, &has) == 0)) &&
        service_families(s->service).has[ip_family(&has)] && take(b, &has))
        s->address = has;
}

/* An address stays reserved while a status shows it, because a node may still announce it. A deleted Service that
 * only other finalizers hold has released its address. */
static void keep_from_others(struct balancing *b, const struct balanced *s)
{
    struct ip has;
    if (s->address.size == 0 && (!s->object->deleting || node_of(s->service).data != NULL) && shown_address(s, &has))
        (void)take(b, &has);
}

/* Takes the lowest free address. All skipped addresses are taken, so they are not checked again. */
static bool take_next(struct balancing *b, enum ip_family family, struct ip *ret)
{
    for (struct search *at = &b->searches[family]; at->range < b->view->pool->count; at->range++, at->offset = 0) {
        const struct ip_range *r = &b->view->pool->ranges[at->range];
        for (; ip_family(&r->first) == family && at->offset <= ip_distance(&r->first, &r->last); at->offset++) {
            const struct ip address = ip_plus(r->first, at->offset);
            if (take(b, &address)) {
                *ret = address;
                return true;
            }
        }
    }
    return false;
}

static void take_requested(struct balancing *b, struct balanced *s, struct slice text)
{
    struct ip address;
    const bool valid = ip_read(text, &address);
    if (valid && !service_families(s->service).has[ip_family(&address)])
        s->why = arena_printf(&b->plan->arena, "the address %.*s is %s, which is not in the Service's ipFamilies",
                              SLICE_ARGS(text), ip_family_name(ip_family(&address)));
    else if (valid && take(b, &address))
        s->address = address;
    else
        s->why = arena_printf(&b->plan->arena, "the address %.*s is in use or outside the pool", SLICE_ARGS(text));
}

/* The address is of the first of the Service's families that the pool has. */
static void choose_address(struct balancing *b, struct balanced *s)
{
    const struct slice wanted = json_string_at(s->service, "spec.loadBalancerIP");
    const struct service_families families = service_families(s->service);
    const enum ip_family second = families.first == IP_V4 ? IP_V6 : IP_V4;
    const enum ip_family family = address_pool_has_family(b->view->pool, families.first) ? families.first : second;
    if (!families.has[family])
        s->why = arena_printf(&b->plan->arena, "the address pool is %s, and the Service is %s-only",
                              ip_family_name(second), ip_family_name(families.first));
    else if (wanted.size > 0)
        take_requested(b, s, wanted);
    else if (!take_next(b, family, &s->address))
        s->why = "the address pool is exhausted";
}

/* --- the node that announces an address --- */

/* Keeps the current node while it is eligible. Otherwise the address picks one, which spreads the addresses over the
 * nodes. */
static struct slice elect(const struct balancing *b, const struct balanced *s)
{
    bool local = slice_is(json_string_at(s->service, "spec.externalTrafficPolicy"), "Local");
    SCOPED(map_release) struct map serving = {0};
    struct slice now = node_of(s->service), elected = SLICE("");
    size_t n = 0;
    if (local)
        service_serving_nodes(b->view, s->object, b->plan->doc, &serving);
    const struct object **can = arena_alloc(&b->plan->arena, (b->nodes.count + 1) * sizeof can[0]);
    for (size_t i = 0; i < b->nodes.count; i++)
        if (!local || map_get(&serving, b->nodes.list[i]->name) != NULL)
            can[n++] = b->nodes.list[i];
    if (n > 0)
        elected = can[(s->address.bytes[s->address.size - 2] * 256u + s->address.bytes[s->address.size - 1]) % n]->name;
    for (size_t i = 0; i < n; i++)
        if (slice_equal(can[i]->name, now))
            elected = now;
    return elected;
}

/* --- writing --- */

/* True when there was something to write. */
static bool write_metadata(struct plan *p, const struct balanced *s, bool balanced, struct slice node)
{
    struct json_doc *d = p->doc;
    if (json_has(json_at(s->service, "metadata.finalizers"), FINALIZER) == balanced &&
        (balanced ? slice_equal(node_of(s->service), node) : node_of(s->service).data == NULL))
        return false;
    struct json *body = json_new_object(d), *metadata = json_ensure_object(d, body, "metadata"),
                *finalizers = json_new_array(d);
    struct json_iterator i = json_iterate(json_at(s->service, "metadata.finalizers"));
    while (json_next(&i))
        if (!slice_is(json_string(i.value), FINALIZER))
            json_append(finalizers, json_copy(d, i.value));
    if (balanced)
        json_append(finalizers, json_new_str(d, FINALIZER));
    json_set_str(d, metadata, "resourceVersion", s->object->resource_version);
    json_set(d, metadata, "finalizers", finalizers);
    json_set(d, json_ensure_object(d, metadata, "annotations"), LOAD_BALANCER_NODE_ANNOTATION,
             balanced ? json_new_string(d, node) : json_new_null(d));
    plan_patch(p, "services", s->object->namespace, s->object->name, body);
    plan_always(p);
    return true;
}

/* True if the address changed. */
static bool write_address(struct plan *p, const struct balanced *s)
{
    struct json_doc *d = p->doc;
    const struct json *before = json_at(s->service, "status.loadBalancer.ingress");
    struct slice has = json_string_at(json_element(before, 0), "ip");
    char text[IP_TEXT_MAX] = "";
    if (s->address.size != 0)
        ip_print(&s->address, text);
    if (s->address.size == 0 ? json_size(before) == 0 : json_size(before) == 1 && slice_is(has, text))
        return false;
    struct json *status = json_new_object(d), *balancer = json_ensure_object(d, status, "loadBalancer");
    struct json *ingress = json_new_array(d), *one = json_new_object(d);
    json_set_str(d, one, "ip", text);
    json_append(ingress, one);
    json_set(d, balancer, "ingress", s->address.size == 0 ? json_new_null(d) : ingress);
    plan_patch_status(p, "services", s->object, status);
    plan_exact(p, s->object); /* its type may have changed */
    plan_always(p);
    return true;
}

static void balance(struct balancing *b, struct balanced *s)
{
    const struct json *about = plan_about(b->plan, "services", s->object);
    if (s->address.size == 0)
        choose_address(b, s);
    /* The address is written after the finalizer is seen. Without the finalizer, the address would never be
     * released. */
    if (write_metadata(b->plan, s, true, s->address.size == 0 || b->view->pool->unannounced ? SLICE("") : elect(b, s)))
        return;
    if (write_address(b->plan, s) && s->address.size != 0)
        plan_event(b->plan, about, COMPONENT, "Normal", "EnsuredLoadBalancer", "Ensured load balancer",
                   b->view->wall_us);
    if (s->why != NULL)
        plan_event_once(b->plan, about, COMPONENT, "Warning", "SyncLoadBalancerFailed",
                        arena_printf(&b->plan->arena, "Error syncing load balancer: %s", s->why), b->view->wall_us);
}

/* Another controller may use a finalizer of the same name. It is ours if our annotation is present, or if there is a
 * pool and the Service has no other class. The annotation is removed last, because it marks unfinished cleanup. */
static void let_go(const struct view *v, struct plan *p, struct balanced *s)
{
    bool mine = node_of(s->service).data != NULL || (v->pool != NULL && is_ours(s->service));
    s->address.size = 0;
    if (mine && (s->object->deleting || !write_address(p, s)))
        (void)write_metadata(p, s, false, SLICE(""));
}

static void balancer_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct balancing b = {.view = v, .plan = plan};
    (void)key;
    view_each(v, "services", take_service, &b);
    view_each(v, "nodes", take_node, &b);
    if (b.services.count > 0)
        qsort(b.services.list, b.services.count, sizeof b.services.list[0], by_age);
    if (b.nodes.count > 0)
        qsort(b.nodes.list, b.nodes.count, sizeof b.nodes.list[0], by_key);
    struct balanced *all = arena_alloc(&plan->arena, (b.services.count + 1) * sizeof all[0]);
    for (size_t i = 0; i < b.services.count; i++) {
        all[i] = (struct balanced){.object = b.services.list[i], .service = object_tree(b.services.list[i], plan->doc)};
        if (v->pool != NULL && is_ours(all[i].service) && !all[i].object->deleting)
            keep_address(&b, &all[i]);
    }
    for (size_t i = 0; v->pool != NULL && i < b.services.count; i++)
        keep_from_others(&b, &all[i]);
    /* A node's own address must leave the status before a node is chosen to announce the address there. */
    const bool nodes_serve = node_balancer_is_enabled(v);
    for (size_t i = 0; i < b.services.count; i++)
        if (!is_ours(all[i].service) || all[i].object->deleting || nodes_serve)
            let_go(v, plan, &all[i]);
        else if (v->pool != NULL && !node_balancer_has_served(all[i].object))
            balance(&b, &all[i]);
    map_release(&b.taken);
    mem_free(b.services.list);
    mem_free(b.nodes.list);
}

const struct controller controller_load_balancer = {
    .name = "service-loadbalancer",
    .watches = balancer_watches,
    .reconcile = balancer_reconcile,
};
