/* Quota usage and scopes; see quota.h. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/kube/fields.h"
#include "common/kube/quota.h"
#include "common/kube/selector.h"
#include "common/saturate.h"

#include <stdlib.h>

#define CLASS_INFIX ".storageclass.storage.k8s.io/"
#define NAMES_MAX 6
#define DEVICE_CLAIMS "resourceclaims.resource.k8s.io"
#define DEVICES_SUFFIX ".deviceclass.resource.k8s.io/devices"
#define CLASS_RESOURCE_PREFIX "deviceclass.resource.kubernetes.io/" /* the extended resource that every class has */
#define ALL_DEVICES 32                                              /* the most that one claim can be allocated */

/* What quotas count for a resource, besides "count/…". */
static const struct {
    const char *resource;
    const char *names[NAMES_MAX];
} counted[] = {
    {"configmaps", {"configmaps"}},
    {"persistentvolumeclaims", {"persistentvolumeclaims", "requests.storage"}},
    {"pods", {"pods"}},
    {"replicationcontrollers", {"replicationcontrollers"}},
    {"resourcequotas", {"resourcequotas"}},
    {"secrets", {"secrets"}},
    {"services", {"services", "services.loadbalancers", "services.nodeports"}},
};

/* Compute resources: a request counts under its own name and under "requests.", a limit under "limits.". */
static const char *const compute[] = {"cpu", "memory", "ephemeral-storage"};

static bool is(const struct quota_object *o, const char *resource) { return strcmp(o->resource, resource) == 0; }

static bool is_extended(struct slice name)
{
    return slice_find(name, '/') < name.size && !slice_has_prefix(name, SLICE("kubernetes.io/")) &&
           !slice_has_prefix(name, SLICE("requests."));
}

static bool is_extended_request(struct slice name)
{
    return slice_has_prefix(name, SLICE("requests.")) && is_extended(slice_from(name, strlen("requests.")));
}

static bool pods_have(struct slice name)
{
    static const struct slice prefixes[] = {SLICE("requests."), SLICE("limits.")};
    if (slice_has_prefix(name, SLICE("hugepages-")) || slice_has_prefix(name, SLICE("requests.hugepages-")))
        return true;
    if (is_extended_request(name))
        return true;
    for (size_t i = 0; i < ARRAY_LEN(compute); i++) {
        if (slice_is(name, compute[i]))
            return true;
        for (size_t p = 0; p < ARRAY_LEN(prefixes); p++)
            if (slice_has_prefix(name, prefixes[p]) && slice_is(slice_from(name, prefixes[p].size), compute[i]))
                return true;
    }
    return false;
}

bool quota_counts(const char *resource, struct slice name)
{
    if (slice_has_prefix(name, SLICE("count/")))
        return slice_is(slice_from(name, strlen("count/")), resource);
    for (size_t i = 0; i < ARRAY_LEN(counted); i++)
        for (size_t n = 0; n < NAMES_MAX && counted[i].names[n] != NULL && strcmp(counted[i].resource, resource) == 0;
             n++)
            if (slice_is(name, counted[i].names[n]))
                return true;
    if (strcmp(resource, "persistentvolumeclaims") == 0)
        return memmem(name.data, name.size, CLASS_INFIX, strlen(CLASS_INFIX)) != NULL;
    if (strcmp(resource, DEVICE_CLAIMS) == 0)
        return slice_has_suffix(name, SLICE(DEVICES_SUFFIX)) || is_extended_request(name);
    return strcmp(resource, "pods") == 0 && pods_have(name);
}

bool quota_counts_objects_alone(const char *resource)
{
    return strcmp(resource, "pods") != 0 && strcmp(resource, "services") != 0 &&
           strcmp(resource, "persistentvolumeclaims") != 0 && strcmp(resource, DEVICE_CLAIMS) != 0;
}

static struct quantity whole(int64_t n) { return (struct quantity){(__int128)n * 1000000000, QUANTITY_DECIMAL}; }

static struct slice joined(struct amounts *a, const char *prefix, struct slice name)
{
    return slice_str(arena_printf(a->memory, "%s%.*s", prefix, SLICE_ARGS(name)));
}

