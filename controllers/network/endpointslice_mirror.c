/* The endpointslice-mirror controller copies the manual Endpoints of a Service without a selector into
 * EndpointSlices, which proxies and DNS read. The Endpoints own the slices. */
#include "common/base.h"

#include "common/map.h"
#include "common/ip.h"
#include "controllers/framework/pods.h"
#include "controllers/framework/shared.h"
#include "controllers/network/service_pods.h"

#define SLICES "endpointslices.discovery.k8s.io"
#define SERVICE_LABEL "kubernetes.io/service-name"
#define MANAGER_LABEL "endpointslice.kubernetes.io/managed-by"
#define MANAGER "endpointslicemirroring-controller.k8s.io"
#define SKIP_LABEL "endpointslice.kubernetes.io/skip-mirror"
#define ENDPOINTS_MAX 1000 /* endpoints per subset; the rest is left out, as in Kubernetes */

/* A Service with a selector has its own slices. It is reconciled here only to remove mirrored ones. */
static void endpoints_keys(const struct view *v, struct object *o, controller_add_fn *add, void *arg)
{
    const struct object *service = view_get(v, "services", slice_str(o->key));
    if (service != NULL && cache_selector(service) == NULL)
        add(arg, slice_str(o->key));
}

static void slice_keys(const struct view *v, struct object *slice, controller_add_fn *add, void *arg)
{
    (void)v;
    controller_owner_key(slice, "Endpoints", add, arg);
    service_key_of_orphan(slice, add, arg);
}

static void service_keys(const struct view *v, struct object *service, controller_add_fn *add, void *arg)
{
    if (view_get(v, "endpoints", slice_str(service->key)) != NULL)
        add(arg, slice_str(service->key));
}

static bool selects_otherwise(const struct object *old, const struct object *new)
{
    return !slice_equal(old->selector, new->selector) || strcmp(old->uid, new->uid) != 0;
}

static const struct controller_watch mirror_watches[] = {
    {.resource = "endpoints", .keys = endpoints_keys},
    {.resource = "services", .keys = service_keys, .matters = selects_otherwise},
    {.resource = SLICES, .keys = slice_keys},
    {0},
};

/* An existing or planned slice. */
struct mirrored {
    struct object *object; /* NULL: to be created */
    struct json *tree;
    const char *type;
    const struct json *ports;
    struct json *endpoints; /* NULL: to be deleted */
    struct mirrored *next, *next_unused;
};

struct mirroring {
    struct plan *plan;
    struct object *object; /* the Endpoints */
    const struct json *tree;
    struct json *labels, *annotations;
    struct mirrored *slices;
    struct map unused; /* type and ports → existing slices that are not reused yet */
};

static struct json *endpoint_of(struct json_doc *d, const struct json *address, bool ready)
{
    static const char *const copied[] = {"hostname", "nodeName", "targetRef"};
    struct json *endpoint = json_new_object(d), *addresses = json_new_array(d), *conditions = json_new_object(d);
    struct ip parsed;
    char canonical[IP_TEXT_MAX]; /* Endpoints take any spelling, and slices only this one */
    const bool valid = ip_read(json_string_at(address, "ip"), &parsed);
    if (valid)
        ip_print(&parsed, canonical);
    json_append(addresses, valid ? json_new_str(d, canonical) : json_copy(d, json_get(address, "ip")));
    json_set(d, endpoint, "addresses", addresses);
    json_set_bool(d, conditions, "ready", ready);
    json_set(d, endpoint, "conditions", conditions);
    for (size_t i = 0; i < ARRAY_LEN(copied); i++)
        if (json_get(address, copied[i]) != NULL)
            json_set(d, endpoint, copied[i], json_copy(d, json_get(address, copied[i])));
    return endpoint;
}

