/* Chooses a pod's devices; see device_rules.h. Messages are the kubelet's. */
#include "common/base.h"
#include "nodeagent/device/device_rules.h"

#include "common/kube/fields.h"
#include "common/kube/quantity.h"

#define CDI_ANNOTATION "cdi.k8s.io/" /* the prefix of annotations that list CDI devices */

const char *device_text(const struct json *object, const char *path)
{
    const struct slice text = json_string_at(object, path);
    return text.data == NULL ? "" : text.data;
}

static const struct json *mappings_of(const struct pod *p)
{
    return json_at(p->tree, "status.extendedResourceClaimStatus.requestMappings");
}

/* --- device plugins --- */

int64_t device_count_wanted(const struct pod_container *c, struct slice resource)
{
    struct quantity q;
    for (struct json_iterator at = json_iterate(mappings_of(c->pod)); json_next(&at);)
        if (slice_is(json_string_at(at.value, "containerName"), c->name) &&
            slice_equal(json_string_at(at.value, "resourceName"), resource))
            return 0;
    const struct json *limit = json_get_slice(json_get(c->wanted.tree, "limits"), resource);
    const struct slice text = json_type(limit) == JSON_NUMBER ? json_number_text(limit) : json_string(limit);
    return quantity_parse(text, &q, NULL) == 0 ? MAX(quantity_value(q), 0) : 0;
}

struct json *device_assignment_find(const struct json *assignments, const char *container, const char *resource)
{
    for (struct json_iterator at = json_iterate(assignments); json_next(&at);)
        if (slice_is(json_string_at(at.value, "container"), container) &&
            slice_is(json_string_at(at.value, "resource"), resource))
            return at.value;
    return NULL;
}

struct json *device_reusable(struct json_doc *d, const struct pod_container *c, const char *resource,
                             const struct json *assignments)
{
    SCOPED(map_release) struct map left = {0};
    struct map_entry *e;
    struct json *ids = json_new_array(d);
    for (const struct pod_container *earlier = c->pod->containers; earlier < c; earlier++) {
        const struct json *own = json_get(device_assignment_find(assignments, earlier->name, resource), "ids");
        for (struct json_iterator at = json_iterate(own); json_next(&at);)
            if (earlier->init && !earlier->sidecar)
                (void)map_put(&left, json_string(at.value), at.value);
            else
                (void)map_remove(&left, json_string(at.value));
    }
    for (size_t i = 0; (e = map_next(&left, &i)) != NULL;)
        json_append(ids, json_new_string(d, map_key(e)));
    return ids;
}

int device_choice_begin(struct device_choice *c, struct json_doc *d, const char *resource, const struct json *healthy,
                        const struct map *taken, const struct json *reusable, struct err *reterr)
{
    c->chosen = json_new_array(d);
    c->available = json_new_array(d);
    if (json_size(healthy) == 0)
        return err_set(reterr, ERR_INVALID, "no healthy devices present; cannot allocate unhealthy devices %s",
                       resource);
    for (struct json_iterator at = json_iterate(reusable); json_size(c->chosen) < c->count && json_next(&at);)
        json_append(c->chosen, json_copy(d, at.value));
    for (struct json_iterator at = json_iterate(healthy); json_next(&at);)
        if (map_get(taken, json_string(at.value)) == NULL)
            json_append(c->available, json_copy(d, at.value));
    const size_t needed = c->count - json_size(c->chosen);
    if (json_size(c->available) < needed)
        return err_set(reterr, ERR_INVALID,
                       "requested number of devices unavailable for %s. Requested: %zu, Available: %zu", resource,
                       needed, json_size(c->available));
    return 0;
}

void device_choice_finish(struct device_choice *c, struct json_doc *d, const struct json *preferred)
{
    const struct json *const lists[] = {preferred, c->available};
    SCOPED(map_release) struct map left = {0};
    for (struct json_iterator at = json_iterate(c->available); json_next(&at);)
        (void)map_put(&left, json_string(at.value), at.value);
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (struct json_iterator at = json_iterate(lists[i]); json_size(c->chosen) < c->count && json_next(&at);)
            if (map_remove(&left, json_string(at.value)) != NULL)
                json_append(c->chosen, json_copy(d, at.value));
}

static int paths_check(const struct json *list, struct err *reterr)
{
    for (struct json_iterator at = json_iterate(list); json_next(&at);) {
        const char *source = device_text(at.value, "host_path"), *access = device_text(at.value, "permissions");
        if (source[0] != '/' || *device_text(at.value, "container_path") == '\0')
            return err_set(reterr, ERR_INVALID,
                           "the plugin's mount or device \"%.200s\" lacks an absolute host path or a container path",
                           source);
        if (strspn(access, "rwm") != strlen(access))
            return err_set(reterr, ERR_INVALID, "the plugin's device %.200s has the invalid permissions \"%.20s\"",
                           source, access);
    }
    return 0;
}

