/* Keeps the records, and reads their fields. */
#include "common/base.h"

#include "tests/sim/cluster/objects.h"

#include "common/kube/condition.h"

#include <stdlib.h>

static struct map by_key, by_uid, by_kind;
static struct record *latest;

/* --- writes --- */

static const char *copy_field(const struct json *object, const char *path)
{
    return arena_strdup(&world.arena, json_string_at(object, path));
}

static struct record *record_new(struct slice key, const struct json *object)
{
    struct record *r = LASTING(struct record);
    r->kind = copy_field(object, "kind");
    r->namespace = copy_field(object, "metadata.namespace");
    r->name = copy_field(object, "metadata.name");
    r->uid = copy_field(object, "metadata.uid");
    r->title = TEXT("%s %s%s%s", r->kind, r->namespace, r->namespace[0] != '\0' ? "/" : "", r->name);
    r->created_us = world_now();
    ASSERT(r->kind[0] != '\0');

    map_put(&by_key, key, r);
    map_put(&by_uid, slice_str(r->uid), r);
    r->next = map_put(&by_kind, slice_str(r->kind), r);
    r->next_of_all = latest;
    latest = r;
    return r;
}

static void add_version(struct record *r, struct json_doc *doc, const struct json *object)
{
    if (record_is(r, "Lease") && r->newest != NULL && r->newest->previous != NULL) {
        json_doc_free(r->newest->previous->doc);
        r->newest->previous = NULL;
    }

    struct version *v = LASTING(struct version);
    *v = (struct version){doc, object, world_now(), r->newest};
    r->newest = v;
    r->json = object;
}

bool objects_apply(struct slice key, struct slice value, struct object_write *ret)
{
    struct record *r = map_get(&by_key, key);
    *ret = (struct object_write){.record = r, .before = r == NULL ? NULL : r->json};
    if (r != NULL && value.size == 0) {
        r->gone_us = world_now();
        map_remove(&by_key, key);
        return true;
    }

    struct json_doc *doc = json_doc_new();
    struct json *object = NULL;
    if (value.size == 0 || json_parse(doc, value, &object, NULL) != 0 || json_at(object, "metadata.uid") == NULL) {
        ASSERT(r == NULL);
        json_doc_free(doc);
        return false;
    }

    ret->record = r != NULL ? r : record_new(key, object);
    ret->after = object;
    add_version(ret->record, doc, object);
    return true;
}

/* --- records --- */

struct record *records_of(const char *kind) { return map_get(&by_kind, slice_str(kind)); }
struct record *records_all(void) { return latest; }
struct record *record_with_uid(struct slice uid) { return uid.size == 0 ? NULL : map_get(&by_uid, uid); }
bool record_is(const struct record *r, const char *kind) { return r != NULL && strcmp(r->kind, kind) == 0; }

struct record *record_next_existing(struct record *r)
{
    while (r != NULL && r->gone_us != 0)
        r = r->next;
    return r;
}

struct record *record_named(const char *kind, const char *namespace, struct slice name)
{
    FOR_EACH(r, kind)
    {
        if (slice_is(name, r->name) && strcmp(r->namespace, namespace) == 0)
            return r;
    }
    return NULL;
}

struct record *record_controller(const struct record *r)
{
    struct json_iterator i = json_iterate(json_at(r->json, "metadata.ownerReferences"));
    while (json_next(&i))
        if (json_bool_at(i.value, "controller", false))
            return record_with_uid(json_string_at(i.value, "uid"));
    return NULL;
}

bool record_belongs_to(const struct record *r, const struct record *controller)
{
    while (r != NULL && r != controller)
        r = record_controller(r);
    return r != NULL;
}

static bool waits_for_dependents(const struct json *owner)
{
    struct json_iterator i = json_iterate(json_at(owner, "metadata.finalizers"));
    while (json_next(&i))
        if (slice_is(json_string(i.value), "foregroundDeletion"))
            return is_terminating(owner);
    return false;
}

bool record_is_garbage(const struct record *r)
{
    const struct json *owners = json_at(r->json, "metadata.ownerReferences");
    struct json_iterator i = json_iterate(owners);
    while (json_next(&i)) {
        const struct record *owner = record_with_uid(json_string_at(i.value, "uid"));
        if (owner != NULL && owner->gone_us == 0 && !waits_for_dependents(owner->json))
            return false;
    }
    return json_size(owners) > 0;
}

int64_t record_least(const struct record *r, const char *path, uint64_t since_us)
{
    int64_t least = INT64_MAX;
    FOR_EACH_VERSION(v, r, since_us) { least = MIN(least, json_int_at(v->json, path, 0)); }
    return least;
}

int64_t record_most(const struct record *r, const char *path, uint64_t since_us)
{
    int64_t most = 0;
    FOR_EACH_VERSION(v, r, since_us) { most = MAX(most, json_int_at(v->json, path, 0)); }
    return most;
}

/* --- fields --- */

bool field_is(const struct json *object, const char *path, const char *text)
{
    return slice_is(json_string_at(object, path), text);
}

bool has_condition(const struct json *object, const char *type)
{
    return field_is(condition_find(json_get(object, "status"), type), "status", "True");
}

bool is_terminating(const struct json *object) { return json_at(object, "metadata.deletionTimestamp") != NULL; }

bool begins_deletion(const struct object_write *w)
{
    return w->before != NULL && !is_terminating(w->before) && (w->after == NULL || is_terminating(w->after));
}

bool is_finished_pod(const struct json *pod)
{
    return field_is(pod, "status.phase", "Succeeded") || field_is(pod, "status.phase", "Failed");
}

bool is_active_pod(const struct json *pod) { return pod != NULL && !is_terminating(pod) && !is_finished_pod(pod); }
bool is_serving_pod(const struct json *pod) { return is_active_pod(pod) && has_condition(pod, "Ready"); }

bool is_disrupted_by(const struct json *pod, const char *reason)
{
    return field_is(condition_find(json_get(pod, "status"), "DisruptionTarget"), "reason", reason);
}

/* Users change only this annotation of a template. */
bool has_template_of(const struct json *pod, const struct json *workload)
{
    return slice_equal(json_string_at(pod, "metadata.annotations.round"),
                       json_string_at(workload, "spec.template.metadata.annotations.round"));
}

int64_t ordinal_of(const struct record *pod) { return strtol(strrchr(pod->name, '-') + 1, NULL, 10); }