static bool is_compute(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(compute); i++)
        if (slice_is(name, compute[i]))
            return true;
    return false;
}

static void add_compute(struct amounts *a, const struct amounts *requests, const struct amounts *limits)
{
    for (size_t i = 0; i < requests->count; i++) {
        struct slice name = requests->list[i].name;
        bool own = is_compute(name) || slice_has_prefix(name, SLICE("hugepages-"));
        if (own)
            amounts_set(a, name, requests->list[i].is);
        if (own || is_extended(name))
            amounts_set(a, joined(a, "requests.", name), requests->list[i].is);
    }
    for (size_t i = 0; i < limits->count; i++)
        if (is_compute(limits->list[i].name))
            amounts_set(a, joined(a, "limits.", limits->list[i].name), limits->list[i].is);
}

/* A pod uses nothing once it has terminated or its deletion is overdue. */
static bool pod_uses(const struct quota_object *o)
{
    struct slice phase = json_string_at(o->tree, "status.phase"),
                 gone = json_string_at(o->tree, "metadata.deletionTimestamp");
    int64_t us;
    if (slice_is(phase, "Succeeded") || slice_is(phase, "Failed"))
        return false;
    if (gone.size == 0 || time_parse(gone, &us) != 0)
        return true;
    return o->now_us <= us + saturate_us(json_int_at(o->tree, "metadata.deletionGracePeriodSeconds", 0));
}

static void add_pod(struct amounts *a, const struct quota_object *o)
{
    if (!pod_uses(o))
        return;
    struct amounts requests = pod_may_take(a->memory, o->tree, "requests");
    struct amounts limits = pod_may_take(a->memory, o->tree, "limits");
    amounts_set(a, SLICE("pods"), whole(1));
    add_compute(a, &requests, &limits);
}

static void add_service(struct amounts *a, const struct json *spec)
{
    struct slice type = json_string_at(spec, "type");
    bool balanced = slice_is(type, "LoadBalancer");
    int64_t ports = 0;
    struct json_iterator i = json_iterate(json_get(spec, "ports"));
    while (json_next(&i)) /* without allocation, only explicit node ports count */
        ports += !balanced || json_bool_at(spec, "allocateLoadBalancerNodePorts", true) ||
                 json_int_at(i.value, "nodePort", 0) != 0;
    amounts_set(a, SLICE("services"), whole(1));
    amounts_set(a, SLICE("services.loadbalancers"), whole(balanced));
    amounts_set(a, SLICE("services.nodeports"), whole(balanced || slice_is(type, "NodePort") ? ports : 0));
}

/* Whole bytes. After a failed expansion, the request may be less than what is allocated. */
static bool storage_of(const struct json *claim, struct quantity *ret)
{
    struct quantity allocated;
    if (quantity_parse(json_string_at(claim, "spec.resources.requests.storage"), ret, NULL) != 0)
        return false;
    if (quantity_parse(json_string_at(claim, "status.allocatedResources.storage"), &allocated, NULL) == 0 &&
        allocated.nano > ret->nano)
        *ret = allocated;
    ret->nano = whole(quantity_value(*ret)).nano;
    return true;
}

static void add_claim(struct amounts *a, const struct json *claim)
{
    struct slice class = json_string_at(claim, "spec.storageClassName");
    struct slice old =
        json_string(json_get(json_at(claim, "metadata.annotations"), "volume.beta.kubernetes.io/storage-class"));
    struct quantity size;
    class = old.size > 0 ? old : class;
    bool sized = storage_of(claim, &size);
    amounts_set(a, SLICE("persistentvolumeclaims"), whole(1));
    if (sized)
        amounts_set(a, SLICE("requests.storage"), size);
    if (class.size == 0)
        return;
    amounts_set(a, slice_str(arena_printf(a->memory, "%.*s" CLASS_INFIX "persistentvolumeclaims", SLICE_ARGS(class))),
                whole(1));
    if (sized)
        amounts_set(a, slice_str(arena_printf(a->memory, "%.*s" CLASS_INFIX "requests.storage", SLICE_ARGS(class))),
                    size);
}

