/* The resourcequota controller recounts a namespace's usage whenever an object is created, deleted or changes its
 * usage. The API server charges new objects (write_quota.c), and this controller releases what was freed. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/env/clock.h"
#include "common/kube/quota.h"
#include "common/saturate.h"
#include "controllers/framework/references.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"

#include <stdlib.h>

#define QUOTAS "resourcequotas"
#define SETTLED_US 1000000 /* by then a busy cache has passed the quota's version by itself */
#define AGAIN_MS 100
#define CATCH_UP_MS 40 /* short, because the caches of a quota catch up one after the other */

static void add_quota(void *adder, struct object *o) { controller_add_key(adder, o); }

static void quotas_of(const struct view *v, struct object *o, controller_add_fn *add, void *arg)
{
    struct controller_adder adder = {add, arg};
    view_in(v, QUOTAS, o->namespace, add_quota, &adder);
}

static void quotas_of_any(const struct view *v, const char *resource, struct object *o, controller_add_fn *add,
                          void *arg)
{
    (void)resource;
    if (o->namespace.size > 0)
        quotas_of(v, o, add, arg);
}

/* A deadline moves a pod into the scope Terminating. The cache has resources in a status only after a change of the spec. */
static bool counts_differently(const struct object *old, const struct object *new)
{
    static const char *const paths[] = {
        "spec.activeDeadlineSeconds", "spec.containers",  "spec.initContainers",      "spec.resources",
        "status.allocatedResources",  "status.resources", "status.containerStatuses", "status.initContainerStatuses"};
    struct slice was[ARRAY_LEN(paths)], is[ARRAY_LEN(paths)];
    if (old->ended != new->ended || old->deleting != new->deleting)
        return true;

    (void)json_pick(bytes_slice(old->json), paths, ARRAY_LEN(paths), was, NULL); /* the cache has checked both */
    (void)json_pick(bytes_slice(new->json), paths, ARRAY_LEN(paths), is, NULL);
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        if (!slice_equal(was[i], is[i]))
            return true;
    return false;
}

/* A class's extendedResourceName decides what its claims count as. */
static void all_quotas(const struct view *v, struct object *class, controller_add_fn *add, void *arg)
{
    (void)class;
    view_each(v, QUOTAS, add_quota, &(struct controller_adder){add, arg});
}

static const struct controller_watch quota_watches[] = {
    {.resource = DEVICE_CLASSES, .keys = all_quotas},
    {.resource = QUOTAS},
    {.resource = "pods", .keys = quotas_of, .matters = counts_differently},
    {.resource = "services", .keys = quotas_of},
    {.resource = "persistentvolumeclaims", .keys = quotas_of},
    {.resource = "*", .keys_of = quotas_of_any, .matters = controller_never},
    {0},
};

struct counting {
    const struct view *view;
    struct plan *plan;
    struct json_doc *doc; /* memory for the object that is being counted */
    const char *resource;
    const struct json *spec;
    struct amounts *used; /* has an entry for each limit that is counted */
    struct slice namespace;
    const struct json **claims; /* ResourceClaims of the namespace; read on demand */
    size_t claim_count, claim_capacity;
};

static const struct json *get_related(const struct quota_view *view, const char *resource, struct slice name)
{
    const struct counting *c = view->impl;
    if (strcmp(resource, "pods") == 0)
        name = slice_str(arena_printf(&c->plan->arena, "%.*s/%.*s", SLICE_ARGS(c->namespace), SLICE_ARGS(name)));
    const struct object *o = view_get(c->view, resource, name);
    return o == NULL ? NULL : object_tree(o, c->doc);
}

static void add_claim(void *arg, struct object *claim)
{
    struct counting *c = arg;
    ARENA_GROW(&c->plan->arena, c->claims, c->claim_count, c->claim_capacity, (size_t)8);
    c->claims[c->claim_count++] = object_tree(claim, c->plan->doc);
}

static size_t list_claims(const struct quota_view *view, const struct json *const **ret)
{
    struct counting *c = view->impl;
    if (c->claims == NULL)
        view_in(c->view, RESOURCE_CLAIMS, c->namespace, add_claim, c);
    *ret = c->claims;
    return c->claim_count;
}

/* A pod that is stuck in its termination stops counting a grace period after its deadline, and nothing reports that. */
static void await_expiry(struct counting *c, const struct object *o, struct quota_object *pod)
{
    const int64_t grace_us = saturate_us(json_int_at(pod->tree, "metadata.deletionGracePeriodSeconds", 0));
    int64_t us;
    if (time_parse(json_string_at(pod->tree, "metadata.deletionTimestamp"), &us) != 0)
        return;
    pod->now_us +=
        us - grace_us - view_since_us(c->view, o, us - grace_us); /* by the clock that recorded the deletion */
    us = saturate_add(us, grace_us);
    if (us < pod->now_us)
        return;
    const uint64_t ms = (uint64_t)(us - pod->now_us) / 1000 + 1;
    c->plan->again_ms = c->plan->again_ms == 0 ? ms : MIN(c->plan->again_ms, ms);
}

