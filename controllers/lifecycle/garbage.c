/* garbage: deletes objects whose owners are all gone, and carries out what a deletion asked for its dependents: to go
 * first (finalizer foregroundDeletion) or to stay (finalizer orphan). A dependent decides over itself, its owner only
 * over its own finalizer. A cache may lag, so the runtime looks at the server before it believes that an owner is gone:
 * owners are identified by uid, never by name alone. */
#include "common/base.h"

#include "common/kube/fields.h"
#include "controllers/framework/removed_kinds.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"

#define COMPONENT "garbage-collector-controller"
#define DISCOVERING_RETRY_MS 500
#define CATCH_UP_MS 50
#define DELAYED_MS 30000
#define DELAYED_RETRY_MS 5000

/* Keys are "resource|namespace/name": one controller for every resource. */
static void add_key(const char *resource, const struct object *o, controller_add_fn *add, void *arg)
{
    char *key = mem_printf("%s|%s", resource, o->key);
    add(arg, slice_str(key));
    mem_free(key);
}

/* --- what an owner reference leads to --- */

enum standing {
    OWNER_UNKNOWN, /* of a kind that is not known here: it may be there */
    OWNER_BEYOND,  /* in a namespace, of a cluster-scoped object: nobody knows which one is meant */
    OWNER_MISSING, /* our cache shows none */
    OWNER_REMOVED, /* its kind was known here, and may be gone with its CRD */
    OWNER_WAITS,   /* is going once its dependents are gone */
    OWNER_STAYS,
};

static struct object *owner_in(const struct view *v, const struct resource *r, struct slice namespace,
                               const struct object_owner *owner)
{
    struct object *o = view_named(v, r->name, r->namespaced ? namespace : (struct slice){0}, owner->name);
    return o != NULL && slice_is(owner->uid, o->uid) ? o : NULL;
}

static enum standing standing_of(const struct view *v, const struct object *dependent, const struct object_owner *owner,
                                 const struct resource **ret_resource, struct object **ret)
{
    const bool is_old_autoscaler = slice_is(owner->api_version, "autoscaling/v1"); /* the table has one version of a kind */
    const struct resource *r = *ret_resource =
        resources_of_kind(v->resources, is_old_autoscaler ? SLICE("autoscaling/v2") : owner->api_version, owner->kind);
    *ret = NULL;
    if (r == NULL && removed_kinds_definition(v->removed, dependent, owner) != NULL)
        return OWNER_REMOVED;
    if (r == NULL || (r->seen != NULL && r->seen->late && !view_is_filled(v, r->name)))
        return OWNER_UNKNOWN;
    if (r->namespaced && dependent->namespace.size == 0)
        return OWNER_BEYOND;
    struct object *o = *ret = owner_in(v, r, dependent->namespace, owner);
    if (o == NULL)
        return OWNER_MISSING;
    return o->deleting && o->foreground ? OWNER_WAITS : OWNER_STAYS;
}

/* --- whose turn it is after a change --- */

/* Each resource that may have dependents of this owner. */
static void each_resource(const struct view *v, const struct object *owner, view_resource_fn *each, void *arg)
{
    for (size_t i = 0; i < resource_count(); i++)
        each(arg, resource_at(i));
    v->owning(v, slice_str(owner->uid), each, arg);
}

struct adding {
    const struct view *view;
    const struct object *owner;
    const char *resource;
    controller_add_fn *add;
    void *arg;
};

static void add_one(void *arg, struct object *o)
{
    const struct adding *a = arg;
    add_key(a->resource, o, a->add, a->arg);
}

static void add_dependents(void *arg, const struct resource *r)
{
    struct adding *a = arg;
    a->resource = r->name;
    view_owned(a->view, r->name, slice_str(a->owner->uid), add_one, a);
}

