#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/fields.h"
#include "common/saturate.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"

#include <stdlib.h>

void controller_owner_key(struct object *o, const char *kind, controller_add_fn *add, void *arg)
{
    const struct object_owner *owner = object_controller(o);
    if (owner == NULL || !slice_is(owner->kind, kind))
        return;
    char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(o->namespace), SLICE_ARGS(owner->name));
    add(arg, slice_str(key));
    mem_free(key);
}

void controller_no_keys(const struct view *v, struct object *o, controller_add_fn *add, void *arg)
{
    (void)v;
    (void)o;
    (void)add;
    (void)arg;
}

bool controller_never(const struct object *old, const struct object *new)
{
    (void)old;
    (void)new;
    return false;
}

bool controller_on_deletion(const struct object *old, const struct object *new)
{
    return old->deleting != new->deleting;
}

static struct slice generation_text(const struct object *o)
{
    static const char *const path[] = {"metadata.generation"};
    struct slice text = {};
    (void)json_pick(bytes_slice(o->json), path, 1, &text, NULL); /* the cache has checked it */
    return text;
}

bool controller_on_generation(const struct object *old, const struct object *new)
{
    return !slice_equal(generation_text(old), generation_text(new));
}

void controller_add_key(void *adder, struct object *o)
{
    const struct controller_adder *a = adder;
    a->add(a->arg, slice_str(o->key));
}

void plan_premise_of(const struct view *v, struct plan *p, const struct json *workload, const char *fields)
{
    const struct resource *r = resource_of_kind(json_string_at(workload, "apiVersion"), json_string_at(workload, "kind"));
    const struct slice namespace = json_string_at(workload, "metadata.namespace"), name = json_string_at(workload, "metadata.name");
    const struct object *o = r == NULL ? NULL : view_named(v, r->name, namespace, name);
    if (o != NULL) /* a manual edit in the store can remove the kind */
        plan_premise(p, r->name, o, fields);
}

struct json *controller_reference(struct json_doc *d, const struct json *owner)
{
    struct json *list = json_new_array(d), *reference = json_new_object(d);
    json_set_string(d, reference, "apiVersion", json_string_at(owner, "apiVersion"));
    json_set_string(d, reference, "kind", json_string_at(owner, "kind"));
    json_set_string(d, reference, "name", json_string_at(owner, "metadata.name"));
    json_set_string(d, reference, "uid", json_string_at(owner, "metadata.uid"));
    json_set_bool(d, reference, "controller", true);
    json_set_bool(d, reference, "blockOwnerDeletion", true);
    json_append(list, reference);
    return list;
}

void set_count(struct json_doc *d, struct json *status, const char *name, int64_t count)
{
    if (count == 0)
        json_remove(status, name);
    else
        json_set_int(d, status, name, count);
}

int64_t count_or_percent(const struct json *v, int64_t total, bool up)
{
    struct slice text = json_string(v);
    if (text.size < 2 || text.data[text.size - 1] != '%')
        return json_int_or(v, 0);
    const __int128 percent = strtoll(text.data, NULL, 10);
    return saturate_int32(saturate_int64((total * percent + (up ? 99 : 0)) / 100));
}

struct slice last_failure(const struct view *v, const char *method)
{
    for (struct slice rest = v->failures; rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        if (slice_has_prefix(line, slice_str(method)))
            return plan_error_text(line);
    }
    return (struct slice){0};
}

void remove_condition(struct json *status, const char *type)
{
    struct json *list = json_get(status, "conditions");
    if (json_remove_all(list, "type", slice_str(type)) && json_size(list) == 0)
        json_remove(status, "conditions");
}

bool status_takes(const struct view *v, const struct json *status, const char *name)
{
    return json_get(status, name) != NULL || view_is_filled(v, UPGRADE_MARK);
}

void plan_status(struct plan *p, const char *resource, const struct json *object, struct json *status)
{
    if (json_equal(json_get(object, "status"), status))
        return;
    struct json *body = json_copy(p->doc, object);
    json_set(p->doc, body, "status", status);
    plan_update(p, resource, json_string_at(object, "metadata.namespace"), json_string_at(object, "metadata.name"),
                "status", body);
}