/* --- devices --- */

/* Raises the count of the request's class. */
static void note_request(struct amounts *by_class, const struct json *request)
{
    const bool all = slice_is(json_string_at(request, "allocationMode"), "All");
    const struct quantity count = whole(all ? ALL_DEVICES : json_int_at(request, "count", 1));
    const struct slice class = json_string_at(request, "deviceClassName");
    const struct quantity *before = amounts_get(by_class, class);
    if (request != NULL && (before == NULL || before->nano < count.nano))
        amounts_set(by_class, class, count);
}

/* The pod whose extended resources this claim provides, or NULL. */
static const struct json *pod_of_extended_claim(const struct quota_view *view, const struct json *claim)
{
    const struct json *mark =
        json_get(json_at(claim, "metadata.annotations"), "resource.kubernetes.io/extended-resource-claim");
    const struct json *owner = json_find(json_at(claim, "metadata.ownerReferences"), "kind", SLICE("Pod"));
    if (!slice_is(json_string(mark), "true") || !json_bool_at(owner, "controller", false))
        return NULL;
    const struct json *pod = view->get(view, "pods", json_string_at(owner, "name"));
    const struct slice uid = json_string_at(owner, "uid"), name = json_string_at(claim, "metadata.name");
    const struct slice named = json_string_at(pod, "status.extendedResourceClaimStatus.resourceClaimName");
    if (pod == NULL || !slice_equal(uid, json_string_at(pod, "metadata.uid")))
        return NULL;
    if (named.size > 0)
        return slice_equal(named, name) ? pod : NULL;
    /* Until the pod names its claim, the oldest counts as that. Otherwise a user could add any number for free. */
    const struct json *const *claims = NULL;
    for (size_t i = 0, count = view->claims(view, &claims); i < count; i++) {
        const int order = slice_compare(json_string_at(claims[i], "metadata.creationTimestamp"),
                                        json_string_at(claim, "metadata.creationTimestamp"));
        if (json_find(json_at(claims[i], "metadata.ownerReferences"), "uid", uid) != NULL &&
            json_get(json_at(claims[i], "metadata.annotations"), "resource.kubernetes.io/extended-resource-claim") &&
            (order < 0 || (order == 0 && slice_compare(json_string_at(claims[i], "metadata.name"), name) < 0)))
            return NULL;
    }
    return pod;
}

/* A device counts as its class's extended resources too, unless a pod is already charged for it. */
static void add_as_extended(struct amounts *a, const struct amounts *by_class, const struct quota_object *o)
{
    struct amounts extended = {.memory = a->memory}, paid = {.memory = a->memory};
    const struct json *pod = pod_of_extended_claim(o->view, o->tree);
    if (pod != NULL)
        add_pod(&paid, &(struct quota_object){.resource = "pods", .tree = pod, .now_us = o->now_us});
    for (size_t i = 0; i < by_class->count; i++) {
        const struct amount *one = &by_class->list[i];
        const struct slice name = json_string_at(o->view->get(o->view, "deviceclasses.resource.k8s.io", one->name),
                                                 "spec.extendedResourceName");
        amounts_add(&extended, joined(a, "requests." CLASS_RESOURCE_PREFIX, one->name), one->is);
        if (name.size > 0)
            amounts_add(&extended, joined(a, "requests.", name), one->is);
    }
    amounts_subtract_all(&extended, &paid);
    for (size_t i = 0; i < extended.count; i++)
        if (extended.list[i].is.nano > 0)
            amounts_set(a, extended.list[i].name, extended.list[i].is);
}

