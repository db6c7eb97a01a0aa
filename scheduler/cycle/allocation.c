/* Allocations as the API has them; see allocation.h. */
#include "common/base.h"

#include "scheduler/cycle/allocation.h"

#include "common/env/clock.h"
#include "common/kube/fields.h"
#include "common/kube/names.h"
#include "common/kube/resource_claim.h"

#include <stdio.h>
#include <stdlib.h>

/* --- building --- */

static void copy_member(struct json_doc *d, struct json *to, const char *key, const struct json *value)
{
    if (json_size(value) > 0)
        json_set(d, to, key, json_copy(d, value));
}

static void add_share(struct json_doc *d, struct json *result, const struct device_pick *p, struct random *random)
{
    char id[UUID_TEXT_SIZE];
    SCOPED(buf_release) struct buf text = {0};
    struct quantity amount, total;
    random_uuid(random, id);
    json_set_str(d, result, "shareID", id);
    for (struct json_iterator i = json_iterate(json_get(p->device->json, "capacity")); json_next(&i);) {
        if (!device_option_consumes(p->option, i.key, i.value, &amount, &total))
            continue; /* the search has checked it */
        buf_reset(&text);
        quantity_print(amount, &text);
        json_set_slice(d, json_ensure_object(d, result, "consumedCapacity"), i.key,
                       json_new_string(d, buf_slice(&text)));
    }
}

static struct json *result_of(struct json_doc *d, const struct device_pick *p, struct random *random)
{
    struct json *result = json_new_object(d);
    json_set_str(d, result, "request", p->option->name);
    json_set_string(d, result, "driver", p->device->slice->pool->driver);
    json_set_string(d, result, "pool", p->device->slice->pool->name);
    json_set_str(d, result, "device", p->device->use->name);
    if (p->option->admin)
        json_set_bool(d, result, "adminAccess", true);
    copy_member(d, result, "tolerations", p->option->tolerations);
    copy_member(d, result, "bindingConditions", json_get(p->device->json, "bindingConditions"));
    copy_member(d, result, "bindingFailureConditions", json_get(p->device->json, "bindingFailureConditions"));
    if (p->device->shareable)
        add_share(d, result, p, random);
    return result;
}

static struct json *add_config(struct json_doc *d, struct json *devices, const char *source, const struct json *config)
{
    struct json *made = json_new_object(d);
    json_set_str(d, made, "source", source);
    copy_member(d, made, "requests", json_get(config, "requests"));
    copy_member(d, made, "opaque", json_get(config, "opaque"));
    json_append(json_ensure_array(d, devices, "config"), made);
    return made;
}

/* A configuration without a list applies to all requests. */
static void drop_complete_lists(struct json *devices, const struct device_option *const *chosen, size_t count)
{
    for (struct json_iterator i = json_iterate(json_get(devices, "config")); json_next(&i);) {
        size_t listed = 0;
        while (listed < count && device_option_is_listed(chosen[listed], json_get(i.value, "requests")))
            listed++;
        if (listed == count)
            json_remove(i.value, "requests");
    }
}

/* A class's configuration appears once, with all requests that use the class. The claim's follows, so that it wins. */
static void add_configs(struct json_doc *d, struct json *devices, const struct demand_claim *claim,
                        const struct device_option *const *chosen, size_t count)
{
    for (size_t n = 0; n < count; n++) {
        size_t first = 0;
        while (chosen[first]->class != chosen[n]->class)
            first++;
        for (struct json_iterator i = json_iterate(json_get(chosen[n]->class->spec, "config"));
             first == n && json_next(&i);) {
            struct json *requests = json_ensure_array(d, add_config(d, devices, "FromClass", i.value), "requests");
            for (size_t k = n; k < count; k++)
                if (chosen[k]->class == chosen[n]->class)
                    json_append(requests, json_new_str(d, chosen[k]->name));
        }
    }
    for (struct json_iterator i = json_iterate(json_get(claim->spec, "config")); json_next(&i);) {
        bool applies = json_size(json_get(i.value, "requests")) == 0;
        for (size_t n = 0; n < count; n++)
            applies |= device_option_is_listed(chosen[n], json_get(i.value, "requests"));
        if (applies)
            (void)add_config(d, devices, "FromClaim", i.value);
    }
}

static struct json *term_of_node(struct json_doc *d, const char *node)
{
    struct json *term = json_new_object(d), *field = json_new_object(d);
    json_set_str(d, field, "key", "metadata.name");
    json_set_str(d, field, "operator", "In");
    json_append(json_ensure_array(d, field, "values"), json_new_str(d, node));
    json_append(json_ensure_array(d, term, "matchFields"), field);
    return term;
}

