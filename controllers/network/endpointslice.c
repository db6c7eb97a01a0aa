/* endpointslice: the pods behind a Service in slices of at most a hundred, of one family each. An endpoint stays in the
 * slice it is in, so that one pod's change is one slice's change. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "controllers/framework/pods.h"
#include "controllers/framework/shared.h"
#include "controllers/network/service_pods.h"
#include "controllers/network/zone_hints.h"

#define SLICE_ENDPOINTS_MAX 100
#define WRITES_MAX 16 /* slices written in one plan, so that none is long in the making; the next one goes on */
#define SLICES "endpointslices.discovery.k8s.io"
#define SERVICE_LABEL "kubernetes.io/service-name"
#define MANAGER_LABEL "endpointslice.kubernetes.io/managed-by"
#define MANAGER "endpointslice-controller.k8s.io"
#define HEADLESS_LABEL "service.kubernetes.io/headless"
#define ZONE_LABEL SLICE("topology.kubernetes.io/zone")

static void slice_keys(const struct view *v, struct object *slice, void (*add)(void *arg, struct slice key), void *arg)
{
    (void)v;
    controller_owner_key(slice, "Service", add, arg);
    service_key_of_orphan(slice, add, arg);
}

struct adding {
    const struct view *view;
    controller_add_fn *add;
    void *arg;
};

static void add_services(void *arg, struct object *pod)
{
    const struct adding *a = arg;
    service_keys_of_pod(a->view, pod, a->add, a->arg);
}

/* Endpoints need their node, and show its zone. How zones share them follows with the next change of the Service's pods, or
 * when all are looked at again: each node's change would else be one of all such Services. */
static void keys_of_node(const struct view *v, struct object *node, controller_add_fn *add, void *arg)
{
    view_pods_on(v, node->name, add_services, &(struct adding){v, add, arg});
}

static bool zone_matters(const struct object *old, const struct object *new)
{
    return !slice_equal(object_label(old, ZONE_LABEL), object_label(new, ZONE_LABEL));
}

static const struct controller_watch endpointslice_watches[] = {
    {.resource = "services"},
    {.resource = "nodes", .keys = keys_of_node, .matters = zone_matters},
    {.resource = "pods", .keys = service_keys_of_pod, .matters = service_pod_matters, .gathers = true},
    {.resource = SLICES, .keys = slice_keys},
    {0},
};

/* A slice that exists, and who has a place in it. */
struct part {
    struct object *object;
    enum ip_family family;
    size_t ports; /* as in service_pods; SIZE_MAX: of no pod */
    struct service_pod *pods[SLICE_ENDPOINTS_MAX];
    size_t count;
    bool differs; /* from what the slice shows */
    bool reused;  /* for other ports than it shows */
};

struct slicing {
    const struct view *view;
    struct plan *plan;
    struct object *object; /* the Service */
    const struct json *service;
    bool publish; /* pods that are not ready, as if they were */
    bool near;    /* each zone is to be served by its own endpoints */
    bool shares;  /* or by its share of all */
    bool local;   /* each node is to be served by its own endpoints, too */
    const char *no_hints; /* why it is not; NULL: it is */
    size_t ready;         /* endpoints that zones share */
    bool had_endpoints, had_hints;
    struct service_pods pods;
    struct service_families families;
    struct {
        size_t pods;     /* with an address of it */
        size_t homeless; /* those that stand in no slice yet */
        size_t kept;     /* slices that exist after this */
    } of[IP_FAMILIES];
    struct json *labels;
    struct part **parts;
    size_t count, capacity;
    size_t written; /* those that this plan writes */
};

static bool shows_ready(const struct slicing *s, const struct object *pod)
{
    return s->publish || (pod->ready == OBJECT_READY && !pod->deleting);
}

static struct slice zone_of(const struct slicing *s, const struct object *pod)
{
    const struct object *node = pod->node.size == 0 ? NULL : view_get(s->view, "nodes", pod->node);
    return node == NULL ? (struct slice){0} : object_label(node, ZONE_LABEL);
}