/* Among a request's alternatives, each class counts with its largest. */
static void add_devices(struct amounts *a, const struct quota_object *o)
{
    struct amounts by_class = {.memory = a->memory};
    for (struct json_iterator i = json_iterate(json_at(o->tree, "spec.devices.requests")); json_next(&i);) {
        struct amounts one = {.memory = a->memory};
        note_request(&one, json_get(i.value, "exactly"));
        for (struct json_iterator k = json_iterate(json_get(i.value, "firstAvailable")); json_next(&k);)
            note_request(&one, k.value);
        amounts_add_all(&by_class, &one);
    }
    for (size_t i = 0; i < by_class.count; i++)
        amounts_set(a, slice_str(arena_printf(a->memory, "%.*s" DEVICES_SUFFIX, SLICE_ARGS(by_class.list[i].name))),
                    by_class.list[i].is);
    if (o->view != NULL)
        add_as_extended(a, &by_class, o);
}

struct amounts quota_usage(struct arena *memory, const struct quota_object *o)
{
    struct amounts a = {.memory = memory};
    amounts_set(&a, joined(&a, "count/", slice_str(o->resource)), whole(1));
    if (is(o, "pods")) {
        add_pod(&a, o);
    } else if (is(o, "services")) {
        add_service(&a, json_get(o->tree, "spec"));
    } else if (is(o, "persistentvolumeclaims")) {
        add_claim(&a, o->tree);
    } else if (is(o, DEVICE_CLAIMS)) {
        add_devices(&a, o);
    } else {
        for (size_t i = 0; i < ARRAY_LEN(counted); i++)
            if (is(o, counted[i].resource))
                amounts_set(&a, slice_str(counted[i].names[0]), whole(1));
    }
    return a;
}

/* --- scopes --- */

static bool names_compute(const struct json *holder)
{
    static const char *const paths[] = {"resources.requests.cpu", "resources.requests.memory", "resources.limits.cpu",
                                        "resources.limits.memory"};
    struct quantity q;
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        const struct slice text = json_string_at(holder, paths[i]);
        if (text.size > 0 && quantity_parse(text, &q, NULL) == 0 && q.nano != 0)
            return true;
    }
    return false;
}

/* True if the pod has no request and no limit for CPU or memory. */
static bool is_best_effort(const struct json *spec)
{
    static const char *const lists[] = {"containers", "initContainers"};
    if (pod_has_own_resources(spec))
        return !names_compute(spec);
    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        for (struct json_iterator i = json_iterate(json_get(spec, lists[l])); json_next(&i);)
            if (names_compute(i.value))
                return false;
    return true;
}

static bool names_namespaces(const struct json *terms, const char *inner)
{
    struct json_iterator i = json_iterate(terms);
    while (json_next(&i)) {
        const struct json *term = inner == NULL ? i.value : json_get(i.value, inner);
        if (json_size(json_get(term, "namespaces")) > 0 || json_get(term, "namespaceSelector") != NULL)
            return true;
    }
    return false;
}

static bool crosses_namespaces(const struct json *spec)
{
    static const char *const sorts[] = {"podAffinity", "podAntiAffinity"};
    for (size_t i = 0; i < ARRAY_LEN(sorts); i++) {
        const struct json *affinity = json_get(json_get(spec, "affinity"), sorts[i]);
        if (names_namespaces(json_get(affinity, "requiredDuringSchedulingIgnoredDuringExecution"), NULL) ||
            names_namespaces(json_get(affinity, "preferredDuringSchedulingIgnoredDuringExecution"), "podAffinityTerm"))
            return true;
    }
    return false;
}

static bool has_class(struct slice class, struct slice how, const struct json *values)
{
    bool found = false;
    struct json_iterator i = json_iterate(values);
    while (json_next(&i))
        found |= slice_equal(json_string(i.value), class);
    if (slice_is(how, "In"))
        return class.size > 0 && found;
    if (slice_is(how, "NotIn"))
        return class.size == 0 || !found;
    return slice_is(how, "DoesNotExist") ? class.size == 0 : class.size > 0;
}

/* While a volume is being modified, its PVC counts for the old class and for the new one. */
static bool has_attributes_class(const struct json *claim, struct slice how, const struct json *values)
{
    static const char *const paths[] = {"spec.volumeAttributesClassName", "status.currentVolumeAttributesClassName",
                                        "status.modifyVolumeStatus.targetVolumeAttributesClassName"};
    bool any = false;
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        const struct slice class = json_string_at(claim, paths[i]);
        if (class.size > 0 && has_class(class, how, values))
            return true;
        any |= class.size > 0;
    }
    return !any && has_class(SLICE(""), how, values);
}