/* The selector of a slice or a device has exactly one term. `seen` is the set of the requirements in `term`. */
static void narrow(struct json_doc *d, struct json *term, const struct json *selector, struct map *seen)
{
    SCOPED(buf_release) struct buf text = {0};
    for (struct json_iterator list = json_iterate(json_element(json_get(selector, "nodeSelectorTerms"), 0));
         json_next(&list);)
        for (struct json_iterator i = json_iterate(list.value); json_next(&i);) {
            buf_reset(&text);
            buf_append_slice(&text, list.key);
            json_print(i.value, &text);
            if (map_put(seen, buf_slice(&text), term) == NULL)
                json_append(json_ensure_array(d, term, list.key.data), json_copy(d, i.value));
        }
}

struct json *allocation_build(struct json_doc *d, const struct allocator *a, const struct demand_claim *claim,
                              struct random *random)
{
    struct json *allocation = json_new_object(d), *devices = json_ensure_object(d, allocation, "devices");
    struct json *term = json_new_object(d);
    const struct device_option *chosen[RESOURCE_CLAIM_DEVICES_MAX];
    struct map seen = {0};
    size_t count = 0;
    bool local = false;
    for (const struct device_pick *p = a->picks; p < a->picks + a->pick_count; p++) {
        if (p->option->claim != claim)
            continue;
        if (count == 0 || chosen[count - 1] != p->option)
            chosen[count++] = p->option;
        json_append(json_ensure_array(d, devices, "results"), result_of(d, p, random));
        local |= p->device->reach.node.size > 0 || json_bool_at(p->device->json, "bindsToNode", false);
        narrow(d, term, p->device->reach.selector, &seen);
    }
    map_release(&seen);
    add_configs(d, devices, claim, chosen, count);
    drop_complete_lists(devices, chosen, count);
    if (local || json_size(term) > 0)
        json_append(json_ensure_array(d, json_ensure_object(d, allocation, "nodeSelector"), "nodeSelectorTerms"),
                    local ? term_of_node(d, a->node->name) : term);
    return allocation;
}

/* --- binding conditions --- */

static const struct json *status_of(const struct json *claim, const struct json *result)
{
    static const char *const keys[] = {"driver", "pool", "device"};
    for (struct json_iterator i = json_iterate(json_at(claim, "status.devices")); json_next(&i);) {
        const struct slice share = json_string_at(i.value, "shareID");
        bool same = share.size == 0 || slice_equal(share, json_string_at(result, "shareID"));
        for (size_t k = 0; k < ARRAY_LEN(keys); k++)
            same &= slice_equal(json_string_at(i.value, keys[k]), json_string_at(result, keys[k]));
        if (same)
            return i.value;
    }
    return NULL;
}

static const struct json *true_condition(const struct json *status, const struct json *type)
{
    const struct json *found = json_find(json_get(status, "conditions"), "type", json_string(type));
    return slice_is(json_string_at(found, "status"), "True") ? found : NULL;
}

int allocation_check(const struct json *claim, int64_t wall_us, int64_t timeout_us, int64_t *ret_left_us,
                     struct err *reterr)
{
    const struct slice name = json_string_at(claim, "metadata.name");
    const struct json *allocation = json_at(claim, "status.allocation"), *failed;
    bool ready = true;
    for (struct json_iterator r = json_iterate(json_at(allocation, "devices.results")); json_next(&r);) {
        if (json_size(json_get(r.value, "bindingConditions")) == 0)
            continue;
        const struct json *status = status_of(claim, r.value);
        for (struct json_iterator i = json_iterate(json_get(r.value, "bindingFailureConditions")); json_next(&i);)
            if ((failed = true_condition(status, i.value)) != NULL)
                return err_set(reterr, ERR_CONFLICT, "device binding failed: claim=%.*s, reason=%.*s, message=\"%.*s\"",
                               SLICE_ARGS(name), SLICE_ARGS(json_string_at(failed, "reason")),
                               SLICE_ARGS(json_string_at(failed, "message")));
        for (struct json_iterator i = json_iterate(json_get(r.value, "bindingConditions")); json_next(&i);)
            ready &= true_condition(status, i.value) != NULL;
    }
    int64_t since_us;
    if (ready)
        return 0;
    if (time_parse(json_string_at(allocation, "allocationTimestamp"), &since_us) != 0)
        since_us = wall_us;
    if (since_us + timeout_us <= wall_us)
        return err_set(reterr, ERR_TIMEOUT, "device binding timeout: claim=%.*s", SLICE_ARGS(name));
    *ret_left_us = since_us + timeout_us - wall_us;
    return ERR_BUSY;
}

/* --- extended resources --- */

#define REQUEST_NAME_SIZE 64

/* What one container asks for of one resource. */
struct portion {
    char request[REQUEST_NAME_SIZE]; /* "container-0-request-1" */
    struct slice container, class;
    int64_t count;
    bool lasting; /* not an ordinary init container */
};

struct portions {
    struct portion *all;
    size_t count, capacity;
};

