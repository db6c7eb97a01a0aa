#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/fields.h"
#include "controllers/framework/claim.h"
#include "controllers/framework/shared.h"
#include "controllers/network/service_pods.h"

#include <stdlib.h>

bool service_selects(const struct json *service)
{
    return json_size(json_at(service, "spec.selector")) > 0 &&
           !slice_is(json_string_at(service, "spec.type"), "ExternalName");
}

bool service_is_headless(const struct json *service)
{
    return slice_is(json_string_at(service, "spec.clusterIP"), "None");
}

static enum ip_family family_of(struct slice address)
{
    return slice_find(address, ':') < address.size ? IP_V6 : IP_V4;
}

struct slice service_pod_address(const struct object *pod, enum ip_family f)
{
    if (pod->ip.size > 0 && family_of(pod->ip) == f)
        return pod->ip;
    return pod->second_ip.size > 0 && family_of(pod->second_ip) == f ? pod->second_ip : (struct slice){0};
}

/* Those that it says; else that of its address; both of one without. */
struct service_families service_families(const struct json *service)
{
    const struct json *list = json_at(service, "spec.ipFamilies");
    const struct slice address = json_string_at(service, "spec.clusterIP");
    struct service_families f = {.said = json_size(list) > 0, .first = IP_V4};
    struct json_iterator i = json_iterate(list);
    while (json_next(&i)) {
        const enum ip_family one = slice_is(json_string(i.value), "IPv6") ? IP_V6 : IP_V4;
        f.first = i.position == 1 ? one : f.first;
        f.has[one] = true;
    }
    if (!f.said && address.size > 0 && !slice_is(address, "None"))
        f.has[f.first = family_of(address)] = true;
    else if (!f.said)
        f.has[IP_V4] = f.has[IP_V6] = true;
    return f;
}

static int64_t port_among(const struct json *containers, bool sidecars, struct slice name, struct slice protocol)
{
    struct json_iterator c = json_iterate(containers);
    while (json_next(&c)) {
        if (sidecars && !slice_is(json_string_at(c.value, "restartPolicy"), "Always"))
            continue;
        struct json_iterator p = json_iterate(json_get(c.value, "ports"));
        while (json_next(&p)) {
            struct slice its = json_string_at(p.value, "protocol");
            if (slice_equal(json_string_at(p.value, "name"), name) &&
                slice_equal(its.size == 0 ? SLICE("TCP") : its, protocol))
                return json_int_at(p.value, "containerPort", 0);
        }
    }
    return 0;
}

static int64_t port_named(const struct json *pod, struct slice name, struct slice protocol)
{
    const int64_t port = port_among(json_at(pod, "spec.containers"), false, name, protocol);
    return port > 0 ? port : port_among(json_at(pod, "spec.initContainers"), true, name, protocol);
}

/* The ports of a Service on one pod; a named one that the pod does not have is left out. */
static struct json *resolve_ports(struct json_doc *d, const struct json *service, const struct json *pod)
{
    struct json *ports = json_new_array(d);
    struct json_iterator i = json_iterate(json_at(service, "spec.ports"));
    while (json_next(&i)) {
        struct slice protocol = json_string_at(i.value, "protocol"), name = json_string_at(i.value, "name");
        const struct json *target = json_get(i.value, "targetPort"), *application = json_get(i.value, "appProtocol");
        protocol = protocol.size == 0 ? SLICE("TCP") : protocol;
        int64_t number = json_int_or(target, 0);
        if (json_type(target) == JSON_STRING)
            number = port_named(pod, json_string(target), protocol);
        else if (number == 0)
            number = json_int_at(i.value, "port", 0);
        if (number <= 0)
            continue;
        struct json *port = json_new_object(d);
        json_set_string(d, port, "name", name.data == NULL ? SLICE("") : name);
        json_set_int(d, port, "port", number);
        json_set_string(d, port, "protocol", protocol);
        if (application != NULL)
            json_set(d, port, "appProtocol", json_copy(d, application));
        json_append(ports, port);
    }
    return ports;
}

/* Pods whose containers say the same of their ports. */
struct service_shape {
    struct slice containers, sidecars;
    size_t ports;
};