static bool has_deadline(const struct json *pod) { return json_int_at(pod, "spec.activeDeadlineSeconds", -1) >= 0; }

static bool in_scope(const struct quota_object *o, struct slice scope, struct slice how, const struct json *values)
{
    const struct json *spec = json_get(o->tree, "spec");
    if (is(o, "persistentvolumeclaims"))
        return slice_is(scope, "VolumeAttributesClass") && has_attributes_class(o->tree, how, values);
    if (!is(o, "pods"))
        return false;
    bool ends = has_deadline(o->tree);
    if (slice_is(scope, "Terminating"))
        return ends;
    if (slice_is(scope, "NotTerminating"))
        return !ends;
    if (slice_is(scope, "BestEffort"))
        return is_best_effort(spec);
    if (slice_is(scope, "NotBestEffort"))
        return !is_best_effort(spec);
    if (slice_is(scope, "CrossNamespacePodAffinity"))
        return crosses_namespaces(spec);
    return slice_is(scope, "PriorityClass") && has_class(json_string_at(spec, "priorityClassName"), how, values);
}

bool quota_takes(const struct json *spec, const struct quota_object *o)
{
    for (struct json_iterator i = json_iterate(json_get(spec, "scopes")); json_next(&i);)
        if (!in_scope(o, json_string(i.value), SLICE("Exists"), NULL))
            return false;
    for (struct json_iterator i = json_iterate(json_at(spec, "scopeSelector.matchExpressions")); json_next(&i);)
        if (!in_scope(o, json_string_at(i.value, "scopeName"), json_string_at(i.value, "operator"),
                      json_get(i.value, "values")))
            return false;
    return true;
}

/* The fields that decide a pod's other scopes are immutable. */
bool quota_pod_moves(const struct json *old, const struct json *new) { return has_deadline(old) != has_deadline(new); }

/* --- resources that pods must specify --- */

static int by_text(const void *a, const void *b)
{
    const struct slice *x = a, *y = b;
    return slice_compare(*x, *y);
}

static bool says(const struct json *container, const char *name)
{
    bool limit = strncmp(name, "limits.", strlen("limits.")) == 0;
    const char *dot = strchr(name, '.');
    const struct json *amounts = json_get(json_get(container, "resources"), limit ? "limits" : "requests");
    return json_get(amounts, dot == NULL ? name : dot + 1) != NULL;
}

static size_t silent(const struct json *spec, const char *name, struct slice *ret)
{
    static const char *const lists[] = {"containers", "initContainers"};
    size_t n = 0;
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct json_iterator i = json_iterate(json_get(spec, lists[l]));
        while (json_next(&i))
            if (!says(i.value, name))
                ret[n++] = json_string_at(i.value, "name");
    }
    if (n > 0)
        qsort(ret, n, sizeof *ret, by_text);
    return n;
}

bool quota_misses(const struct quota_object *o, const struct json *bounded, struct buf *out)
{
    static const char *const names[] = {"cpu",    "limits.cpu",   "limits.memory",
                                        "memory", "requests.cpu", "requests.memory"}; /* by name */
    const struct json *spec = json_get(o->tree, "spec");
    bool any = false;
    if (!is(o, "pods") || pod_has_own_resources(spec))
        return false;
    size_t containers = json_size(json_get(spec, "containers")) + json_size(json_get(spec, "initContainers"));
    struct slice *found = mem_alloc((containers + 1) * sizeof *found);
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        size_t n = json_get(bounded, names[i]) == NULL ? 0 : silent(spec, names[i], found);
        for (size_t k = 0; k < n; k++) {
            if (k == 0)
                buf_printf(out, "%s%s for: ", any ? "; " : "must specify ", names[i]);
            buf_printf(out, "%s%.*s", k == 0 ? "" : ",", SLICE_ARGS(found[k]));
            any = true;
        }
    }
    mem_free(found);
    return any;
}