int device_allocation_check(const struct json *response, struct err *reterr)
{
    if (response == NULL)
        return err_set(reterr, ERR_INVALID, "no containers return in allocation response");
    for (struct json_iterator at = json_iterate(response); json_next(&at);)
        if (json_size(at.value) > DEVICE_LIST_MAX)
            return err_set(reterr, ERR_INVALID, "the plugin returned more than %d %s", DEVICE_LIST_MAX, at.key.data);
    for (struct json_iterator at = json_iterate(json_get(response, "envs")); json_next(&at);) {
        const char *name = device_text(at.value, "key");
        if (*name == '\0' || strchr(name, '=') != NULL)
            return err_set(reterr, ERR_INVALID, "the plugin returned the invalid variable name \"%.200s\"", name);
    }
    const int rv = paths_check(json_get(response, "mounts"), reterr);
    return rv < 0 ? rv : paths_check(json_get(response, "devices"), reterr);
}

/* --- claims --- */

/* The name of the object behind an entry of spec.resourceClaims; "": it needs none. NULL: it is not created yet. */
static const char *claim_name_of(const struct pod *p, const struct json *entry)
{
    if (json_get(entry, "resourceClaimName") != NULL)
        return device_text(entry, "resourceClaimName");
    const struct json *status =
        json_find(json_at(p->tree, "status.resourceClaimStatuses"), "name", json_string_at(entry, "name"));
    return status == NULL ? NULL : device_text(status, "resourceClaimName");
}

static void claim_want(struct json_doc *d, struct json *list, const char *name, bool must_own)
{
    if (*name == '\0')
        return;
    struct json *one = json_new_object(d);
    json_set_str(d, one, "name", name);
    json_set_bool(d, one, "owned", must_own);
    json_append(list, one);
}

int device_claims_wanted(struct json_doc *d, const struct pod *p, struct json **ret, struct err *reterr)
{
    struct json *list = json_new_array(d);
    for (struct json_iterator at = json_iterate(json_at(p->tree, "spec.resourceClaims")); json_next(&at);) {
        const char *name = claim_name_of(p, at.value);
        if (name == NULL)
            return err_set(reterr, ERR_UNAVAILABLE, "pod \"%s/%s\": ResourceClaim not created yet", p->namespace,
                           p->name);
        claim_want(d, list, name, json_get(at.value, "resourceClaimName") == NULL);
    }
    claim_want(d, list, device_text(p->tree, "status.extendedResourceClaimStatus.resourceClaimName"), false);
    *ret = list;
    return 0;
}

int device_claim_accept(struct json_doc *d, const struct pod *p, const struct json *claim, bool must_own,
                        struct json **ret, struct err *reterr)
{
    const char *name = device_text(claim, "metadata.name"), *uid = device_text(claim, "metadata.uid");
    const struct json *owner = json_find(json_at(claim, "metadata.ownerReferences"), "uid", slice_str(p->uid));
    if (must_own && !json_bool_at(owner, "controller", false))
        return err_set(reterr, ERR_UNAVAILABLE, "ResourceClaim %s/%s was not created for Pod %s/%s (Pod is not owner)",
                       p->namespace, name, p->namespace, p->name);
    if (json_find(json_at(claim, "status.reservedFor"), "uid", slice_str(p->uid)) == NULL)
        return err_set(reterr, ERR_UNAVAILABLE, "pod %s (%s) is not allowed to use ResourceClaim %s (%s)", p->name,
                       p->uid, name, uid);
    if (json_at(claim, "status.allocation") == NULL)
        return err_set(reterr, ERR_UNAVAILABLE, "ResourceClaim %s: not allocated", name);
    struct json *entry = json_new_object(d), *drivers = json_ensure_array(d, entry, "drivers");
    json_set_str(d, entry, "uid", uid);
    json_set_str(d, entry, "name", name);
    json_set_str(d, entry, "namespace", p->namespace);
    for (struct json_iterator at = json_iterate(json_at(claim, "status.allocation.devices.results")); json_next(&at);)
        if (!json_has(drivers, device_text(at.value, "driver")))
            json_append(drivers, json_new_str(d, device_text(at.value, "driver")));
    *ret = entry;
    return 0;
}

static struct json *use_add(struct json_doc *d, struct json *uses, const char *claim, const char *request)
{
    struct json *use = json_new_object(d);
    json_set_str(d, use, "claim", claim);
    json_set_str(d, use, "request", request);
    json_append(uses, use);
    return use;
}