/* --- whose traffic an endpoint should get; without a hint everybody's --- */

/* Only what is news: the last event says what holds. */
static void tell_of_hints(struct slicing *s)
{
    const char *why = s->no_hints;
    if (s->ready == 0 || (why == NULL ? s->had_hints : s->had_endpoints && !s->had_hints))
        return;
    const char *reason = why == NULL ? "TopologyAwareHintsEnabled" : "TopologyAwareHintsDisabled",
               *text = why == NULL ? "Each zone gets endpoints in proportion to the CPUs of its nodes."
                                   : arena_printf(&s->plan->arena, "Traffic goes to endpoints of all zones: %s.", why);
    plan_event(s->plan, s->service, "endpoint-slice-controller", why == NULL ? "Normal" : "Warning", reason, text,
               s->view->wall_us);
}

static void share_zones(struct slicing *s)
{
    struct zone_hint *hints = arena_alloc(&s->plan->arena, (s->pods.count + 1) * sizeof *hints);
    size_t count = 0;
    for (size_t i = 0; i < s->pods.count; i++)
        if (shows_ready(s, s->pods.pods[i].object))
            hints[count++] = (struct zone_hint){.zone = zone_of(s, s->pods.pods[i].object)};
    s->ready = count;
    s->no_hints = count == 0 ? NULL : zone_hints_share(s->view, hints, count);
    for (size_t i = 0, k = 0; i < s->pods.count && s->no_hints == NULL; i++)
        if (shows_ready(s, s->pods.pods[i].object))
            s->pods.pods[i].hint = hints[k++].hint;
}

static void set_hints(struct slicing *s)
{
    if (s->shares)
        share_zones(s);
    for (size_t i = 0; i < s->pods.count && s->near && !s->shares; i++)
        if (shows_ready(s, s->pods.pods[i].object))
            s->pods.pods[i].hint = zone_of(s, s->pods.pods[i].object);
}

static struct slice node_hint(const struct slicing *s, const struct object *pod)
{
    return s->local && !s->shares && shows_ready(s, pod) ? pod->node : (struct slice){0};
}

static void set_hint(struct json_doc *d, struct json *endpoint, const char *member, struct slice name)
{
    struct json *list = json_new_array(d), *one = json_new_object(d);
    json_set_string(d, one, "name", name);
    json_append(list, one);
    json_set(d, json_ensure_object(d, endpoint, "hints"), member, list);
}

static struct json *endpoint_of(struct slicing *s, const struct service_pod *p, enum ip_family family)
{
    struct json_doc *d = s->plan->doc;
    const struct object *pod = p->object;
    struct json *endpoint = json_new_object(d), *addresses = json_new_array(d), *conditions = json_new_object(d);
    struct slice hostname = service_pod_hostname(s->object, pod);
    json_append(addresses, json_new_string(d, service_pod_address(pod, family)));
    json_set(d, endpoint, "addresses", addresses);
    json_set_bool(d, conditions, "ready", shows_ready(s, pod));
    json_set_bool(d, conditions, "serving", pod->ready == OBJECT_READY);
    json_set_bool(d, conditions, "terminating", pod->deleting);
    json_set(d, endpoint, "conditions", conditions);
    if (hostname.size > 0)
        json_set_string(d, endpoint, "hostname", hostname);
    if (pod->node.size > 0)
        json_set_string(d, endpoint, "nodeName", pod->node);
    if (zone_of(s, pod).size > 0)
        json_set_string(d, endpoint, "zone", zone_of(s, pod));
    if (p->hint.size > 0)
        set_hint(d, endpoint, "forZones", p->hint);
    if (node_hint(s, pod).size > 0)
        set_hint(d, endpoint, "forNodes", node_hint(s, pod));
    json_set(d, endpoint, "targetRef", service_pod_reference(d, pod));
    return endpoint;
}