static void garbage_keys(const struct view *v, const char *resource, struct object *o, controller_add_fn *add,
                         void *arg)
{
    struct adding a = {v, o, resource, add, arg};
    const struct object *now = view_get(v, resource, slice_str(o->key));
    bool gone = now == NULL || strcmp(now->uid, o->uid) != 0, look = o->deleting && (o->foreground || o->orphan);
    if (gone || (o->deleting && o->foreground))
        each_resource(v, o, add_dependents, &a);
    for (size_t i = 0; i < o->owner_count; i++) {
        const struct resource *r;
        struct object *owner;
        enum standing s = standing_of(v, o, &o->owners[i], &r, &owner);
        look = look || (!o->deleting && s != OWNER_UNKNOWN && s != OWNER_STAYS);
        if (owner != NULL && owner->deleting)
            add_key(r->name, owner, add, arg); /* it may wait for this one */
    }
    if (look && !gone)
        add_key(resource, o, add, arg);
}

static bool matters(const struct object *old, const struct object *new)
{
    if (old->deleting != new->deleting || old->foreground != new->foreground || old->orphan != new->orphan ||
        old->owner_count != new->owner_count || strcmp(old->uid, new->uid) != 0)
        return true;
    for (size_t i = 0; i < old->owner_count; i++)
        if (!slice_equal(old->owners[i].uid, new->owners[i].uid) || old->owners[i].blocks != new->owners[i].blocks)
            return true;
    return false;
}

static const struct controller_watch garbage_watches[] = {
    {.resource = "*", .keys_of = garbage_keys, .matters = matters},
    {0},
};

/* --- an owner that is going --- */

struct ending {
    const struct view *view;
    struct plan *plan;
    const struct resource *kind; /* of the owner */
    const struct object *owner;
    const char *resource; /* of the dependents at hand */
    size_t left;
};

static void disown(void *arg, struct object *o)
{
    struct ending *e = arg;
    plan_disown(e->plan, e->resource, o, slice_str(e->owner->uid));
    e->left++;
}

static bool holds(void *arg, struct object *o)
{
    const struct ending *e = arg;
    if (e->kind->namespaced && !slice_equal(o->namespace, e->owner->namespace))
        return false; /* names the uid of something that cannot be its owner */
    for (size_t i = 0; i < o->owner_count; i++)
        if (o->owners[i].blocks && slice_is(o->owners[i].uid, e->owner->uid))
            return true;
    return false;
}

struct search {
    const struct view *view;
    const struct object *owner;
    bool (*is)(void *arg, struct object *o);
    void *arg;
    bool found;
};

static void search_in(void *arg, const struct resource *r)
{
    struct search *s = arg;
    const struct cache *c = s->found ? NULL : s->view->cache(s->view, r->name);
    s->found = s->found || (c != NULL && cache_owns_any(c, slice_str(s->owner->uid), s->is, s->arg));
}

static bool any_dependent(const struct view *v, const struct object *owner, bool (*is)(void *arg, struct object *o),
                          void *arg)
{
    struct search s = {v, owner, is, arg, false};
    each_resource(v, owner, search_in, &s);
    return s.found;
}

static void disown_in(void *arg, const struct resource *r)
{
    struct ending *e = arg;
    e->resource = r->name;
    view_owned(e->view, r->name, slice_str(e->owner->uid), disown, e);
}

static void remove_finalizer(struct plan *plan, const char *resource, const struct object *o, const char *name)
{
    struct json *list = json_copy(plan->doc, json_at(object_tree(o, plan->doc), "metadata.finalizers"));
    json_remove_all(list, NULL, slice_str(name));
    plan_patch_metadata(plan, resource, o, "finalizers", json_size(list) > 0 ? list : NULL);
}