char *extended_claim_name(struct arena *memory, struct slice pod_name, const char *pod_uid)
{
    struct prng prng;
    char suffix[NAME_SUFFIX_SIZE + 1];
    prng_seed(&prng, hash_bytes(slice_str(pod_uid)));
    struct random random = prng_random(&prng);
    name_suffix(&random, suffix);
    const char *base = arena_printf(memory, "%.*s-extended-resources-", SLICE_ARGS(pod_name));
    return arena_printf(memory, "%.*s%s", NAME_BASE_MAX, base, suffix);
}

static void add_portion(struct portions *p, const struct portion *one)
{
    ARRAY_GROW(p->all, p->count, p->capacity, 4);
    p->all[p->count++] = *one;
}

/* A request is named by the container's position and the resource's rank among the container's requests. */
static void read_portions(const struct json *pod, const struct extended_resource *r, struct portions *ret)
{
    static const char *const lists[] = {"spec.initContainers", "spec.containers"};
    size_t position = 0;
    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        for (struct json_iterator c = json_iterate(json_at(pod, lists[l])); json_next(&c); position++) {
            const struct json *requests = json_at(c.value, "resources.requests");
            struct quantity q;
            size_t rank = 0;
            if (quantity_parse(json_string(json_get_slice(requests, r->name)), &q, NULL) != 0 || q.nano <= 0)
                continue;
            for (struct json_iterator i = json_iterate(requests); json_next(&i);)
                rank += slice_compare(i.key, r->name) < 0;
            struct portion one = {.container = json_string_at(c.value, "name"),
                                  .class = r->class->name,
                                  .count = quantity_value(q),
                                  .lasting = l == 1 || slice_is(json_string_at(c.value, "restartPolicy"), "Always")};
            (void)snprintf(one.request, sizeof one.request, "container-%zu-request-%zu", position, rank); /* fits */
            add_portion(ret, &one);
        }
}

static struct json *add_mapping(struct json_doc *d, struct json *mappings, const struct portion *of,
                                const struct extended_resource *r, const char *request)
{
    struct json *mapping = json_new_object(d);
    json_set_string(d, mapping, "containerName", of->container);
    json_set_string(d, mapping, "resourceName", r->name);
    json_set_str(d, mapping, "requestName", request);
    json_append(mappings, mapping);
    return mapping;
}

/* An init container borrows the devices of the containers that start after it. All init containers share one request
 * for what they need beyond that. */
static void map_resource(struct json_doc *d, const struct json *pod, const struct extended_resource *r,
                         struct portions *requests, struct json *mappings)
{
    struct portions p = {0};
    const struct portion *largest = NULL;
    const size_t first = requests->count;
    read_portions(pod, r, &p);
    for (size_t i = 0; i < p.count; i++)
        if (p.all[i].lasting) {
            add_portion(requests, &p.all[i]);
            (void)add_mapping(d, mappings, &p.all[i], r, p.all[i].request);
        }
    struct json **beyond = mem_alloc(p.count * sizeof(struct json *));
    size_t beyond_count = 0, started = first;
    for (struct portion *one = p.all; one < p.all + p.count && requests->count <= RESOURCE_CLAIM_DEVICES_MAX; one++) {
        started += one->lasting;
        for (size_t k = started; !one->lasting && k < requests->count && one->count > 0; k++) {
            one->count -= requests->all[k].count;
            (void)add_mapping(d, mappings, one, r, requests->all[k].request);
        }
        if (one->lasting || one->count <= 0)
            continue;
        beyond[beyond_count++] = add_mapping(d, mappings, one, r, "");
        largest = largest == NULL || one->count > largest->count ? one : largest;
    }
    for (size_t i = 0; i < beyond_count; i++)
        json_set_str(d, beyond[i], "requestName", largest->request);
    if (largest != NULL)
        add_portion(requests, largest);
    mem_free(beyond);
    mem_free(p.all);
}

static int by_request(const void *a, const void *b)
{
    return strcmp(((const struct portion *)a)->request, ((const struct portion *)b)->request);
}

struct json *extended_claim_spec(struct json_doc *d, const struct json *pod, const struct extended_resource *all,
                                 size_t count, struct json **ret_mappings)
{
    struct json *spec = json_new_object(d),
                *list = json_ensure_array(d, json_ensure_object(d, spec, "devices"), "requests");
    struct portions requests = {0};
    *ret_mappings = json_new_array(d);
    for (size_t i = 0; i < count; i++)
        map_resource(d, pod, &all[i], &requests, *ret_mappings);
    if (requests.count > 1)
        qsort(requests.all, requests.count, sizeof requests.all[0], by_request);
    for (size_t i = 0; i < requests.count; i++) {
        struct json *request = json_new_object(d);
        json_set_str(d, request, "name", requests.all[i].request);
        struct json *exactly = json_ensure_object(d, request, "exactly");
        json_set_string(d, exactly, "deviceClassName", requests.all[i].class);
        json_set_str(d, exactly, "allocationMode", "ExactCount");
        json_set_int(d, exactly, "count", requests.all[i].count);
        json_append(list, request);
    }
    mem_free(requests.all);
    return spec;
}