static struct json *endpoints_of(struct slicing *s, const struct part *p)
{
    struct json *endpoints = json_new_array(s->plan->doc);
    for (size_t i = 0; i < p->count; i++)
        json_append(endpoints, endpoint_of(s, p->pods[i], p->family));
    return endpoints;
}

/* --- what an endpoint's text shows: most of them are as they should be, and need no tree --- */

enum shown {
    SHOWN_NAME,
    SHOWN_UID,
    SHOWN_ADDRESSES,
    SHOWN_READY,
    SHOWN_SERVING,
    SHOWN_TERMINATING,
    SHOWN_HOSTNAME,
    SHOWN_NODE,
    SHOWN_ZONE,
    SHOWN_HINT,
    SHOWN_NODE_HINT,
    SHOWN_COUNT
};

static const struct {
    struct slice within, name;
} shown_where[SHOWN_COUNT] = {
    [SHOWN_NAME] = {SLICE("\"targetRef\""), SLICE("\"name\"")},
    [SHOWN_UID] = {SLICE("\"targetRef\""), SLICE("\"uid\"")},
    [SHOWN_ADDRESSES] = {{0}, SLICE("\"addresses\"")},
    [SHOWN_READY] = {SLICE("\"conditions\""), SLICE("\"ready\"")},
    [SHOWN_SERVING] = {SLICE("\"conditions\""), SLICE("\"serving\"")},
    [SHOWN_TERMINATING] = {SLICE("\"conditions\""), SLICE("\"terminating\"")},
    [SHOWN_HOSTNAME] = {{0}, SLICE("\"hostname\"")},
    [SHOWN_NODE] = {{0}, SLICE("\"nodeName\"")},
    [SHOWN_ZONE] = {{0}, SLICE("\"zone\"")},
    [SHOWN_HINT] = {SLICE("\"hints\""), SLICE("\"forZones\"")},
    [SHOWN_NODE_HINT] = {SLICE("\"hints\""), SLICE("\"forNodes\"")},
};

/* Walks the members by hand: there are ten thousand endpoints behind some Services. */
static void read_members(struct slice object, struct slice within, struct slice shown[SHOWN_COUNT])
{
    struct slice name, value;
    for (size_t at = 0; json_pick_member(object, &at, &name, &value);) {
        if (value.data[0] == '{' && within.size == 0) {
            read_members(value, name, shown);
            continue;
        }
        for (size_t i = 0; i < SHOWN_COUNT; i++)
            if (slice_equal(shown_where[i].name, name) && slice_equal(shown_where[i].within, within))
                shown[i] = value;
    }
}

static bool is_text(struct slice shown, struct slice text)
{
    return text.size == 0 ? shown.size == 0
                          : shown.size == text.size + 2 && memcmp(shown.data + 1, text.data, text.size) == 0;
}

/* [{"name":"a"}] */
static bool is_hint(struct slice shown, struct slice zone)
{
    static const char head[] = "[{\"name\":\"", tail[] = "\"}]";
    const size_t before = strlen(head), around = before + strlen(tail);
    return zone.size == 0 ? shown.size == 0
                          : shown.size == zone.size + around && memcmp(shown.data, head, before) == 0 &&
                                memcmp(shown.data + before, zone.data, zone.size) == 0;
}

static bool is_bool(struct slice shown, bool value) { return slice_is(shown, value ? "true" : "false"); }

static bool is_as_shown(const struct slicing *s, const struct service_pod *p, enum ip_family family,
                        const struct slice shown[SHOWN_COUNT])
{
    const struct object *pod = p->object;
    struct slice addresses = shown[SHOWN_ADDRESSES], ip = service_pod_address(pod, family);
    bool address = addresses.size == ip.size + 4 && memcmp(addresses.data + 2, ip.data, ip.size) == 0; /* ["…"] */
    return address && is_bool(shown[SHOWN_READY], shows_ready(s, pod)) &&
           is_bool(shown[SHOWN_SERVING], pod->ready == OBJECT_READY) &&
           is_bool(shown[SHOWN_TERMINATING], pod->deleting) &&
           is_text(shown[SHOWN_HOSTNAME], service_pod_hostname(s->object, pod)) &&
           is_text(shown[SHOWN_NODE], pod->node) && is_text(shown[SHOWN_ZONE], zone_of(s, pod)) &&
           is_hint(shown[SHOWN_HINT], p->hint) && is_hint(shown[SHOWN_NODE_HINT], node_hint(s, pod));
}