/* A dependent that no cache shows yet would be deleted after its owner, not orphaned. So this wait has no limit. */
static bool knows_dependents(const struct ending *e)
{
    const struct view *v = e->view;
    struct plan *plan = e->plan;
    const char *resource = v->lags_behind == NULL ? NULL : v->lags_behind(v, e->owner, &plan->lagging_version);
    if (resource == NULL)
        return true;

    const int64_t waited_ms = (v->wall_us - view_seen_us(v, e->owner)) / 1000;
    plan->lagging = "*";
    plan->again_ms = (uint64_t)MIN(MAX(waited_ms / 4, (int64_t)CATCH_UP_MS), (int64_t)DELAYED_RETRY_MS);
    if (waited_ms >= DELAYED_MS)
        plan_event_once(plan, plan_about(plan, e->kind->name, e->owner), COMPONENT, "Warning", "OrphaningDelayed",
                        arena_printf(&plan->arena, "cannot read %s, which may have dependents; the deletion continues once that resource is repaired", resource),
                        v->wall_us);
    return false;
}

static void end_owner(struct ending *e)
{
    if (e->owner->orphan) {
        each_resource(e->view, e->owner, disown_in, e);
        if (e->left > 0)
            e->plan->cut = true; /* once the caches show them free, look again */
        else if (knows_dependents(e))
            remove_finalizer(e->plan, e->kind->name, e->owner, "orphan");
    } else if (e->owner->foreground && e->view->discovering) {
        e->plan->again_ms = DISCOVERING_RETRY_MS;
    } else if (e->owner->foreground && !any_dependent(e->view, e->owner, holds, e)) {
        remove_finalizer(e->plan, e->kind->name, e->owner, "foregroundDeletion");
    }
}

/* --- a dependent whose owners are gone or going --- */

static void tell_of_namespace(const struct view *v, struct plan *plan, const char *resource, const struct object *o,
                              const struct object_owner *owner)
{
    char *text = arena_printf(
        &plan->arena,
        "ownerRef [%.*s/%.*s, namespace: %.*s, name: %.*s, uid: %.*s] does not exist in namespace \"%.*s\"",
        SLICE_ARGS(owner->api_version), SLICE_ARGS(owner->kind), SLICE_ARGS(o->namespace), SLICE_ARGS(owner->name),
        SLICE_ARGS(owner->uid), SLICE_ARGS(o->namespace));
    plan_event_once(plan, plan_about(plan, resource, o), COMPONENT, "Warning", "OwnerRefInvalidNamespace", text,
                    v->wall_us);
}

struct elsewhere {
    const struct view *view;
    const struct resource *resource;
    const struct object_owner *owner;
    bool found;
};

static void look_in_namespace(void *arg, struct object *namespace)
{
    struct elsewhere *e = arg;
    e->found = e->found || owner_in(e->view, e->resource, namespace->name, e->owner) != NULL;
}

/* An owner in another namespace is none and counts as gone; an event says so before the dependent goes. */
static void tell_if_elsewhere(const struct view *v, struct plan *plan, const char *resource, const struct object *o,
                              const struct object_owner *owner, const struct resource *r)
{
    struct elsewhere e = {.view = v, .resource = r, .owner = owner};
    if (r->namespaced)
        view_each(v, "namespaces", look_in_namespace, &e);
    if (e.found)
        tell_of_namespace(v, plan, resource, o, owner);
}

/* What its owner references lead to. */
struct owners {
    size_t staying, waiting, missing_count;
    struct plan_owner *missing; /* to be looked for at the server; in the plan's arena */
    struct json *left;          /* the references to those that stay */
};

