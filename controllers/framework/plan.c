#include "common/base.h"

#include "common/encoding/json_budget.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/deletion.h"
#include "common/kube/event.h"
#include "common/kube/object.h"
#include "common/map.h"
#include "common/crypto/pki_csr.h"
#include "common/kube/fields.h"
#include "controllers/framework/plan.h"
#include "controllers/framework/resource.h"

struct plan *plan_new(void)
{
    struct plan *p = NEW(struct plan);
    p->doc = json_doc_new();
    p->budget = (struct work_budget){.work = SIZE_MAX, .bytes = PLAN_BYTES_MAX};
    return p;
}

void plan_free(struct plan *p)
{
    if (p == NULL)
        return;
    for (size_t i = 0; i < p->count; i++)
        object_unref(p->actions[i].preconditions.judged);
    object_unref(p->premise.judged);
    json_doc_free(p->doc);
    arena_clear(&p->arena);
    buf_release(&p->failures);
    mem_free(p->actions);
    mem_free(p);
}

bool plan_has_capacity(struct plan *p, size_t actions_max)
{
    p->cut = p->cut || p->count >= actions_max || p->budget.exceeded;
    return !p->cut;
}

static struct plan_action *append(struct plan *p)
{
    ARRAY_GROW(p->actions, p->count, p->capacity, 4);
    return &p->actions[p->count++];
}