static struct service_pod *pod_named(struct slicing *s, struct slice quoted)
{
    size_t from = 0, to = s->pods.count;
    struct slice name = json_unquoted(quoted);
    while (from < to) {
        size_t middle = (from + to) / 2;
        int order = slice_compare(name, s->pods.pods[middle].object->name);
        if (order == 0)
            return &s->pods.pods[middle];
        if (order < 0)
            to = middle;
        else
            from = middle + 1;
    }
    return NULL;
}

static bool belongs(const struct slicing *s, const struct service_pod *p, const struct part *part)
{
    return s->families.has[part->family] && !p->placed[part->family] && p->ports == part->ports &&
           service_pod_address(p->object, part->family).size > 0;
}

static void place(struct slicing *s, struct part *part, struct service_pod *p)
{
    p->placed[part->family] = true;
    s->of[part->family].homeless--;
    part->pods[part->count++] = p;
}

/* Whoever has a place keeps it. */
static void keep_places(struct slicing *s, struct part *part, struct slice endpoints)
{
    struct slice text, shown[SHOWN_COUNT];
    size_t at = 0;
    while (json_pick_element(endpoints, &at, &text)) {
        memset(shown, 0, sizeof shown);
        read_members(text, (struct slice){0}, shown);
        s->had_endpoints = s->had_endpoints || is_bool(shown[SHOWN_READY], true);
        s->had_hints = s->had_hints || shown[SHOWN_HINT].size > 0;
        struct service_pod *p = pod_named(s, shown[SHOWN_NAME]);
        if (p == NULL || part->count == SLICE_ENDPOINTS_MAX || !belongs(s, p, part)) {
            part->differs = true;
            continue;
        }
        place(s, part, p);
        part->differs =
            part->differs || !is_text(shown[SHOWN_UID], slice_str(p->object->uid)) || !is_as_shown(s, p, part->family, shown);
    }
}

static size_t ports_shown(struct slicing *s, struct slice text)
{
    struct json *ports = NULL;
    if (text.size > 0 && json_parse(s->plan->doc, text, &ports, NULL) != 0)
        return SIZE_MAX;
    for (size_t i = 0; i < s->pods.ports_count; i++)
        if (service_ports_equal(s->pods.ports[i], ports))
            return i;
    return SIZE_MAX;
}

static void add_part(void *arg, struct object *o)
{
    static const char *const paths[] = {"addressType", "ports", "endpoints"};
    struct slicing *s = arg;
    struct slice v[ARRAY_LEN(paths)];
    if (o->deleting || !slice_equal(o->namespace, s->object->namespace) ||
        !slice_is(object_label(o, SLICE(MANAGER_LABEL)), MANAGER) ||
        json_pick(object_text(o, &s->plan->arena), paths, ARRAY_LEN(paths), v, NULL) != 0)
        return;
    struct part *part = arena_alloc(&s->plan->arena, sizeof *part);
    part->object = o;
    part->family = slice_is(v[0], "\"IPv6\"") ? IP_V6 : IP_V4;
    part->ports = ports_shown(s, v[1]);
    keep_places(s, part, v[2]);
    ARRAY_GROW(s->parts, s->count, s->capacity, 4);
    s->parts[s->count++] = part;
}

/* Gives places to pods that have none, as far as there is room. */
static void fill(struct slicing *s, struct part *part)
{
    const size_t *homeless = &s->of[part->family].homeless;
    for (size_t i = 0; i < s->pods.count && *homeless > 0 && part->count < SLICE_ENDPOINTS_MAX; i++)
        if (belongs(s, &s->pods.pods[i], part)) {
            place(s, part, &s->pods.pods[i]);
            part->differs = true;
        }
}