static void count(void *arg, struct object *o)
{
    struct counting *c = arg;
    SCOPED_DOC struct json_doc *d = c->doc = json_doc_new();
    const struct quota_view related = {get_related, list_claims, c};
    struct quota_object one = {.view = &related, .resource = c->resource, .now_us = c->view->wall_us};
    if (!quota_counts_objects_alone(c->resource))
        one.tree = object_tree(o, d);
    if (o->deleting && !o->ended && strcmp(c->resource, "pods") == 0)
        await_expiry(c, o, &one);
    if (quota_takes(c->spec, &one)) {
        struct amounts own = quota_usage(&c->plan->arena, &one);
        for (size_t i = 0; i < own.count; i++)
            if (amounts_get(c->used, own.list[i].name) != NULL)
                amounts_add(c->used, own.list[i].name, own.list[i].is);
    }
}

static bool is_bounded(const struct json *hard, const char *resource)
{
    struct json_iterator i = json_iterate(hard);
    while (json_next(&i))
        if (quota_counts(resource, i.key))
            return true;
    return false;
}

/* Adds entries for the limits that count this resource. Pods and ResourceClaims share those of extended resources. */
static void enter(const struct json *hard, const char *resource, struct amounts *used)
{
    struct json_iterator i = json_iterate(hard);
    while (json_next(&i))
        if (quota_counts(resource, i.key) && amounts_get(used, i.key) == NULL)
            amounts_set(used, i.key, (struct quantity){0, QUANTITY_DECIMAL});
}

/* Keeps the previous count while a cache is filling. Caches of custom resources fill after the controllers have
 * started. */
static bool keep(const struct view *v, const struct json *quota, const char *resource, struct amounts *used)
{
    if (v->version == NULL || v->version(v, resource) > 0)
        return false;
    struct json_iterator i = json_iterate(json_at(quota, "status.used"));
    struct quantity amount;
    while (json_next(&i))
        if (quota_counts(resource, i.key) && json_get_slice(json_at(quota, "spec.hard"), i.key) != NULL &&
            quantity_parse(json_string(i.value), &amount, NULL) == 0)
            amounts_set(used, i.key, amount);
    return true;
}

/* A charge is written together with its object, so a cache that is as new as the quota has all charged objects. The
 * caches of custom resources share a stream that cannot be asked to catch up, so they only get time. */
static bool is_seen(const struct view *v, const struct object *quota, const char *resource, struct plan *plan)
{
    const uint64_t version = strtoull(quota->resource_version, NULL, 10);
    const bool is_settled = v->wall_us - view_seen_us(v, quota) >= SETTLED_US;
    if (v->version == NULL || v->version(v, resource) >= version || (is_settled && resource_find(resource) == NULL))
        return true;
    plan->again_ms = is_settled ? CATCH_UP_MS : AGAIN_MS;
    plan->lagging = is_settled ? resource : NULL;
    plan->lagging_version = version;
    return false;
}

static void quota_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, QUOTAS, key);
    if (o == NULL)
        return;
    if (v->resources_state == RESOURCES_UNKNOWN) { /* the counts of custom resources would be lost */
        plan->again_ms = AGAIN_MS;
        return;
    }
    const struct json *quota = object_tree(o, plan->doc), *hard = json_at(quota, "spec.hard");
    struct amounts used = {.memory = &plan->arena}, kept = used;
    struct counting c = {
        .view = v, .plan = plan, .spec = json_get(quota, "spec"), .used = &used, .namespace = o->namespace};
    for (size_t i = 0; i < resources_count(v->resources); i++) {
        const struct resource *r = resources_at(v->resources, i);
        if (!r->namespaced || r->seen == NULL || r->seen->every_ms > 0 || !is_bounded(hard, r->name) ||
            keep(v, quota, r->name, &kept))
            continue;
        enter(hard, r->name, &used);
        if (!is_seen(v, o, r->name, plan))
            return;
        c.resource = r->name;
        view_in(v, r->name, o->namespace, count, &c);
    }
    for (size_t i = 0; i < kept.count; i++)
        if (amounts_get(&used, kept.list[i].name) == NULL) /* while claims are not served, pods alone count */
            amounts_set(&used, kept.list[i].name, kept.list[i].is);
    struct json *status = json_new_object(plan->doc);
    /* A limit without a count is listed too: the API server then refuses its objects, and clients await equal lists. */
    json_set(plan->doc, status, "hard", hard != NULL ? json_copy(plan->doc, hard) : json_new_object(plan->doc));
    json_set(plan->doc, status, "used", amounts_to_json(&used, plan->doc));
    plan_status(plan, QUOTAS, quota, status);
}

const struct controller controller_resourcequota = {
    .name = "resourcequota", .watches = quota_watches, .reconcile = quota_reconcile};