struct json *device_claim_uses(struct json_doc *d, const struct pod_container *c)
{
    const struct pod *p = c->pod;
    struct json *uses = json_new_array(d);
    for (struct json_iterator at = json_iterate(json_get(c->wanted.tree, "claims")); json_next(&at);) {
        const char *name = device_text(at.value, "name"), *request = device_text(at.value, "request");
        const struct json *entry = json_find(json_at(p->tree, "spec.resourceClaims"), "name", slice_str(name));
        const char *claim = entry == NULL ? NULL : claim_name_of(p, entry);
        if (claim == NULL || *claim == '\0')
            continue;
        SCOPED_TEXT char *status = mem_printf("claim:%s%s%s", name, *request == '\0' ? "" : "/", request);
        json_set_str(d, use_add(d, uses, claim, request), "status", status);
    }
    for (struct json_iterator at = json_iterate(mappings_of(p)); json_next(&at);)
        if (slice_is(json_string_at(at.value, "containerName"), c->name))
            (void)use_add(d, uses, device_text(p->tree, "status.extendedResourceClaimStatus.resourceClaimName"),
                          device_text(at.value, "requestName"));
    return uses;
}

bool device_serves_request(const struct json *device, const char *request)
{
    const struct json *names = json_get(device, "request_names");
    for (struct json_iterator at = json_iterate(names); json_next(&at);) {
        struct slice name = json_string(at.value); /* "request", or "request/subrequest" */
        if (slice_is(name, request) || slice_is(slice_cut(&name, '/'), request))
            return true;
    }
    return *request == '\0' || json_size(names) == 0;
}

/* --- edits --- */

struct builder {
    struct json_doc *d;
    struct json *edits;
    struct map names; /* a set of CDI device names */
    struct map paths; /* a set of "LIST PATH" */
};

static void cdi_add(struct builder *b, struct slice name)
{
    if (name.size > 0 && map_put(&b->names, name, b) == NULL)
        json_append(json_ensure_array(b->d, b->edits, "cdi_devices"), json_new_string(b->d, name));
}

/* A plugin may repeat a control device or a library for each device. The first counts. */
static void path_add(struct builder *b, const char *list, const struct json *one)
{
    SCOPED_TEXT char *key = mem_printf("%s %s", list, device_text(one, "container_path"));
    if (map_put(&b->paths, slice_str(key), b) == NULL)
        json_append(json_ensure_array(b->d, b->edits, list), json_copy(b->d, one));
}

static void allocation_add(struct builder *b, const struct json *response)
{
    static const char *const copied[] = {"mounts", "devices"};
    for (struct json_iterator at = json_iterate(json_get(response, "envs")); json_next(&at);) {
        SCOPED_TEXT char *variable = mem_printf("%s=%s", device_text(at.value, "key"), device_text(at.value, "value"));
        json_append(json_ensure_array(b->d, b->edits, "env"), json_new_str(b->d, variable));
    }
    for (size_t i = 0; i < ARRAY_LEN(copied); i++)
        for (struct json_iterator at = json_iterate(json_get(response, copied[i])); json_next(&at);)
            path_add(b, copied[i], at.value);
    for (struct json_iterator at = json_iterate(json_get(response, "annotations")); json_next(&at);) {
        const char *key = device_text(at.value, "key"), *value = device_text(at.value, "value");
        if (!slice_has_prefix(slice_str(key), SLICE(CDI_ANNOTATION)))
            json_set_str(b->d, json_ensure_object(b->d, b->edits, "annotations"), key, value);
        else
            for (struct slice rest = slice_str(value); rest.size > 0;)
                cdi_add(b, slice_cut(&rest, ','));
    }
    for (struct json_iterator at = json_iterate(json_get(response, "cdi_devices")); json_next(&at);)
        cdi_add(b, json_string_at(at.value, "name"));
}

static int claim_add(struct builder *b, const struct json *record, const struct json *use, struct err *reterr)
{
    const struct json *devices =
        json_get(json_find(json_get(record, "claims"), "name", json_string_at(use, "claim")), "devices");
    if (devices == NULL)
        return err_set(reterr, ERR_INVALID, "ResourceClaim %s is not prepared on this node: see the agent's log",
                       device_text(use, "claim"));
    for (struct json_iterator device = json_iterate(devices); json_next(&device);) {
        if (!device_serves_request(device.value, device_text(use, "request")))
            continue;
        for (struct json_iterator at = json_iterate(json_get(device.value, "cdi_device_ids")); json_next(&at);)
            cdi_add(b, json_string(at.value));
    }
    return 0;
}

int device_edits_build(struct json_doc *d, const struct pod_container *c, const struct json *record, struct json **ret,
                       struct err *reterr)
{
    struct builder b = {.d = d, .edits = json_new_object(d)};
    int rv = 0;
    for (struct json_iterator at = json_iterate(device_claim_uses(d, c)); rv == 0 && json_next(&at);)
        rv = claim_add(&b, record, at.value, reterr);
    for (struct json_iterator at = json_iterate(json_get(record, "assignments")); json_next(&at);)
        if (slice_is(json_string_at(at.value, "container"), c->name))
            allocation_add(&b, json_get(at.value, "response"));
    if (rv == 0 && b.names.size > DEVICE_LIST_MAX)
        rv = err_set(reterr, ERR_INVALID, "container %s has more than %d CDI devices", c->name, DEVICE_LIST_MAX);
    map_release(&b.names);
    map_release(&b.paths);
    if (rv == 0)
        *ret = b.edits;
    return rv;
}