/* A slice that would be deleted takes the pods that would need a new one, as in Kubernetes. */
static void reuse(struct slicing *s, struct part *part)
{
    if (part->count > 0 || !s->families.has[part->family])
        return;
    for (size_t i = 0; i < s->pods.count && part->count == 0 && s->of[part->family].homeless > 0; i++) {
        const struct service_pod *p = &s->pods.pods[i];
        if (p->placed[part->family] || service_pod_address(p->object, part->family).size == 0)
            continue;
        part->ports = p->ports;
        part->reused = true;
        fill(s, part);
    }
}

static struct json *labels_of(struct slicing *s)
{
    struct json_doc *d = s->plan->doc;
    struct json *labels = json_copy(d, json_at(s->service, "metadata.labels"));
    if (labels == NULL)
        labels = json_new_object(d);
    json_set_string(d, labels, SERVICE_LABEL, s->object->name);
    json_set_str(d, labels, MANAGER_LABEL, MANAGER);
    if (service_is_headless(s->service))
        json_set_str(d, labels, HEADLESS_LABEL, "");
    else
        json_remove(labels, HEADLESS_LABEL);
    return labels;
}

static bool has_labels(const struct object *o, const struct json *labels)
{
    return o->label_count == json_size(labels) && pod_has_labels(o, labels);
}

static bool may_write(struct slicing *s)
{
    s->plan->cut = s->plan->cut || s->written == WRITES_MAX;
    return plan_has_capacity(s->plan, PLAN_ACTIONS_MAX) && s->written++ < WRITES_MAX;
}

/* It says that nobody is behind the Service. */
static bool needs_empty(const struct slicing *s, enum ip_family f)
{
    return s->families.has[f] && s->of[f].pods == 0 && s->of[f].kept == 0 &&
           (s->families.said || (f == s->families.first && s->pods.count == 0));
}

static void write_part(struct slicing *s, const struct part *part)
{
    struct json_doc *d = s->plan->doc;
    const struct object *o = part->object;
    if (part->count == 0 && !needs_empty(s, part->family)) {
        plan_delete(s->plan, SLICES, o, "metadata.labels");
        return;
    }
    s->of[part->family].kept++;
    if (!part->differs && has_labels(o, s->labels))
        return;
    if (!may_write(s))
        return;
    struct json *body = object_tree(o, d);
    json_set(d, json_get(body, "metadata"), "labels", json_copy(d, s->labels));
    if (part->differs)
        json_set(d, body, "endpoints", endpoints_of(s, part));
    if (part->count == 0 || part->reused)
        json_remove(body, "ports");
    if (part->reused && json_size(s->pods.ports[part->ports]) > 0)
        json_set(d, body, "ports", json_copy(d, s->pods.ports[part->ports]));
    service_set_trigger_time(s->view, d, json_get(body, "metadata"), s->object, &s->pods, o);
    plan_update(s->plan, SLICES, o->namespace, o->name, NULL, body);
}

static void create_slice(struct slicing *s, enum ip_family family, size_t ports)
{
    struct json_doc *d = s->plan->doc;
    struct part *part = arena_alloc(&s->plan->arena, sizeof *part);
    part->family = family;
    part->ports = ports;
    fill(s, part);
    struct json *body = json_new_object(d);
    json_set_str(d, body, "apiVersion", "discovery.k8s.io/v1");
    json_set_str(d, body, "kind", "EndpointSlice");
    struct json *metadata = json_ensure_object(d, body, "metadata");
    json_set_str(d, metadata, "generateName", arena_printf(&s->plan->arena, "%.*s-", SLICE_ARGS(s->object->name)));
    json_set_string(d, metadata, "namespace", s->object->namespace);
    json_set(d, metadata, "labels", json_copy(d, s->labels));
    json_set(d, metadata, "ownerReferences", controller_reference(d, s->service));
    if (s->count == 0)
        service_set_trigger_time(s->view, d, metadata, s->object, &s->pods, NULL);
    json_set_str(d, body, "addressType", ip_family_name(family));
    if (ports < s->pods.ports_count && json_size(s->pods.ports[ports]) > 0)
        json_set(d, body, "ports", json_copy(d, s->pods.ports[ports]));
    json_set(d, body, "endpoints", endpoints_of(s, part));
    plan_create(s->plan, SLICES, s->object->namespace, body);
    s->of[family].kept++;
}