/* Equal for lists that service_ports_equal takes for equal. */
static struct slice ports_key(struct mirroring *m, const char *type, const struct json *ports)
{
    SCOPED(buf_release) struct buf text = {0};
    buf_append_str(&text, type);
    for (struct json_iterator i = json_iterate(ports); json_next(&i);)
        buf_printf(&text, "\n%.*s %.*s %.*s %lld", SLICE_ARGS(json_string_at(i.value, "name")),
                   SLICE_ARGS(json_string_at(i.value, "protocol")), SLICE_ARGS(json_string_at(i.value, "appProtocol")),
                   (long long)json_int_at(i.value, "port", 0));
    return arena_slice(&m->plan->arena, buf_slice(&text));
}

/* An unused existing slice with these ports, or a new one. */
static struct mirrored *slice_for(struct mirroring *m, const char *type, const struct json *ports)
{
    const struct slice key = ports_key(m, type, ports);
    struct mirrored *s = map_get(&m->unused, key);
    if (s != NULL) {
        (void)map_put(&m->unused, key, s->next_unused); /* it replaces `s` */
        return s;
    }
    s = arena_alloc(&m->plan->arena, sizeof *s);
    *s = (struct mirrored){.type = type, .ports = ports, .next = m->slices};
    m->slices = s;
    return s;
}

static void mirror_subset(struct mirroring *m, const struct json *subset, const char *type)
{
    static const char *const lists[] = {"addresses", "notReadyAddresses"};
    struct mirrored *s = NULL;
    size_t n = 0;
    for (size_t list = 0; list < ARRAY_LEN(lists); list++) {
        struct json_iterator i = json_iterate(json_get(subset, lists[list]));
        while (json_next(&i) && n < ENDPOINTS_MAX) {
            struct slice ip = json_string_at(i.value, "ip");
            if ((slice_find(ip, ':') < ip.size) != (strcmp(type, "IPv6") == 0))
                continue;
            if (s == NULL) {
                s = slice_for(m, type, json_get(subset, "ports"));
                s->endpoints = json_new_array(m->plan->doc);
            }
            json_append(s->endpoints, endpoint_of(m->plan->doc, i.value, list == 0));
            n++;
        }
    }
}

static void add_existing(void *arg, struct object *o)
{
    struct mirroring *m = arg;
    if (o->deleting || !slice_equal(o->namespace, m->object->namespace) ||
        !slice_is(object_label(o, SLICE(MANAGER_LABEL)), MANAGER))
        return;
    struct json *tree = object_tree(o, m->plan->doc);
    struct mirrored *s = arena_alloc(&m->plan->arena, sizeof *s);
    *s = (struct mirrored){o,
                           tree,
                           slice_is(json_string_at(tree, "addressType"), "IPv6") ? "IPv6" : "IPv4",
                           json_get(tree, "ports"),
                           NULL,
                           m->slices,
                           NULL};
    s->next_unused = map_put(&m->unused, ports_key(m, s->type, s->ports), s);
    m->slices = s;
}

static bool is_mirrored(const struct view *v, const struct object *o, const struct json *tree)
{
    const struct object *service = view_get(v, "services", slice_str(o->key));
    return service != NULL && cache_selector(service) == NULL &&
           !slice_is(object_label(o, SLICE(SKIP_LABEL)), "true") &&
           json_get(json_at(tree, "metadata.annotations"), ENDPOINTS_LEADER_ANNOTATION) == NULL;
}

