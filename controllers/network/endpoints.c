/* endpoints: one Endpoints object per Service with a selector, of the same name: addresses in subsets of equal ports.
 */
#include "common/base.h"

#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"
#include "controllers/network/service_pods.h"

#include <stdlib.h>

#define ENDPOINTS_MAX 1000 /* addresses in one object; EndpointSlices have them all */
#define HEADLESS_LABEL "service.kubernetes.io/headless"
#define OVER_CAPACITY "endpoints.kubernetes.io/over-capacity"

#define DELETED "services|" /* begins the key of a Service that has just been deleted */

static void service_keys(const struct view *v, struct object *service, controller_add_fn *add, void *arg)
{
    const bool gone = view_get(v, "services", slice_str(service->key)) == NULL;
    char *key = mem_printf("%s%s", gone ? DELETED : "", service->key);
    add(arg, slice_str(key));
    mem_free(key);
}

static const struct controller_watch endpoints_watches[] = {
    {.resource = "services", .keys = service_keys},
    {.resource = "pods", .keys = service_keys_of_pod, .matters = service_pod_matters, .gathers = true},
    {.resource = "endpoints"},
    {0},
};

static struct json *address_of(struct json_doc *d, const struct object *service, const struct object *pod,
                               enum ip_family family)
{
    struct json *address = json_new_object(d);
    struct slice hostname = service_pod_hostname(service, pod);
    json_set_string(d, address, "ip", service_pod_address(pod, family));
    if (hostname.size > 0)
        json_set_string(d, address, "hostname", hostname);
    if (pod->node.size > 0)
        json_set_string(d, address, "nodeName", pod->node);
    json_set(d, address, "targetRef", service_pod_reference(d, pod));
    return address;
}

/* Endpoints leave the name of a nameless port out. */
static struct json *ports_of(struct json_doc *d, const struct json *model)
{
    struct json *ports = json_copy(d, model);
    struct json_iterator i = json_iterate(ports);
    while (json_next(&i))
        if (json_string_at(i.value, "name").size == 0)
            json_remove(i.value, "name");
    return ports;
}

/* One list of addresses over all subsets, and how much of it there is room for. */
struct half {
    const char *list;
    bool ready;
    size_t count, room, left;
};

struct subsets {
    struct json_doc *d;
    const struct object *service;
    const struct service_pods *pods;
    enum ip_family family;
    bool publish_all; /* of a pod that is not ready, too */
    struct half ready, not_ready;
};

static bool in_half(const struct subsets *s, const struct service_pod *p, const struct half *h)
{
    return h->ready == (s->publish_all || p->object->ready == OBJECT_READY);
}

/* Kubernetes' truncation: a subset has its share of the room, rounded up. */
static size_t share_of(const struct half *h, size_t count)
{
    return h->count <= h->room ? count : MIN((count * h->room + h->count - 1) / h->count, h->left);
}

static void add_half(struct subsets *s, struct json *subset, size_t ports, struct half *h)
{
    const struct service_pods *l = s->pods;
    struct json *list = json_new_array(s->d);
    size_t count = 0;
    for (size_t i = 0; i < l->count; i++)
        count += l->pods[i].ports == ports && in_half(s, &l->pods[i], h);
    size_t share = share_of(h, count);
    h->left -= MIN(share, h->left);
    for (size_t i = 0; i < l->count && json_size(list) < share; i++)
        if (l->pods[i].ports == ports && in_half(s, &l->pods[i], h))
            json_append(list, address_of(s->d, s->service, l->pods[i].object, s->family));
    if (json_size(list) > 0)
        json_set(s->d, subset, h->list, list);
}

static struct json *subsets_of(struct json_doc *d, const struct object *o, const struct json *service,
                               const struct service_pods *l, bool *ret_truncated)
{
    struct json *subsets = json_new_array(d);
    struct subsets s = {d,
                        o,
                        l,
                        service_families(service).first,
                        json_bool_at(service, "spec.publishNotReadyAddresses", false),
                        {.list = "addresses", .ready = true},
                        {.list = "notReadyAddresses"}};
    bool portless = service_is_headless(service) && json_size(json_at(service, "spec.ports")) == 0;
    for (size_t i = 0; i < l->count; i++)
        if (portless || json_size(l->ports[l->pods[i].ports]) > 0)
            (*(in_half(&s, &l->pods[i], &s.ready) ? &s.ready.count : &s.not_ready.count))++;
    s.ready.room = s.ready.left = ENDPOINTS_MAX;
    *ret_truncated = s.ready.count + s.not_ready.count > ENDPOINTS_MAX;
    s.not_ready.room = s.not_ready.left = ENDPOINTS_MAX - MIN(s.ready.count, (size_t)ENDPOINTS_MAX);
    for (size_t i = 0; i < l->ports_count; i++) {
        if (!portless && json_size(l->ports[i]) == 0)
            continue;
        struct json *subset = json_new_object(d);
        add_half(&s, subset, i, &s.ready);
        add_half(&s, subset, i, &s.not_ready);
        if (json_size(subset) == 0)
            continue;
        if (json_size(l->ports[i]) > 0)
            json_set(d, subset, "ports", ports_of(d, l->ports[i]));
        json_append(subsets, subset);
    }
    return subsets;
}