static void create_missing(struct slicing *s, enum ip_family family)
{
    for (size_t i = 0; i < s->pods.count && s->of[family].homeless > 0 && !s->plan->cut; i++)
        if (!s->pods.pods[i].placed[family] && service_pod_address(s->pods.pods[i].object, family).size > 0 && may_write(s))
            create_slice(s, family, s->pods.pods[i].ports);
    if (needs_empty(s, family) && (s->count > 0 || !service_awaits_pods(s->view, s->plan, s->object, &s->pods)))
        create_slice(s, family, SIZE_MAX);
}

static void write_slices(struct slicing *s)
{
    s->labels = labels_of(s);
    for (enum ip_family f = 0; f < IP_FAMILIES; f++)
        for (size_t i = 0; i < s->pods.count && s->families.has[f]; i++)
            s->of[f].pods += service_pod_address(s->pods.pods[i].object, f).size > 0;
    for (enum ip_family f = 0; f < IP_FAMILIES; f++)
        s->of[f].homeless = s->of[f].pods;
    view_owned(s->view, SLICES, slice_str(s->object->uid), add_part, s);
    for (int written = 1; written >= 0; written--) /* slices that are written anyway come first */
        for (size_t i = 0; i < s->count; i++)
            if (s->parts[i]->differs == (written == 1))
                fill(s, s->parts[i]);
    for (size_t i = 0; i < s->count; i++)
        reuse(s, s->parts[i]);
    for (size_t i = 0; i < s->count; i++)
        write_part(s, s->parts[i]);
    for (enum ip_family f = 0; f < IP_FAMILIES; f++)
        if (s->families.has[f] && !s->object->deleting)
            create_missing(s, f);
    if (!s->object->deleting && !s->plan->cut) /* only once their successors exist */
        service_delete_orphans(s->view, s->plan, slice_str(s->object->key), MANAGER);
    mem_free(s->parts);
}

/* The pods of a deleted Node stay ready until they are collected, but no route leads to them. */
static void drop_pods_without_node(const struct view *v, struct service_pods *l)
{
    size_t kept = 0;
    for (size_t i = 0; i < l->count; i++)
        if (l->pods[i].object->node.size == 0 || view_get(v, "nodes", l->pods[i].object->node) != NULL)
            l->pods[kept++] = l->pods[i];
    l->count = kept;
}

static void endpointslice_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, "services", key);
    if (o == NULL)
        return; /* its slices go with it */
    struct slicing s = {.view = v, .plan = plan, .object = o, .service = object_tree(o, plan->doc)};
    if (!service_selects(s.service))
        return;
    s.publish = json_bool_at(s.service, "spec.publishNotReadyAddresses", false);
    const struct slice distribution = json_string_at(s.service, "spec.trafficDistribution");
    s.local = slice_is(distribution, "PreferSameNode");
    s.near = s.local || slice_is(distribution, "PreferSameZone") || slice_is(distribution, "PreferClose");
    s.families = service_families(s.service);
    service_pods_collect(&s.pods, v, plan, o, s.service, true);
    if (!s.publish)
        drop_pods_without_node(v, &s.pods);
    s.shares = zone_hints_wanted(s.service);
    set_hints(&s);
    write_slices(&s);
    if (s.shares)
        tell_of_hints(&s);
    service_pods_release(&s.pods);
}

const struct controller controller_endpointslice = {
    .name = "endpointslice",
    .watches = endpointslice_watches,
    .reconcile = endpointslice_reconcile,
};
