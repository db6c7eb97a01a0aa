/* Writes the steps of a plan; see session.h.
 *
 * The first round adds no owner, because the garbage collector would delete an object whose owner is still missing. A
 * second round gives them their owners' new UIDs, and then their former field managers, so that a later server-side apply
 * meets no conflict. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include <stdio.h>

#include "common/kube/archive_api.h"
#include "common/kube/fields.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/undo/objects.h"

#define PATIENCE_MS 30000 /* after the last success, for a new CRD or a webhook that is starting */
#define AGAIN_MS 250
#define RACES_MAX 10
#define CHANGED 1 /* instead of an HTTP status: the object is no longer as the plan saw it */

struct writing {
    struct undo_session *s;
    struct json_doc *d;
    struct map uids; /* the former UID of a restored object → its new one */
    uint64_t deadline_ms;
    struct api_deletion evidence; /* for the next DELETE */
    struct json *response;
    struct err why;
};

static bool is_success(int status) { return status >= 200 && status < 300; }

static int request_once(struct writing *w, const char *method, const struct undo_object *o, const struct json *body)
{
    char *path = undo_object_path(o, strcmp(method, "POST") == 0),
         *url = mem_printf("%s?fieldManager=" UNDO_MANAGER, path);
    const int status = strcmp(method, "DELETE") == 0
                           ? api_delete(w->s->api, url, w->evidence, w->d, &w->response, &w->why)
                           : api_request(w->s->api, method, url, body, w->d, &w->response, &w->why);
    if (status >= 300 && json_string_at(w->response, "message").size > 0)
        (void)err_set(&w->why, w->why.code, "%s", json_string_at(w->response, "message").data);
    mem_free(path);
    mem_free(url);
    return status;
}

/* A resource whose CRD is new responds with 404, and without the name of a missing namespace. */
static int request(struct writing *w, const char *method, const struct undo_object *o, const struct json *body)
{
    for (;;) {
        const int status = request_once(w, method, o, body);
        const bool is_early =
            status == 404 && strcmp(method, "POST") == 0 && json_at(w->response, "details.name") == NULL;
        if (is_success(status))
            w->deadline_ms = monotonic_ms() + PATIENCE_MS;
        if (status == ERR_CANCELED || !(is_early || status < 0 || status == 429 || status >= 500) ||
            monotonic_ms() >= w->deadline_ms)
            return status;
        sleep_ms(AGAIN_MS);
    }
}

/* --- the first round --- */

static int patch_fields(struct writing *w, const struct undo_object *o)
{
    struct json *target = json_copy(w->d, o->target);
    for (struct json_iterator i = json_iterate(json_at(target, "metadata.ownerReferences")); json_next(&i);)
        if (json_find(json_at(o->live, "metadata.ownerReferences"), "uid", json_string_at(i.value, "uid")) == NULL)
            json_iterator_remove(&i);

    struct json *patch = object_merge_patch(w->d, object_essence(w->d, o->live), target);
    json_set_string(w->d, json_ensure_object(w->d, patch, "metadata"), "resourceVersion",
                    json_string_at(o->live, "metadata.resourceVersion"));
    return request(w, "PATCH", o, patch);
}

static int delete_object(struct writing *w, const struct undo_object *o, bool is_last_attempt)
{
    w->evidence = (struct api_deletion){o->live, is_last_attempt ? "only its status changes, but constantly" : NULL};
    return request(w, "DELETE", o, NULL);
}

/* A new status is no conflict, although it changes the resourceVersion. */
static int change(struct writing *w, struct undo_object *o)
{
    int status = 409;
    for (int i = 0; status == 409 && i < RACES_MAX; i++) {
        status = o->action == UNDO_DELETE ? delete_object(w, o, i == RACES_MAX - 1) : patch_fields(w, o);
        if (status == 404)
            return o->action == UNDO_DELETE ? 200 : CHANGED;
        if (status != 409)
            break;
        if (request(w, "GET", o, NULL) != 200 ||
            !json_same(json_at(w->response, "metadata.uid"), json_at(o->live, "metadata.uid")) ||
            !json_equal(object_essence(w->d, w->response), object_essence(w->d, o->live)))
            return CHANGED;
        o->live = w->response;
    }
    return status;
}

static bool refuses_field(const struct writing *w, const char *field)
{
    for (struct json_iterator i = json_iterate(json_at(w->response, "details.causes")); json_next(&i);)
        if (json_string_at(i.value, "field").size > 0 &&
            strcasestr(json_string_at(i.value, "field").data, field) != NULL)
            return true;
    return false;
}

static void tell(const struct undo_object *o, const char *word, const char *text)
{
    struct buf name = {0};
    undo_object_print_name(o, &name);
    (void)printf("%s: %s: %s\n", word, name.data, text);
    buf_release(&name);
}

static int create(struct writing *w, struct undo_object *o)
{
    struct json *body = json_copy(w->d, o->target);
    (void)json_remove(json_get(body, "metadata"), "ownerReferences");
    int status = request(w, "POST", o, body);
    while (status == 422 && strcmp(o->resource, "services") == 0) {
        if (refuses_field(w, "clusterIP") && service_drop_addresses(body))
            tell(o, "note", "its address is taken, so it gets another one");
        else if (refuses_field(w, "nodePort") && service_drop_node_ports(body))
            tell(o, "note", "a node port is taken, so it gets other ones");
        else
            break;
        status = request(w, "POST", o, body);
    }
    if (status != 409)
        return status;
    /* The controllers give a new namespace its ServiceAccount at once. */
    if (request(w, "GET", o, NULL) != 200 || !object_is_derived(o->resource, w->response))
        return CHANGED;
    o->live = w->response;
    o->action = UNDO_UPDATE;
    return change(w, o);
}