struct gathering {
    struct service_pods *list;
    struct plan *plan;
    const struct json *service;
    bool by_name; /* a port of the Service leads to a named one of the pod's */
    bool terminating;
};

static bool names_ports(const struct json *service)
{
    struct json_iterator i = json_iterate(json_at(service, "spec.ports"));
    while (json_next(&i))
        if (json_type(json_get(i.value, "targetPort")) == JSON_STRING)
            return true;
    return false;
}

static size_t ports_index(struct service_pods *l, struct json *ports)
{
    for (size_t i = 0; i < l->ports_count; i++)
        if (service_ports_equal(l->ports[i], ports))
            return i;
    l->ports = mem_realloc(l->ports, (l->ports_count + 1) * sizeof l->ports[0]);
    l->ports[l->ports_count] = ports;
    return l->ports_count++;
}

static size_t ports_on(struct gathering *g, const struct object *pod)
{
    struct service_pods *l = g->list;
    struct slice containers = g->by_name ? pod->containers : (struct slice){0}, sidecars = {0};
    if (g->by_name)
        (void)json_pick(bytes_slice(pod->json), (const char *const[]){"spec.initContainers"}, 1, &sidecars, NULL); /* a cached object is valid */
    for (size_t i = 0; i < l->shape_count; i++)
        if (slice_equal(l->shapes[i].containers, containers) && slice_equal(l->shapes[i].sidecars, sidecars))
            return l->shapes[i].ports;
    struct json *tree = g->by_name ? object_tree(pod, g->plan->doc) : NULL;
    size_t ports = ports_index(l, resolve_ports(g->plan->doc, g->service, tree));
    l->shapes = mem_realloc(l->shapes, (l->shape_count + 1) * sizeof l->shapes[0]);
    l->shapes[l->shape_count++] = (struct service_shape){containers, sidecars, ports};
    return ports;
}

static void gather(void *arg, struct object *pod)
{
    struct gathering *g = arg;
    struct service_pods *l = g->list;
    if (pod->ended || pod->ip.size == 0 || (pod->deleting && !g->terminating))
        return;
    ARRAY_GROW(l->pods, l->count, l->capacity, 16);
    l->pods[l->count++] = (struct service_pod){.object = pod, .ports = ports_on(g, pod)};
}

static int by_key(const void *x, const void *y)
{
    const struct service_pod *a = x, *b = y;
    return strcmp(a->object->key, b->object->key);
}

void service_pods_collect(struct service_pods *l, const struct view *v, struct plan *plan, const struct object *o,
                          const struct json *service, bool terminating)
{
    struct gathering g = {l, plan, service, names_ports(service), terminating};
    if (cache_selector(o) != NULL)
        view_matching(v, "pods", o->namespace, cache_selector(o), gather, &g);
    if (l->count > 1)
        qsort(l->pods, l->count, sizeof l->pods[0], by_key);
}

void service_pods_release(struct service_pods *l)
{
    mem_free(l->pods);
    mem_free(l->ports);
    mem_free(l->shapes);
    *l = (struct service_pods){0};
}

struct json *service_pod_reference(struct json_doc *d, const struct object *pod)
{
    struct json *reference = json_new_object(d);
    json_set_str(d, reference, "kind", "Pod");
    json_set_string(d, reference, "namespace", pod->namespace);
    json_set_string(d, reference, "name", pod->name);
    json_set_str(d, reference, "uid", pod->uid);
    return reference;
}

struct slice service_pod_hostname(const struct object *service, const struct object *pod)
{
    return slice_equal(pod->subdomain, service->name) ? pod->hostname : (struct slice){0};
}

void service_keys_of_pod(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    if (pod->node.size > 0 || pod->ip.size > 0) /* else it never was an endpoint */
        view_selecting(v, "services", pod, controller_add_key, &(struct controller_adder){add, arg});
}

