/* What the node reports of its devices: the Node's resources, their health in a pod's status, and the responses of
 * the pod resources API. It only reads the state of devices_parts.h. */
#include "common/base.h"

#include "common/kube/fields.h"
#include "nodeagent/device/devices_parts.h"

static struct json *object_append(struct json_doc *d, struct json *parent, const char *list)
{
    struct json *object = json_new_object(d);
    json_append(json_ensure_array(d, parent, list), object);
    return object;
}

/* As its plugin has listed it last, or NULL. */
static const struct json *listed(const struct devices *s, struct slice resource, struct slice id)
{
    const struct device_plugin *plugin = device_plugins_find(s->plugins, resource);
    return plugin == NULL ? NULL : map_get(&plugin->devices, id);
}

static bool is_of(const struct json *assignment, const struct pod_container *c)
{
    return slice_is(json_string_at(assignment, "container"), c->name);
}

static const struct json *claim_of(const struct json *record, const struct json *use)
{
    return json_find(json_get(record, "claims"), "name", json_string_at(use, "claim"));
}

/* --- the Node --- */

struct json *devices_resources(const struct devices *d, struct json_doc *doc)
{
    const struct device_plugin *p;
    char room[DECIMAL_TEXT_SIZE];
    struct json *all = json_new_object(doc);
    struct json *capacity = json_ensure_object(doc, all, "capacity"),
                *allocatable = json_ensure_object(doc, all, "allocatable");
    for (size_t i = 0; (p = device_plugins_next(d->plugins, &i)) != NULL;) {
        json_set_string(doc, capacity, p->resource, decimal_text((int64_t)p->devices.size, room));
        json_set_string(doc, allocatable, p->resource, decimal_text((int64_t)json_size(p->healthy), room));
    }
    return all;
}

/* --- a pod's status --- */

/* As under a kubelet, a device that its plugin does not list counts as healthy. */
static struct json *assignment_health(const struct devices *s, const struct json *assignment, struct json_doc *d)
{
    struct json *status = json_new_object(d);
    json_set_str(d, status, "name", device_text(assignment, "resource"));
    for (struct json_iterator id = json_iterate(json_get(assignment, "ids")); json_next(&id);) {
        const struct json *device = listed(s, json_string_at(assignment, "resource"), json_string(id.value));
        struct json *one = object_append(d, status, "resources");
        json_set(d, one, "resourceID", json_copy(d, id.value));
        json_set_str(d, one, "health", device == NULL || device_is_healthy(device) ? "Healthy" : "Unhealthy");
    }
    return status;
}

static struct json *claim_health(const struct devices *s, const struct json *claim, const struct json *use,
                                 struct json_doc *d)
{
    struct json *status = json_new_object(d);
    SCOPED(map_release) struct map seen = {0};
    json_set_str(d, status, "name", device_text(use, "status"));
    for (struct json_iterator at = json_iterate(json_get(claim, "devices")); json_next(&at);) {
        const char *driver = device_text(at.value, "driver_name"), *pool = device_text(at.value, "pool_name"),
                   *name = device_text(at.value, "device_name");
        const struct slice cdi = json_string(json_element(json_get(at.value, "cdi_device_ids"), 0));
        SCOPED_TEXT char *id = cdi.size > 0 ? mem_slice_dup(cdi) : mem_printf("%s/%s/%s", driver, pool, name);
        if (device_serves_request(at.value, device_text(use, "request")) &&
            map_put(&seen, slice_str(id), status) == NULL) {
            const struct dra_health health = dra_drivers_health(s->drivers, driver, pool, name);
            struct json *one = object_append(d, status, "resources");
            json_set_str(d, one, "resourceID", id);
            json_set_str(d, one, "health", health.state);
            if (health.message != NULL)
                json_set_str(d, one, "message", health.message);
        }
    }
    return status;
}

struct json *devices_health(const struct devices *d, const struct pod *p, struct json_doc *doc)
{
    const struct json *record = device_records_get(&d->records, p->uid);
    if (record == NULL)
        return NULL;
    struct json *all = json_new_object(doc);
    for (const struct pod_container *c = p->containers; c < p->containers + p->own_count; c++) {
        if (c->init && !c->sidecar)
            continue;
        for (struct json_iterator at = json_iterate(json_get(record, "assignments")); json_next(&at);)
            if (is_of(at.value, c))
                json_append(json_ensure_array(doc, all, c->name), assignment_health(d, at.value, doc));
        for (struct json_iterator at = json_iterate(device_claim_uses(doc, c)); json_next(&at);) {
            struct json *status = claim_health(d, claim_of(record, at.value), at.value, doc);
            if (json_get(at.value, "status") != NULL && json_get(status, "resources") != NULL)
                json_append(json_ensure_array(doc, all, c->name), status);
        }
    }
    return all;
}

