#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/fields.h"
#include "controllers/framework/claim.h"
#include "controllers/framework/shared.h"

struct claiming {
    struct plan *plan;
    const char *resource;
    const struct json *owner;
    struct slice uid, namespace;
    const char *finalizer; /* added by an adoption; NULL: none */
    const struct selector *selector;
    struct object_match last; /* by the selector */
    size_t planned;
    bool active_only;
    bool going; /* the owner is being deleted: it adopts and releases nothing more */
    bool (*fits)(const struct json *owner, const struct object *o); /* NULL: all do */
    cache_each_fn *each;
    void *arg;
};

static void release(struct claiming *c, struct object *o)
{
    plan_disown(c->plan, c->resource, o, c->uid);
    c->planned++;
}

static void adopt(struct claiming *c, struct object *o)
{
    struct json_doc *d = c->plan->doc;
    struct json *list = controller_reference(d, c->owner);
    struct json_iterator i = json_iterate(object_owners(o, d));
    while (json_next(&i))
        json_append(list, json_copy(d, i.value));
    plan_patch_metadata(c->plan, c->resource, o, "ownerReferences", list);
    c->planned++;
    if (c->finalizer == NULL || c->plan->overflowed)
        return;

    struct json *finalizers = json_copy(d, json_ensure_array(d, json_get(object_tree(o, d), "metadata"), "finalizers"));
    if (!json_has(finalizers, c->finalizer))
        json_append(finalizers, json_new_string(d, slice_str(c->finalizer)));
    json_set(d, json_get(c->plan->actions[c->plan->count - 1].body, "metadata"), "finalizers", finalizers);
}

static bool belongs(struct claiming *c, const struct object *o)
{
    return object_matches_next(o, c->selector, &c->last) && (c->fits == NULL || c->fits(c->owner, o));
}

static bool is_ignored(const struct claiming *c, const struct object *o) { return c->active_only && (o->ended || o->deleting); }

/* A reference from another namespace is void, although it has the owner's UID. */
static bool is_controlled_by(const struct object *o, struct slice namespace, struct slice uid)
{
    return o->controller_uid != NULL && slice_is(uid, o->controller_uid) && slice_equal(o->namespace, namespace);
}

struct controlled {
    const struct object *owner;
    cache_each_fn *each;
    void *arg;
};

static void controlled_one(void *arg, struct object *o)
{
    const struct controlled *c = arg;
    if (is_controlled_by(o, c->owner->namespace, slice_str(c->owner->uid)))
        c->each(c->arg, o);
}

void claim_each_controlled(const struct view *v, const char *resource, const struct object *owner, cache_each_fn *each, void *arg)
{
    view_owned(v, resource, slice_str(owner->uid), controlled_one, &(struct controlled){owner, each, arg});
}

static void owned_one(void *arg, struct object *o)
{
    struct claiming *c = arg;
    if (is_ignored(c, o) || !is_controlled_by(o, c->namespace, c->uid))
        return;
    if (belongs(c, o))
        c->each(c->arg, o);
    else if (!c->going)
        release(c, o);
}

static void orphan_one(void *arg, struct object *o)
{
    if (o->controller_uid == NULL && !o->deleting && !is_ignored(arg, o) && belongs(arg, o))
        adopt(arg, o);
}

static size_t claim(const struct view *v, struct claiming c)
{
    c.uid = json_string_at(c.owner, "metadata.uid");
    c.namespace = json_string_at(c.owner, "metadata.namespace");
    c.going = json_at(c.owner, "metadata.deletionTimestamp") != NULL;
    view_owned(v, c.resource, c.uid, owned_one, &c);
    if (!c.going)
        view_matching(v, c.resource, c.namespace, c.selector, orphan_one, &c);
    if (c.planned > 0) /* the garbage collector would delete what a deleted owner adopts */
        plan_premise_of(v, c.plan, c.owner, "metadata.deletionTimestamp");
    return c.planned;
}

size_t claim_owned(const struct view *v, struct plan *p, const char *resource, const struct json *owner,
                   const struct selector *s, cache_each_fn *each, void *arg)
{
    return claim_owned_if(v, p, resource, owner, s, NULL, each, arg);
}

size_t claim_owned_if(const struct view *v, struct plan *p, const char *resource, const struct json *owner,
                      const struct selector *s, bool (*fits)(const struct json *owner, const struct object *o),
                      cache_each_fn *each, void *arg)
{
    return claim(v, (struct claiming){.plan = p, .resource = resource, .owner = owner, .selector = s, .fits = fits, .each = each, .arg = arg});
}

size_t claim_active_pods(const struct view *v, struct plan *p, const struct json *owner, const struct selector *s,
                         cache_each_fn *each, void *arg)
{
    return claim(v, (struct claiming){.plan = p, .resource = "pods", .owner = owner, .selector = s, .active_only = true, .each = each, .arg = arg});
}

size_t claim_tracked_pods(const struct view *v, struct plan *p, const struct json *owner, const struct selector *s,
                          const char *finalizer, cache_each_fn *each, void *arg)
{
    return claim(v, (struct claiming){.plan = p, .resource = "pods", .owner = owner, .selector = s, .finalizer = finalizer, .each = each, .arg = arg});
}

bool claim_would_keep(const struct view *v, struct plan *p, const struct json *owner, const struct selector *s,
                      const struct json *created)
{
    const struct json *labels = json_at(created, "metadata.labels");
    for (size_t i = 0; i < s->count; i++) {
        if (selector_matches_json(&(struct selector){&s->terms[i], 1}, labels))
            continue;

        const char *message = arena_printf(
            &p->arena, "The controller sets the label %s itself: create this object again without that label in its selector",
            s->terms[i].key);
        plan_event_once(p, owner, "kube-controller-manager", "Warning", "FailedCreate", message, v->wall_us);
        return false;
    }
    return true;
}

static void add_if_it_stays(void *arg, struct object *owner)
{
    struct controller_adder *a = arg;
    if (!owner->deleting)
        a->add(a->arg, slice_str(owner->key));
}

void claim_keys(const struct view *v, const char *resource, const struct object *labelled, controller_add_fn *add,
                void *arg)
{
    view_selecting(v, resource, labelled, add_if_it_stays, &(struct controller_adder){add, arg});
}

void claim_keys_of_template(const struct view *v, const char *resource, const struct object *workload,
                            controller_add_fn *add, void *arg)
{
    static const char *const paths[] = {"spec.template.metadata.labels"};
    struct slice labels;
    struct buf text = {0};
    struct object *pod;
    if (json_pick(bytes_slice(workload->json), paths, 1, &labels, NULL) != 0 || labels.size == 0)
        labels = SLICE("{}");
    buf_printf(&text, "{\"metadata\":{\"name\":\"a-pod\",\"namespace\":\"%.*s\",\"labels\":%.*s}}",
               SLICE_ARGS(workload->namespace), SLICE_ARGS(labels));
    if (object_new(buf_slice(&text), &pod, NULL) == 0) {
        claim_keys(v, resource, pod, add, arg);
        object_unref(pod);
    }
    buf_release(&text);
}