bool service_pod_matters(const struct object *old, const struct object *new)
{
    if (old->ip.size == 0 && new->ip.size == 0)
        return false;
    return old->ready != new->ready || old->ended != new->ended || old->deleting != new->deleting ||
           old->labels_hash != new->labels_hash || !slice_equal(old->ip, new->ip) ||
           !slice_equal(old->second_ip, new->second_ip) ||
           !slice_equal(old->node, new->node) || strcmp(old->uid, new->uid) != 0;
}

void service_set_trigger_time(const struct view *v, struct json_doc *d, struct json *metadata, const struct object *service, const struct service_pods *l,
                              const struct object *old)
{
    int64_t trigger_us = old == NULL ? service->created_us : INT64_MAX;
    for (size_t i = 0; old != NULL && i < l->count; i++)
        if (l->pods[i].object->ready_since_us / 1000000 >= view_seen_us(v, old) / 1000000) /* conditions have whole seconds */
            trigger_us = MIN(trigger_us, l->pods[i].object->ready_since_us);
    if (trigger_us > 0 && trigger_us < INT64_MAX)
        json_set_time(d, json_ensure_object(d, metadata, "annotations"), SERVICE_TRIGGER_TIME, trigger_us);
    else
        json_remove(json_get(metadata, "annotations"), SERVICE_TRIGGER_TIME);
}

#define SLICES "endpointslices.discovery.k8s.io"
#define SERVICE_LABEL "kubernetes.io/service-name"
#define MANAGER_LABEL "endpointslice.kubernetes.io/managed-by"

void service_key_of_orphan(const struct object *slice, controller_add_fn *add, void *arg)
{
    const struct slice name = object_label(slice, SLICE(SERVICE_LABEL));
    if (slice->owner_count > 0 || name.size == 0)
        return;
    char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(slice->namespace), SLICE_ARGS(name));
    add(arg, slice_str(key));
    mem_free(key);
}

struct orphans {
    struct plan *plan;
    const char *manager;
};

static void delete_if_orphan(void *arg, struct object *slice)
{
    const struct orphans *o = arg;
    if (slice->owner_count > 0 || slice->deleting || !slice_is(object_label(slice, SLICE(MANAGER_LABEL)), o->manager) ||
        !plan_has_capacity(o->plan, PLAN_ACTIONS_MAX))
        return;
    plan_delete(o->plan, SLICES, slice, "metadata.labels");
    plan_waits(o->plan); /* it serves on if its successor is refused */
}

void service_delete_orphans(const struct view *v, struct plan *plan, struct slice key, const char *manager)
{
    const struct slice namespace = slice_cut(&key, '/');
    char label[] = SERVICE_LABEL, *name = arena_strdup(&plan->arena, key);
    struct selector_term term = {.key = label, .operator = SELECTOR_EQUAL, .values = &name, .value_count = 1};
    view_matching(v, SLICES, namespace, &(struct selector){&term, 1}, delete_if_orphan, &(struct orphans){plan, manager});
}

static bool port_equal(const struct json *a, const struct json *b)
{
    static const char *const texts[] = {"name", "protocol", "appProtocol"};
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        if (!slice_equal(json_string_at(a, texts[i]), json_string_at(b, texts[i])))
            return false;
    return json_int_at(a, "port", 0) == json_int_at(b, "port", 0);
}

bool service_ports_equal(const struct json *a, const struct json *b)
{
    if (json_size(a) != json_size(b))
        return false;
    struct json_iterator i = json_iterate(a), k = json_iterate(b);
    while (json_next(&i) && json_next(&k))
        if (!port_equal(i.value, k.value))
            return false;
    return true;
}

#define AWAIT_MIN_MS 500
#define AWAIT_MAX_MS 300000

/* The pauses grow with the age, because thousands of Services may wait. */
bool service_awaits_pods(const struct view *v, struct plan *plan, const struct object *o, const struct service_pods *l)
{
    const int64_t age_ms = (v->wall_us - view_seen_us(v, o)) / 1000;
    if (!plan->is_terse || l->count > 0 || age_ms >= AWAIT_MAX_MS)
        return false;
    plan->again_ms = (uint64_t)MIN(MAX(age_ms / 2, (int64_t)AWAIT_MIN_MS), AWAIT_MAX_MS - age_ms);
    return true;
}