/* The next free action, or NULL (and the plan marked as cut) when it is full. */
static struct plan_action *add(struct plan *p, enum plan_kind kind, const char *resource, struct slice namespace,
                               struct slice name, const char *subresource)
{
    if (p->count == PLAN_ACTIONS_MAX) {
        p->cut = p->overflowed = true;
        return NULL;
    }
    const struct resource *r = resources_find(p->resources, resource);
    ASSERT(r != NULL);
    struct plan_action *a = append(p);
    json_doc_charge(p->doc, &p->budget); /* from the first write on */
    /* A discovered one may go before the plan has ended. */
    *a = (struct plan_action){.kind = kind,
                              .resource = resource_find(resource) == r ? r->name : arena_strdup(&p->arena, slice_str(r->name))};
    a->path = resource_path(&p->arena, r, namespace, name, subresource);
    if (name.size > 0 && namespace.size > 0)
        a->key = arena_printf(&p->arena, "%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    else if (name.size > 0)
        a->key = arena_strdup(&p->arena, name);
    return a;
}

void plan_create(struct plan *p, const char *resource, struct slice namespace, struct json *body)
{
    struct plan_action *a = add(p, PLAN_CREATE, resource, namespace, (struct slice){0}, NULL);
    if (a == NULL)
        return;
    a->body = body;
    a->generates_name = json_string_at(body, "metadata.generateName").size > 0 && json_at(body, "metadata.name") == NULL;
}

struct slice plan_error_text(struct slice error)
{
    struct slice rest = error;
    (void)slice_cut(&rest, ' '); /* "POST /api/v1/…: 403: text" */
    const struct slice path = slice_cut(&rest, ' '), status = slice_cut(&rest, ' ');
    return slice_has_prefix(path, SLICE("/")) && status.size == strlen("403:") && status.data[3] == ':' && rest.size > 0 ? rest : error;
}

void plan_told(struct plan *p, const struct plan_told *told)
{
    if (!p->overflowed && p->count > 0)
        p->actions[p->count - 1].told = arena_dup(&p->arena, told, sizeof *told);
}

void plan_without_grace(struct plan *p)
{
    if (!p->overflowed && p->count > 0)
        json_set_int(p->doc, p->actions[p->count - 1].body, "gracePeriodSeconds", 0);
}

void plan_exact(struct plan *p, const struct object *o)
{
    if (p->overflowed || p->count == 0)
        return;
    struct plan_action *a = &p->actions[p->count - 1];
    ASSERT(a->kind == PLAN_PATCH || a->kind == PLAN_PATCH_STATUS);
    json_set_str(p->doc, json_ensure_object(p->doc, a->body, "metadata"), "resourceVersion", o->resource_version);
}

static struct preconditions preconditions_of(const struct plan *p, const char *resource, const struct object *o, const char *fields)
{
    return (struct preconditions){
        .judged = object_ref((struct object *)o), /* only its count of references changes */
        .fields = fields,
        .reduce = resources_find(p->resources, resource)->seen->reduce,
    };
}

void plan_while_same(struct plan *p, const struct object *o, const char *fields)
{
    if (p->overflowed || p->count == 0)
        return;
    struct plan_action *a = &p->actions[p->count - 1];
    plan_exact(p, o);
    a->preconditions = preconditions_of(p, a->resource, o, fields);
}

void plan_premise(struct plan *p, const char *resource, const struct object *o, const char *fields)
{
    if (p->premise.judged == NULL) {
        p->premise = preconditions_of(p, resource, o, fields);
        p->premise_path = resource_path(&p->arena, resources_find(p->resources, resource), o->namespace, o->name, NULL);
    }
    ASSERT(p->premise.judged == o);
    if (strstr(p->premise.fields, fields) == NULL)
        p->premise.fields = arena_printf(&p->arena, "%s %s", p->premise.fields, fields);
}

#define COMBINED "(combined from similar events): "

static struct plan_tally *tally_of(struct plan *p, const char *reason)
{
    for (size_t i = 0; i < ARRAY_LEN(p->tallies); i++) {
        struct plan_tally *t = &p->tallies[i];
        if (t->reason == NULL)
            t->reason = reason;
        if (strcmp(t->reason, reason) == 0)
            return t;
    }
    return NULL;
}

/* One event stands for all that are told beyond the first ones: it goes out when they have all ended. */
static bool told_together(struct plan *p, struct plan_tally *t, unsigned own)
{
    if (t == NULL || ++t->count <= own + 1)
        return false;
    if (t->rest >= p->count)
        return true;
    struct json *event = p->actions[t->rest].body;
    json_set_int(p->doc, event, "count", t->count - own);
    if (t->count == 2) /* the first had its plain text as long as it was alone */
        json_set_str(p->doc, event, "message", arena_printf(&p->arena, COMBINED "%s", json_string_at(event, "message").data));
    return true;
}

void plan_tell(struct plan *p, const struct plan_told *told, struct slice name, const char *error, int64_t wall_us)
{
    size_t before = p->count;
    const char *reason = error == NULL ? told->reason : told->failed_reason;
    if (reason == NULL)
        return;
    struct plan_tally *t = tally_of(p, reason);
    const unsigned own = p->is_terse && error == NULL ? 0 : PLAN_TOLD_MAX;
    if (told_together(p, t, own))
        return;
    bool rest = t != NULL && t->count > own;
    const char *prefix = rest && own > 0 ? COMBINED : "";
    char *text = error == NULL ? arena_printf(&p->arena, "%s%s%.*s", prefix, told->text, told->names ? (int)name.size : 0, name.data)
                               : arena_printf(&p->arena, "%s%s%.*s", prefix, told->failed_text, SLICE_ARGS(plan_error_text(slice_str(error))));
    plan_event(p, told->about, told->component, error == NULL ? "Normal" : "Warning", reason, text, wall_us);
    if (rest)
        t->rest = before;
    if (p->count > before) {
        p->actions[before].always = true;
        p->actions[before].waits = rest;
    }
}

void plan_update(struct plan *p, const char *resource, struct slice namespace, struct slice name, const char *subresource,
                 struct json *body)
{
    const struct resource *r = resources_find(p->resources, resource);
    ASSERT(r != NULL && r->seen != NULL);
    ASSERT(!r->seen->metadata_only && r->seen->reduce == NULL); /* an update writes all of it, and must know all of it */
    struct plan_action *a = add(p, PLAN_UPDATE, resource, namespace, name, subresource);
    if (a != NULL)
        a->body = body;
}

void plan_patch(struct plan *p, const char *resource, struct slice namespace, struct slice name, struct json *body)
{
    struct plan_action *a = add(p, PLAN_PATCH, resource, namespace, name, NULL);
    if (a != NULL)
        a->body = body;
}

void plan_scale(struct plan *p, const char *resource, const struct object *o, int64_t replicas)
{
    struct plan_action *a = add(p, PLAN_PATCH, resource, o->namespace, o->name, "scale");
    if (a == NULL)
        return;
    a->body = json_new_object(p->doc);
    json_set_str(p->doc, json_ensure_object(p->doc, a->body, "metadata"), "resourceVersion", o->resource_version);
    json_set_int(p->doc, json_ensure_object(p->doc, a->body, "spec"), "replicas", replicas);
}

void plan_patch_metadata(struct plan *p, const char *resource, const struct object *o, const char *member, struct json *value)
{
    struct json *body = json_new_object(p->doc), *metadata = json_ensure_object(p->doc, body, "metadata");
    json_set_str(p->doc, metadata, "resourceVersion", o->resource_version);
    json_set(p->doc, metadata, member, value != NULL ? value : json_new_null(p->doc));
    plan_patch(p, resource, o->namespace, o->name, body);
}

struct json *object_owners(const struct object *o, struct json_doc *d)
{
    static const char *const paths[] = {"metadata.ownerReferences"};
    struct slice text;
    struct json *owners = NULL;
    if (json_pick(bytes_slice(o->json), paths, 1, &text, NULL) != 0 || text.size == 0 || json_parse(d, text, &owners, NULL) != 0)
        return NULL;
    return owners;
}

void plan_disown(struct plan *p, const char *resource, const struct object *o, struct slice owner_uid)
{
    struct json *owners = object_owners(o, p->doc);
    json_remove_all(owners, "uid", owner_uid);
    plan_patch_metadata(p, resource, o, "ownerReferences", json_size(owners) > 0 ? owners : NULL);
}

void plan_patch_status(struct plan *p, const char *resource, const struct object *o, struct json *status)
{
    struct plan_action *a = add(p, PLAN_PATCH_STATUS, resource, o->namespace, o->name, "status");
    if (a == NULL)
        return;
    a->body = json_new_object(p->doc);
    json_set(p->doc, a->body, "status", status);
}

struct json *plan_about(struct plan *p, const char *resource, const struct object *o)
{
    const struct resource *r = resources_find(p->resources, resource);
    struct json *about = json_new_object(p->doc), *metadata = json_ensure_object(p->doc, about, "metadata");
    ASSERT(r != NULL);
    json_set_str(p->doc, about, "apiVersion", r->api_version);
    json_set_str(p->doc, about, "kind", r->kind);
    json_set_string(p->doc, metadata, "name", o->name);
    if (o->namespace.size > 0)
        json_set_string(p->doc, metadata, "namespace", o->namespace);
    json_set_str(p->doc, metadata, "uid", o->uid);
    json_set_str(p->doc, metadata, "resourceVersion", o->resource_version);
    return about;
}

void plan_delete_with(struct plan *p, const char *resource, const struct object *o, const char *fields, const char *propagation)
{
    const struct kube_deletion deletion = {.uid = o->uid, .version = o->resource_version, .propagation = propagation};
    struct plan_action *a = add(p, PLAN_DELETE, resource, o->namespace, o->name, NULL);
    if (a == NULL)
        return;
    a->preconditions = preconditions_of(p, resource, o, fields);
    a->body = kube_deletion_options(p->doc, &deletion);
}

void plan_delete(struct plan *p, const char *resource, const struct object *o, const char *fields)
{
    plan_delete_with(p, resource, o, fields, "Background");
}

void plan_delete_member(struct plan *p, const char *resource, const struct object *o, const char *fields,
                        const struct json *workload)
{
    plan_delete(p, resource, o, fields);
    if (!p->overflowed)
        p->actions[p->count - 1].preconditions.selector = json_at(workload, "spec.selector");
}

void plan_delete_collection(struct plan *p, const char *resource, struct slice namespace, size_t limit)
{
    const struct kube_deletion deletion = {.exception = "all content goes with its namespace", .propagation = "Background"};
    ASSERT(p->premise.judged != NULL && p->premise.judged->deleting && slice_equal(p->premise.judged->name, namespace));
    struct plan_action *a = add(p, PLAN_DELETE_COLLECTION, resource, namespace, (struct slice){0}, NULL);
    if (a == NULL)
        return;
    a->path = arena_printf(&p->arena, "%s?limit=%zu", a->path, limit);
    a->body = kube_deletion_options(p->doc, &deletion);
}

void plan_rewrite(struct plan *p, const char *resource, struct rewrite *rewrite)
{
    struct plan_action *a = add(p, PLAN_REWRITE, resource, (struct slice){0}, (struct slice){0}, NULL);
    if (a == NULL)
        return;
    a->rewrite = rewrite;
    a->waits = true;
}

void plan_finalize(struct plan *p, struct slice name, struct json *body, const char *const *empty)
{
    struct plan_action *a = add(p, PLAN_FINALIZE, "namespaces", (struct slice){0}, name, "finalize");
    if (a == NULL)
        return;
    a->body = body;
    a->empty = empty;
    a->waits = true;
}

void plan_if_gone(struct plan *p, const struct plan_owner *owners, size_t owner_count)
{
    if (p->overflowed || p->count == 0)
        return;
    p->actions[p->count - 1].owners = owners;
    p->actions[p->count - 1].owner_count = owner_count;
}

void plan_if_empty(struct plan *p, const char *const *collections)
{
    if (!p->overflowed && p->count > 0)
        p->actions[p->count - 1].empty = collections;
}

void plan_if_allowed(struct plan *p, const struct plan_review *reviews, size_t review_count)
{
    if (p->overflowed || p->count == 0)
        return;
    p->actions[p->count - 1].reviews = arena_dup(&p->arena, reviews, review_count * sizeof reviews[0]);
    p->actions[p->count - 1].review_count = review_count;
}

void plan_signed(struct plan *p, const struct pki_signing *signing)
{
    if (!p->overflowed && p->count > 0)
        p->actions[p->count - 1].signing = arena_dup(&p->arena, signing, sizeof *signing);
}

void plan_waits(struct plan *p)
{
    if (!p->overflowed && p->count > 0)
        p->actions[p->count - 1].waits = true;
}

void plan_always(struct plan *p)
{
    if (!p->overflowed && p->count > 0)
        p->actions[p->count - 1].always = true;
}

void plan_event(struct plan *p, const struct json *object, const char *component, const char *type, const char *reason,
                const char *message, int64_t wall_us)
{
    if (p->count == PLAN_ACTIONS_MAX || p->event_count >= PLAN_EVENTS_MAX + (p->count - p->event_count))
        return; /* a plan full of events would be cut before its first write, and repeat without end */
    p->event_count++;
    /* An Event is named by its object and time. The clock has milliseconds, and objects of several kinds share a name. */
    wall_us += (int64_t)((hash_bytes(json_string_at(object, "metadata.uid")) ^ hash_bytes(slice_str(component))) % 1000);
    struct event_facts facts = {
        .component = component, .type = type, .reason = reason, .message = message, .wall_us = wall_us, .salt = p->count,
    };
    struct plan_action *a = append(p);
    *a = (struct plan_action){.kind = PLAN_EVENT, .body = event_new(p->doc, object, &facts)};
    a->path = resource_path(&p->arena, resource_find("events"), json_string_at(a->body, "metadata.namespace"),
                            (struct slice){0}, NULL);
}

/* Its name is made of what it says, so that the server refuses the second one. */
void plan_event_once(struct plan *p, const struct json *object, const char *component, const char *type, const char *reason,
                     const char *message, int64_t wall_us)
{
    size_t before = p->count;
    plan_event(p, object, component, type, reason, message, wall_us);
    if (p->count == before)
        return;
    char *said = arena_printf(&p->arena, "%.*s %s %s", SLICE_ARGS(json_string_at(object, "metadata.uid")), reason, message);
    char *name = arena_printf(&p->arena, "%.*s.%016llx", SLICE_ARGS(json_string_at(object, "metadata.name")),
                              (unsigned long long)hash_bytes(slice_str(said)));
    json_set_str(p->doc, json_get(p->actions[before].body, "metadata"), "name", name);
}