static void write_endpoints(const struct view *v, struct plan *plan, struct object *o, const struct json *service,
                            struct service_pods *l)
{
    struct json_doc *d = plan->doc;
    struct object *old = view_get(v, "endpoints", slice_str(o->key));
    struct json *before = old == NULL ? NULL : object_tree(old, d);
    struct json *body = before == NULL ? json_new_object(d) : json_copy(d, before);
    json_set_str(d, body, "apiVersion", "v1");
    json_set_str(d, body, "kind", "Endpoints");
    struct json *metadata = json_ensure_object(d, body, "metadata");
    json_set_string(d, metadata, "name", o->name);
    json_set_string(d, metadata, "namespace", o->namespace);
    if (before == NULL)
        json_set(d, metadata, "ownerReferences", controller_reference(d, service));
    struct json *labels = json_copy(d, json_at(service, "metadata.labels"));
    labels = labels == NULL ? json_new_object(d) : labels;
    if (service_is_headless(service))
        json_set_str(d, labels, HEADLESS_LABEL, "");
    else
        json_remove(labels, HEADLESS_LABEL);
    json_set_str(d, labels, ENDPOINTS_MANAGER_LABEL, "endpoint-controller");
    json_set(d, metadata, "labels", labels);
    bool truncated;
    struct json *subsets = subsets_of(d, o, service, l, &truncated);
    json_remove(body, "subsets");
    if (json_size(subsets) > 0)
        json_set(d, body, "subsets", subsets);
    if (truncated)
        json_set_str(d, json_ensure_object(d, metadata, "annotations"), OVER_CAPACITY, "truncated");
    else
        json_remove(json_get(metadata, "annotations"), OVER_CAPACITY);
    if (before != NULL && json_equal(body, before))
        return;
    service_set_trigger_time(v, d, metadata, o, l, old);
    if (before == NULL)
        plan_create(plan, "endpoints", o->namespace, body);
    else
        plan_update(plan, "endpoints", o->namespace, o->name, NULL, body);
}

/* An object has addresses of one family. */
static void keep_family(struct service_pods *l, enum ip_family f)
{
    size_t kept = 0;
    for (size_t i = 0; i < l->count; i++)
        if (service_pod_address(l->pods[i].object, f).size > 0)
            l->pods[kept++] = l->pods[i];
    l->count = kept;
}

/* Endpoints go with their Service, also if it does not own them. The garbage collector deletes those that it owns. */
static void delete_manual(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *o = view_get(v, "endpoints", key);
    if (o == NULL || o->deleting || view_get(v, "services", key) != NULL ||
        (o->owner_count == 1 && slice_is(o->owners[0].kind, "Service") && slice_equal(o->owners[0].name, o->name)))
        return;
    struct plan_owner *service = arena_alloc(&plan->arena, sizeof *service);
    *service = (struct plan_owner){.path = resource_path(&plan->arena, resource_find("services"), o->namespace, o->name, NULL)};
    plan_delete(plan, "endpoints", o, "metadata.annotations");
    plan_if_gone(plan, service, 1);
}

/* The Service may have been deleted while no controller ran. Newer Endpoints may still get theirs. */
static bool is_left_over(const struct view *v, const struct object *o, struct json_doc *d)
{
    return v->first_version != NULL && strtoull(o->resource_version, NULL, 10) <= v->first_version(v, "endpoints") &&
           json_get(json_at(object_tree(o, d), "metadata.annotations"), ENDPOINTS_LEADER_ANNOTATION) == NULL;
}

/* A Service that only waits for a finalizer, such as a load balancer's, still has Endpoints. */
static bool sheds_dependents(const struct view *v, const struct object *service)
{
    const struct object *namespace = view_get(v, "namespaces", service->namespace);
    return service->deleting && (service->foreground || service->orphan || (namespace != NULL && namespace->deleting));
}

static void endpoints_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    if (slice_has_prefix(key, SLICE(DELETED))) {
        delete_manual(v, slice_from(key, strlen(DELETED)), plan);
        return;
    }
    struct object *o = view_get(v, "services", key), *old = view_get(v, "endpoints", key);
    struct service_pods pods = {0};
    if (o == NULL) {
        if (old != NULL && is_left_over(v, old, plan->doc))
            delete_manual(v, key, plan);
        return;
    }
    const struct json *service = object_tree(o, plan->doc);
    if (!service_selects(service) || (old != NULL ? old->deleting : sheds_dependents(v, o)))
        return;
    service_pods_collect(&pods, v, plan, o, service, json_bool_at(service, "spec.publishNotReadyAddresses", false));
    keep_family(&pods, service_families(service).first);
    if (old != NULL || !service_awaits_pods(v, plan, o, &pods))
        write_endpoints(v, plan, o, service, &pods);
    service_pods_release(&pods);
}

const struct controller controller_endpoints = {
    .name = "endpoints",
    .watches = endpoints_watches,
    .reconcile = endpoints_reconcile,
};
