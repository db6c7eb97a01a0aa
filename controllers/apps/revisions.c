/* ControllerRevisions; see revisions.h. */
#include "common/base.h"

#include "common/saturate.h"
#include "controllers/framework/claim.h"
#include "controllers/apps/revisions.h"
#include "controllers/framework/shared.h"
#include "controllers/framework/template.h"

#include <stdlib.h>

#define HISTORY_LIMIT 10 /* the default revisionHistoryLimit */

struct collecting {
    struct plan *plan;
    struct revision *list;
    size_t count, capacity;
};

static void collect(void *arg, struct object *o)
{
    struct collecting *c = arg;
    if (o->deleting)
        return;
    ARRAY_GROW(c->list, c->count, c->capacity, 16);
    struct json *tree = object_tree(o, c->plan->doc);
    c->list[c->count++] = (struct revision){o, tree, json_int_at(tree, "revision", 0)};
}

static int older(const void *x, const void *y)
{
    const struct revision *a = x, *b = y;
    return a->number != b->number ? (a->number > b->number) - (a->number < b->number)
                                  : strcmp(a->object->key, b->object->key);
}

/* A strategic merge patch that restores the template. `kubectl rollout undo` sends it. */
static struct json *data_of(struct json_doc *d, const struct json *set)
{
    struct json *data = json_new_object(d);
    struct json *template = json_copy(d, json_at(set, "spec.template"));
    json_set_str(d, template, "$patch", "replace");
    json_set(d, json_ensure_object(d, data, "spec"), "template", template);
    return data;
}

static struct json *stable_data(struct json_doc *d, const struct json *data)
{
    struct json *stable = json_copy(d, data);
    if (json_at(data, "spec.template") != NULL)
        json_set(d, json_get(stable, "spec"), "template", template_stable(d, json_at(data, "spec.template")));
    return stable;
}

struct member {
    struct slice key;
    const struct json *value;
};

static int by_key(const void *x, const void *y)
{
    return slice_compare(((const struct member *)x)->key, ((const struct member *)y)->key);
}

/* kubectl and other clients compare a revision's bytes with a patch that Go printed from a map, so with sorted keys. */
static struct json *sorted(struct json_doc *d, const struct json *v)
{
    if (json_type(v) != JSON_OBJECT && json_type(v) != JSON_ARRAY)
        return json_copy(d, v);
    struct json *copy = json_type(v) == JSON_OBJECT ? json_new_object(d) : json_new_array(d);
    struct member *members = mem_alloc((json_size(v) + 1) * sizeof *members);
    size_t n = 0;
    for (struct json_iterator i = json_iterate(v); json_next(&i);)
        members[n++] = (struct member){i.key, i.value};
    if (json_type(v) == JSON_OBJECT)
        qsort(members, n, sizeof *members, by_key);
    for (size_t i = 0; i < n; i++)
        if (json_type(v) == JSON_OBJECT)
            json_add_slice(d, copy, members[i].key, sorted(d, members[i].value));
        else
            json_append(copy, sorted(d, members[i].value));
    mem_free(members);
    return copy;
}

static struct json *new_revision(struct plan *p, const struct json *set, const char *hash_label, const char *hash,
                                 const char *name, struct json *data, int64_t number)
{
    struct json_doc *d = p->doc;
    struct json *revision = json_new_object(d);
    json_set_str(d, revision, "apiVersion", "apps/v1");
    json_set_str(d, revision, "kind", "ControllerRevision");
    struct json *metadata = json_ensure_object(d, revision, "metadata");
    json_set_str(d, metadata, "name", name);
    json_set_string(d, metadata, "namespace", json_string_at(set, "metadata.namespace"));
    struct json *labels = json_copy(d, json_at(set, "spec.template.metadata.labels"));
    labels = labels != NULL ? labels : json_new_object(d);
    json_set_str(d, labels, hash_label, hash);
    json_set(d, metadata, "labels", labels);
    struct json *annotations =
        json_copy(d, json_at(set, "metadata.annotations")); /* mainly for kubernetes.io/change-cause */
    if (annotations != NULL)
        json_set(d, metadata, "annotations", annotations);
    json_set(d, metadata, "ownerReferences", controller_reference(d, set));
    json_set(d, revision, "data", sorted(d, data));
    json_set_int(d, revision, "revision", number);
    return revision;
}