/* --- the second round --- */

/* NULL: an owner cannot be read, and w->why has the cause. */
static struct json *current_owners(struct writing *w, const struct undo_object *o)
{
    struct json *owners = json_new_array(w->d);
    for (struct json_iterator i = json_iterate(json_at(o->target, "metadata.ownerReferences")); json_next(&i);) {
        const char *restored = map_get(&w->uids, json_string_at(i.value, "uid"));
        struct slice uid = slice_str(restored);
        if (restored == NULL && undo_find_owner(w->s, o, i.value, &uid, &w->why) != 0) {
            (void)err_wrap(&w->why, w->why.code, "it is written without its owners, because one cannot be read");
            return NULL;
        }
        if (uid.size == 0) {
            tell(o, "note", "one of its owners is gone, so it no longer names that one");
            continue;
        }
        struct json *owner = json_copy(w->d, i.value);
        json_set_string(w->d, owner, "uid", uid);
        json_append(owners, owner);
    }
    return owners;
}

static int patch_metadata(struct writing *w, const struct undo_object *o, const char *member, struct json *value)
{
    struct json *patch = json_new_object(w->d), *metadata = json_ensure_object(w->d, patch, "metadata");
    if (json_size(value) == 0 || json_same(value, json_get(json_get(o->live, "metadata"), member)))
        return 200;
    json_set(w->d, metadata, member, value);
    json_set_string(w->d, metadata, "uid", json_string_at(o->live, "metadata.uid"));
    return request(w, "PATCH", o, patch);
}

static int repair_owners(struct writing *w, const struct undo_object *o)
{
    if (json_size(json_at(o->target, "metadata.ownerReferences")) ==
        json_size(json_at(o->live, "metadata.ownerReferences")))
        return 200;

    struct json *owners = current_owners(w, o);
    return owners == NULL ? w->why.code : patch_metadata(w, o, "ownerReferences", owners);
}

/* After an overwritten conflict the object has fields of later managers too, so it keeps its managers. */
static int repair(struct writing *w, const struct undo_object *o)
{
    const int status = repair_owners(w, o);
    if (!is_success(status) || (o->conflict != NULL && o->action != UNDO_CREATE))
        return status;
    return patch_metadata(w, o, "managedFields", json_copy(w->d, json_at(o->original, "metadata.managedFields")));
}

/* --- both --- */

static bool is_held(const struct undo_session *s, const struct undo_object *o)
{
    return undo_step_is_held(o, s->overwrites);
}

/* An object that has failed takes no part in the next round. */
static void count_result(struct writing *w, struct undo_object *o, int status, struct undo_outcome *out)
{
    if (is_success(status))
        return;
    o->stays_deleted |= o->action == UNDO_CREATE;
    o->action = UNDO_NOTHING;
    out->is_interrupted |= status == ERR_CANCELED;
    out->conflicts += status == CHANGED;
    out->failures += status != CHANGED;
    if (status != CHANGED)
        tell(o, "FAILED", w->why.message);
    else
        tell(o, "CONFLICT", is_held(w->s, o) ? o->conflict : "it has changed since the plan was made");
}

static void write_step(struct writing *w, struct undo_object *o, struct undo_outcome *out)
{
    int status = CHANGED;
    if (!is_held(w->s, o))
        status = o->action == UNDO_CREATE ? create(w, o) : change(w, o);
    count_result(w, o, status, out);
    o->is_written = is_success(status);
    out->written += o->is_written;
    if (!o->is_written || o->action == UNDO_DELETE)
        return;

    o->live = w->response;
    if (o->original != NULL)
        (void)map_put(&w->uids, json_string_at(o->original, "metadata.uid"),
                      arena_strdup(&w->s->plan.memory, json_string_at(o->live, "metadata.uid")));
}

/* A step that has failed may hold later ones, so the guards run again before the next resource. */
static void write_first_round(struct writing *w, struct undo_object **steps, size_t count, struct undo_outcome *out)
{
    for (size_t i = 0; i < count; i++)
        if (is_held(w->s, steps[i]))
            steps[i]->action = UNDO_NOTHING;

    for (size_t i = 0, guarded = SIZE_MAX; i < count && !out->is_interrupted; i++) {
        const bool is_next_resource = i == 0 || strcmp(steps[i]->resource, steps[i - 1]->resource) != 0;
        if (is_next_resource && guarded != out->conflicts + out->failures) {
            guarded = out->conflicts + out->failures;
            undo_guard(&w->s->plan, &w->s->neighbors);
        }
        if (steps[i]->action != UNDO_NOTHING && steps[i]->action != UNDO_REPAIR)
            write_step(w, steps[i], out);
    }
}

struct undo_outcome undo_write(struct undo_session *s, struct undo_object **steps, size_t count)
{
    struct writing w = {s, s->plan.doc, .deadline_ms = monotonic_ms() + PATIENCE_MS};
    struct undo_outcome out = {0};
    write_first_round(&w, steps, count, &out);

    s->resources = NULL; /* CRDs may have come back */
    for (size_t i = 0; i < count && !out.is_interrupted; i++) {
        struct undo_object *o = steps[i];
        if (o->action != UNDO_NOTHING && o->action != UNDO_DELETE && o->original != NULL)
            count_result(&w, o, repair(&w, o), &out);
        out.written += o->action == UNDO_REPAIR;
    }
    map_release(&w.uids);
    return out;
}