/* False when nothing may be decided. */
static bool read_owners(const struct view *v, struct plan *plan, const char *resource, const struct object *o,
                        struct owners *ret)
{
    struct json_iterator references = json_iterate(object_owners(o, plan->doc));
    *ret = (struct owners){.missing = arena_alloc(&plan->arena, (o->owner_count + 1u) * sizeof(struct plan_owner)),
                           .left = json_new_array(plan->doc)};
    for (size_t i = 0; i < o->owner_count; i++) {
        const struct json *reference = json_next(&references) ? references.value : NULL;
        const struct object_owner *owner = &o->owners[i];
        const struct resource *r;
        struct object *found;
        enum standing s = standing_of(v, o, owner, &r, &found);
        if (s == OWNER_BEYOND)
            tell_of_namespace(v, plan, resource, o, owner);
        if (s == OWNER_BEYOND || s == OWNER_UNKNOWN)
            return false;
        ret->staying += s == OWNER_STAYS;
        ret->waiting += s == OWNER_WAITS;
        if (s == OWNER_WAITS && ret->waiting == 1) /* a second deletion can change its policy to Orphan */
            plan_premise(plan, r->name, found, "metadata.finalizers");
        if (s == OWNER_STAYS) {
            json_append(ret->left, json_copy(plan->doc, reference));
        } else if (s == OWNER_MISSING) {
            tell_if_elsewhere(v, plan, resource, o, owner, r);
            ret->missing[ret->missing_count++] = (struct plan_owner){
                resource_path(&plan->arena, r, r->namespaced ? o->namespace : (struct slice){0}, owner->name, NULL),
                arena_strdup(&plan->arena, owner->uid),
            };
        } else if (s == OWNER_REMOVED) {
            const struct slice definition = slice_str(removed_kinds_definition(v->removed, o, owner));
            ret->missing[ret->missing_count++] = (struct plan_owner){
                .path = resource_path(&plan->arena, resource_find(DEFINITIONS_RESOURCE), (struct slice){0}, definition, NULL),
            };
        }
    }
    return true;
}

static bool is_there(void *arg, struct object *o)
{
    (void)arg;
    (void)o;
    return true;
}

static bool waits_itself(void *arg, struct object *o)
{
    (void)arg;
    return o->deleting && o->foreground;
}

/* Owners in a circle would wait for each other: this one holds its own no more. */
static void unblock(struct plan *plan, const char *resource, const struct object *o)
{
    struct json *references = object_owners(o, plan->doc);
    struct json_iterator i = json_iterate(references);
    while (json_next(&i))
        json_set_bool(plan->doc, i.value, "blockOwnerDeletion", false);
    plan_patch_metadata(plan, resource, o, "ownerReferences", references);
}

static void delete_dependent(const struct view *v, struct plan *plan, const char *resource, const struct object *o,
                             const struct owners *owners)
{
    const char *how = o->orphan ? "Orphan" : o->foreground ? "Foreground" : "Background";
    bool circle = false;
    if (owners->waiting > 0 && any_dependent(v, o, is_there, NULL)) {
        how = "Foreground"; /* who waits for it waits for its dependents, too */
        circle = any_dependent(v, o, waits_itself, NULL);
    }
    if (circle)
        unblock(plan, resource, o);
    plan_delete_with(plan, resource, o, "metadata.finalizers", how);
    plan_waits(plan);
    plan_if_gone(plan, owners->missing, owners->missing_count);
}

static void judge_dependent(const struct view *v, struct plan *plan, const char *resource, const struct object *o)
{
    struct owners owners;
    if (o->owner_count == 0 || !read_owners(v, plan, resource, o, &owners) ||
        owners.waiting + owners.missing_count == 0)
        return;
    if (owners.staying == 0) {
        delete_dependent(v, plan, resource, o, &owners);
        return;
    }
    plan_patch_metadata(plan, resource, o, "ownerReferences",
                        owners.left); /* it stays for the others, and holds nobody up */
    plan_if_gone(plan, owners.missing, owners.missing_count);
}

static void garbage_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct slice name = key, resource_name = slice_cut(&name, '|');
    const char *resource = arena_strdup(&plan->arena, resource_name);
    struct object *o = view_get(v, resource, name);
    if (o == NULL)
        return;
    if (o->deleting)
        end_owner(&(struct ending){.view = v, .plan = plan, .kind = resources_find(v->resources, resource), .owner = o});
    else
        judge_dependent(v, plan, resource, o);
}

const struct controller controller_garbage = {
    .name = "garbage",
    .watches = garbage_watches,
    .reconcile = garbage_reconcile,
};