/* If another template has the name, the collision count is raised, which gives a new name. */
static struct json *next_revision(const struct view *v, struct plan *p, const struct json *set, const char *hash_label,
                                  struct json *data, int64_t number, struct revisions *r)
{
    struct slice namespace = json_string_at(set, "metadata.namespace"), owner = json_string_at(set, "metadata.name");
    for (;; r->collisions++) {
        char hash[TEMPLATE_HASH_BYTES];
        /* Unsorted, so that every release gives a template the same name. */
        template_hash(stable_data(p->doc, data), r->collisions, hash);
        char *name = arena_printf(&p->arena, "%.*s-%s", SLICE_ARGS(owner), hash);
        char *key = arena_printf(&p->arena, "%.*s/%s", SLICE_ARGS(namespace), name);
        if (view_get(v, "controllerrevisions.apps", slice_str(key)) == NULL)
            return new_revision(p, set, hash_label, hash, name, data, number);
    }
}

void revisions_sync(const struct view *v, struct plan *p, const struct json *set, const struct selector *s,
                    const char *hash_label, struct revisions *ret)
{
    struct collecting c = {.plan = p};
    size_t claims = claim_owned(v, p, "controllerrevisions.apps", set, s, collect, &c);
    if (c.count > 1)
        qsort(c.list, c.count, sizeof *c.list, older);
    *ret = (struct revisions){.count = c.count, .collisions = json_int_at(set, "status.collisionCount", 0)};
    ret->list = arena_dup(&p->arena, c.list, c.count * sizeof *c.list);
    mem_free(c.list);
    if (claims > 0)
        return;
    struct json *data = data_of(p->doc, set), *stable = stable_data(p->doc, data);
    int64_t newest = ret->count == 0 ? 0 : ret->list[ret->count - 1].number, next = saturate_add(newest, 1);
    for (size_t i = ret->count; i-- > 0 && ret->update == NULL;)
        if (template_equal(stable_data(p->doc, json_get(ret->list[i].tree, "data")), stable))
            ret->update = &ret->list[i];
    if (json_at(set, "metadata.deletionTimestamp") != NULL)
        return;
    if (ret->update == NULL) {
        struct json *revision = next_revision(v, p, set, hash_label, data, next, ret);
        if (claim_would_keep(v, p, set, s, revision))
            plan_create(p, "controllerrevisions.apps", json_string_at(set, "metadata.namespace"), revision);
    } else if (ret->update->number < newest) { /* an old template is in use again */
        struct json *body = json_copy(p->doc, ret->update->tree);
        json_set_int(p->doc, body, "revision", next);
        plan_update(p, "controllerrevisions.apps", ret->update->object->namespace, ret->update->object->name, NULL,
                    body);
        ret->update->number = next;
    }
}

struct revision *revisions_find(const struct revisions *r, struct slice name)
{
    for (size_t i = 0; i < r->count; i++)
        if (slice_equal(r->list[i].object->name, name))
            return &r->list[i];
    return NULL;
}

struct json *revision_template(struct plan *p, const struct revision *r)
{
    struct json *template = json_copy(p->doc, json_at(r->tree, "data.spec.template"));
    json_remove(template, "$patch");
    return template;
}

void revisions_keys(const struct view *v, struct object *revision, const char *kind, const char *resource,
                    controller_add_fn *add, void *arg)
{
    if (revision->controller_uid != NULL)
        controller_owner_key(revision, kind, add, arg);
    else
        claim_keys(v, resource, revision, add, arg);
}

void revisions_clean_up(const struct revisions *r, struct plan *p, const struct json *set, bool used_count,
                        bool (*used)(const void *arg, const struct revision *one), const void *arg)
{
    int64_t limit = json_int_at(set, "spec.revisionHistoryLimit", HISTORY_LIMIT), idle = 0;
    for (size_t i = 0; i < r->count; i++)
        idle += &r->list[i] != r->update && (used_count || !used(arg, &r->list[i]));
    for (size_t i = 0; i < r->count && limit >= 0 && idle > limit; i++) {
        const struct object *o = r->list[i].object;
        if (&r->list[i] == r->update || used(arg, &r->list[i]))
            continue;
        plan_delete_member(p, "controllerrevisions.apps", o, "revision", set);
        idle--;
    }
}