/* --- the pod resources API --- */

static void put_devices(const struct devices *s, struct json_doc *d, struct json *parent, struct slice resource,
                        const struct json *ids)
{
    for (struct json_iterator id = json_iterate(ids); json_next(&id);) {
        const struct json *topology = json_get(listed(s, resource, json_string(id.value)), "topology");
        struct json *one = object_append(d, parent, "devices");
        json_set_string(d, one, "resource_name", resource);
        json_append(json_ensure_array(d, one, "device_ids"), json_copy(d, id.value));
        if (topology != NULL)
            json_set(d, one, "topology", json_copy(d, topology));
    }
}

static void put_claim(struct json_doc *d, struct json *container, const struct json *claim)
{
    if (claim == NULL ||
        json_find(json_get(container, "dynamic_resources"), "claim_name", json_string_at(claim, "name")) != NULL)
        return;
    struct json *one = object_append(d, container, "dynamic_resources");
    json_set_str(d, one, "claim_name", device_text(claim, "name"));
    json_set_str(d, one, "claim_namespace", device_text(claim, "namespace"));
    for (struct json_iterator at = json_iterate(json_get(claim, "devices")); json_next(&at);) {
        struct json *device = json_copy(d, at.value);
        for (struct json_iterator id = json_iterate(json_get(at.value, "cdi_device_ids")); json_next(&id);)
            json_set(d, object_append(d, device, "cdi_devices"), "name", json_copy(d, id.value));
        json_append(json_ensure_array(d, one, "claim_resources"), device);
    }
}

static void put_pod(const struct devices *s, struct json_doc *d, struct json *to, const struct pod *p)
{
    const struct json *record = device_records_get(&s->records, p->uid);
    json_set_str(d, to, "name", p->name);
    json_set_str(d, to, "namespace", p->namespace);
    for (const struct pod_container *c = p->containers; c < p->containers + p->own_count; c++) {
        if (c->init && !c->sidecar)
            continue;
        struct json *container = object_append(d, to, "containers");
        json_set_str(d, container, "name", c->name);
        for (struct json_iterator at = json_iterate(json_get(record, "assignments")); json_next(&at);)
            if (is_of(at.value, c))
                put_devices(s, d, container, json_string_at(at.value, "resource"), json_get(at.value, "ids"));
        for (struct json_iterator at = json_iterate(device_claim_uses(d, c)); json_next(&at);)
            put_claim(d, container, claim_of(record, at.value));
    }
}

static int on_list(void *arg, const struct json *request, struct json_doc *d, struct json *response, struct err *reterr)
{
    const struct devices *s = arg;
    const struct pod *p;
    (void)request;
    (void)reterr;
    for (size_t i = 0; (p = s->o.next_pod(s->o.arg, &i)) != NULL;)
        put_pod(s, d, object_append(d, response, "pod_resources"), p);
    return 0;
}

static int on_get(void *arg, const struct json *request, struct json_doc *d, struct json *response, struct err *reterr)
{
    const struct devices *s = arg;
    const char *name = device_text(request, "pod_name"), *namespace = device_text(request, "pod_namespace");
    const struct pod *p;
    for (size_t i = 0; (p = s->o.next_pod(s->o.arg, &i)) != NULL;)
        if (strcmp(p->name, name) == 0 && strcmp(p->namespace, namespace) == 0) {
            put_pod(s, d, json_ensure_object(d, response, "pod_resources"), p);
            return 0;
        }
    return err_set(reterr, ERR_NOT_FOUND, "pod %s in namespace %s not found", name, namespace);
}

static int on_allocatable(void *arg, const struct json *request, struct json_doc *d, struct json *response,
                          struct err *reterr)
{
    const struct devices *s = arg;
    const struct device_plugin *p;
    (void)request;
    (void)reterr;
    for (size_t i = 0; (p = device_plugins_next(s->plugins, &i)) != NULL;)
        put_devices(s, d, response, slice_str(p->resource), p->healthy);
    return 0;
}

const struct grpc_handler pod_resources_handlers[] = {
    {.method = &pod_resources_list, .handle = on_list},
    {.method = &pod_resources_list_alpha, .handle = on_list},
    {.method = &pod_resources_get, .handle = on_get},
    {.method = &pod_resources_allocatable, .handle = on_allocatable},
    {0},
};