static void create(struct mirroring *m, const struct mirrored *s)
{
    struct json_doc *d = m->plan->doc;
    struct json *body = json_new_object(d), *metadata = json_ensure_object(d, body, "metadata");
    json_set_str(d, body, "apiVersion", "discovery.k8s.io/v1");
    json_set_str(d, body, "kind", "EndpointSlice");
    json_set_str(d, metadata, "generateName", arena_printf(&m->plan->arena, "%.*s-", SLICE_ARGS(m->object->name)));
    json_set_string(d, metadata, "namespace", m->object->namespace);
    json_set(d, metadata, "labels", json_copy(d, m->labels));
    if (json_size(m->annotations) > 0)
        json_set(d, metadata, "annotations", json_copy(d, m->annotations));
    json_set(d, metadata, "ownerReferences", controller_reference(d, m->tree));
    json_set_str(d, body, "addressType", s->type);
    if (json_size(s->ports) > 0)
        json_set(d, body, "ports", json_copy(d, s->ports));
    json_set(d, body, "endpoints", s->endpoints);
    plan_create(m->plan, SLICES, m->object->namespace, body);
}

static void write(struct mirroring *m, const struct mirrored *s)
{
    const struct object *o = s->object;
    if (o == NULL) {
        if (!m->object->deleting) /* garbage collection would delete it again */
            create(m, s);
    } else if (s->endpoints == NULL) {
        plan_delete(m->plan, SLICES, o, "metadata.labels");
    } else {
        struct json *body = s->tree;
        const struct json *annotations = json_at(body, "metadata.annotations");
        bool same =
            json_equal(json_get(body, "endpoints"), s->endpoints) &&
            (json_size(annotations) + json_size(m->annotations) == 0 || json_equal(annotations, m->annotations));
        if (same && o->label_count == json_size(m->labels) && pod_has_labels(o, m->labels))
            return;
        json_set(m->plan->doc, json_get(body, "metadata"), "labels", json_copy(m->plan->doc, m->labels));
        json_set(m->plan->doc, json_get(body, "metadata"), "annotations", json_copy(m->plan->doc, m->annotations));
        json_set(m->plan->doc, body, "endpoints", s->endpoints);
        plan_update(m->plan, SLICES, o->namespace, o->name, NULL, body);
    }
}

static void mirror_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, "endpoints", key);
    if (o == NULL) { /* garbage collection deletes the slices that it owned */
        service_delete_orphans(v, plan, key, MANAGER);
        return;
    }
    if (o->deleting && (o->foreground || o->orphan))
        return; /* it deletes or releases them now, and each would cost a pass over the rest */

    struct mirroring m = {.plan = plan, .object = o, .tree = object_tree(o, plan->doc)};
    m.labels = json_copy(plan->doc, json_at(m.tree, "metadata.labels"));
    if (m.labels == NULL)
        m.labels = json_new_object(plan->doc);
    json_remove(m.labels, ENDPOINTS_MANAGER_LABEL); /* it stays on Endpoints whose Service has lost its selector */
    json_set_string(plan->doc, m.labels, SERVICE_LABEL, o->name);
    json_set_str(plan->doc, m.labels, MANAGER_LABEL, MANAGER);
    m.annotations = json_copy(plan->doc, json_at(m.tree, "metadata.annotations"));
    if (m.annotations == NULL)
        m.annotations = json_new_object(plan->doc);
    json_remove(m.annotations, SERVICE_TRIGGER_TIME);
    json_remove(m.annotations, "kubectl.kubernetes.io/last-applied-configuration");
    view_owned(v, SLICES, slice_str(o->uid), add_existing, &m);
    if (is_mirrored(v, o, m.tree)) {
        struct json_iterator i = json_iterate(json_get(m.tree, "subsets"));
        while (json_next(&i)) {
            mirror_subset(&m, i.value, "IPv4");
            mirror_subset(&m, i.value, "IPv6");
        }
    }
    for (const struct mirrored *s = m.slices; s != NULL && plan_has_capacity(plan, PLAN_ACTIONS_MAX); s = s->next)
        write(&m, s);
    if (!plan->cut) /* only once their successors exist */
        service_delete_orphans(v, plan, key, MANAGER);
    map_release(&m.unused);
}

const struct controller controller_endpointslice_mirror = {
    .name = "endpointslice-mirror",
    .watches = mirror_watches,
    .reconcile = mirror_reconcile,
};
