/* The requests of a storage migration; see rewrite.h. The steps about a CRD are omitted for other resources.
 *
 *   read CRD ──▶ mark it ──▶ list, in pages ──▶ patch each ──▶ verify ──▶ read CRD again ──▶ settle it ──▶ over
 *                                                 ▲    ▼
 *                                           is it still wanted?
 *
 * The patch is empty and names no version. So it can neither overwrite nor create an object, and its success means
 * that the store has the object in today's version and under today's key. All pages are read before the first patch,
 * because a continue token expires. A GET confirms each 404 of a patch, because a webhook can deny with that status.
 *
 * The keys may change meanwhile, and a master with a former key may write. So only a second list, for which the API
 * server checks each stored value, lets the migration succeed. */
#include "common/base.h"

#include "controllers/framework/rewrite.h"
#include "common/kube/client/client.h"
#include "common/kube/client/deletion.h"
#include "common/kube/condition.h"
#include "common/kube/object.h"
#include "common/kube/storage_migration.h"
#include "common/env/http.h"
#include "controllers/framework/resource.h"

#include <inttypes.h>

#define PAGE_OBJECTS 500
#define CHECK_AFTER_OBJECTS 100
#define ATTEMPTS_MAX 5 /* for one request; then the next plan begins anew */

enum step { READ, MARK, LIST, PATCH, CONFIRM, CHECK, VERIFY, READ_AGAIN, SETTLE, OVER };

struct rewrite {
    struct arena *arena;
    struct resource resource;
    const char *name, *uid, *own_path; /* the migration's */
    const char *crd_path, *crd_uid;    /* NULL: there is no CRD */
    int64_t generation;                /* the CRD's, before the list */
    int64_t since_us, now_us;          /* the migration's beginning; the last response */
    enum step step;
    unsigned attempts;
    struct rewrite_request request;
    const char **paths;
    size_t count, capacity, done;
    struct err miss, result; /* the 404 that is being confirmed; the outcome */
};

static void get(struct rewrite *w, enum step step, const char *path, const char *accept)
{
    w->step = step;
    w->request = (struct rewrite_request){.path = path, .accept = accept};
}

static void list(struct rewrite *w, enum step step, struct slice token)
{
    SCOPED(buf_release) struct buf path = {0};
    buf_printf(&path, "%s?limit=%d", resource_path(w->arena, &w->resource, SLICE(""), SLICE(""), NULL), PAGE_OBJECTS);
    if (step == VERIFY)
        buf_printf(&path, "&" CHECK_KEYS_PARAMETER "=%" PRId64, MAX(w->now_us - w->since_us, (int64_t)0) / 1000);
    buf_append_str(&path, token.size > 0 ? "&continue=" : "");
    http_percent_encode(token, &path);
    get(w, step, arena_strdup(w->arena, buf_slice(&path)), KUBE_METADATA_LIST);
}

static void end(struct rewrite *w)
{
    if (w->crd_path != NULL)
        get(w, READ_AGAIN, w->crd_path, NULL);
    else
        w->step = OVER;
}

static void patch_next(struct rewrite *w)
{
    if (w->done == w->count) {
        list(w, VERIFY, SLICE(""));
        return;
    }
    w->step = PATCH;
    w->request = (struct rewrite_request){w->paths[w->done], KUBE_METADATA, SLICE("{}")};
}

static void take_page(struct rewrite *w, const struct json *page)
{
    for (struct json_iterator i = json_iterate(json_get(page, "items")); json_next(&i);) {
        const char *path = resource_path(w->arena, &w->resource, json_string_at(i.value, "metadata.namespace"),
                                         json_string_at(i.value, "metadata.name"), NULL);
        ARENA_GROW(w->arena, w->paths, w->count, w->capacity, PAGE_OBJECTS);
        w->paths[w->count++] = arena_printf(w->arena, "%s?fieldManager=" STORAGE_MIGRATOR, path);
    }

    if (json_string_at(page, "metadata.continue").size > 0)
        list(w, LIST, json_string_at(page, "metadata.continue"));
    else
        patch_next(w);
}

/* --- the CRD --- */

struct crd_change {
    const char *status, *reason, *message;
    bool trims; /* storedVersions */
};

static void patch_crd(struct rewrite *w, enum step step, const struct json *crd, struct crd_change c)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf text = {0};
    struct json *patch = json_new_object(d), *status = json_ensure_object(d, patch, "status");
    json_set_string(d, json_ensure_object(d, patch, "metadata"), "resourceVersion",
                    json_string_at(crd, "metadata.resourceVersion"));
    if (json_size(json_at(crd, "status.conditions")) > 0)
        json_set(d, status, "conditions", json_copy(d, json_at(crd, "status.conditions")));
    json_set_int(d, condition_set(d, status, "StorageMigrating", c.status, c.reason, c.message, w->now_us),
                 "observedGeneration", json_int_at(crd, "metadata.generation", 0));

    for (struct json_iterator i = json_iterate(json_at(crd, "spec.versions")); c.trims && json_next(&i);) {
        if (json_bool_at(i.value, "storage", false)) {
            json_set(d, status, "storedVersions", json_new_array(d));
            json_append(json_get(status, "storedVersions"), json_copy(d, json_get(i.value, "name")));
        }
    }

    json_print(patch, &text);
    w->step = step;
    w->request = (struct rewrite_request){arena_printf(w->arena, "%s/status", w->crd_path), KUBE_METADATA,
                                          arena_slice(w->arena, buf_slice(&text))};
}

static void mark(struct rewrite *w, const struct json *crd)
{
    const char *message = arena_printf(w->arena, "Migration %s is running", w->name);
    w->crd_uid = arena_strdup(w->arena, json_string_at(crd, "metadata.uid"));
    w->generation = json_int_at(crd, "metadata.generation", 0);
    patch_crd(w, MARK, crd, (struct crd_change){"True", "MigrationRunning", message, false});
}

/* After a change of the CRD, the objects may be in several versions. */
static void settle(struct rewrite *w, const struct json *crd)
{
    static const struct crd_change failed = {"False", "MigrationFailed", "The migration has failed", false};
    static const struct crd_change succeeded = {
        "False", "MigrationSucceeded", "The migration has succeeded and the stored versions have been updated", true};
    const bool is_same = slice_is(json_string_at(crd, "metadata.uid"), w->crd_uid) &&
                         json_int_at(crd, "metadata.generation", 0) == w->generation;
    if (w->result.code == 0 && !is_same) {
        (void)err_set(&w->result, ERR_UNAVAILABLE, "the CRD has changed during the migration"); /* the result */
        w->step = OVER;
        return;
    }
    patch_crd(w, SETTLE, crd, w->result.code == 0 ? succeeded : failed);
}

/* --- responses --- */

/* `o` is NULL for an absent object. */
static void take_success(struct rewrite *w, const struct json *o)
{
    const bool ends_object = w->step == PATCH || w->step == CONFIRM;
    if (w->step != READ && w->step != READ_AGAIN) /* these repeat after a conflict */
        w->attempts = 0;

    if (w->step == READ && o == NULL) {
        w->crd_path = NULL;
        list(w, LIST, SLICE(""));
    } else if (w->step == READ) {
        mark(w, o);
    } else if (w->step == MARK) {
        list(w, LIST, SLICE(""));
    } else if (w->step == LIST) {
        take_page(w, o);
    } else if (ends_object && ++w->done % CHECK_AFTER_OBJECTS == 0) {
        get(w, CHECK, w->own_path, KUBE_METADATA);
    } else if (w->step == CHECK && !slice_is(json_string_at(o, "metadata.uid"), w->uid)) {
        (void)err_set(&w->result, ERR_CANCELED, "the migration was deleted"); /* the result */
        end(w);
    } else if (ends_object || w->step == CHECK) {
        patch_next(w);
    } else if (w->step == VERIFY && json_string_at(o, "metadata.continue").size > 0) {
        list(w, VERIFY, json_string_at(o, "metadata.continue"));
    } else if (w->step == VERIFY) {
        end(w);
    } else if (w->step == READ_AGAIN) {
        settle(w, o);
    } else {
        w->step = OVER;
    }
}

static bool is_refusal(int status)
{
    const int http = err_http(status);
    return http == 400 || http == 403 || http == 405 || http == 406 || http == 413 || http == 415 || http == 422;
}

static enum rewrite_next take_error(struct rewrite *w, int status, const struct err *why)
{
    const bool is_refused = is_refusal(status);
    if (!is_refused && w->step == VERIFY) { /* only another pass may help */
        (void)err_set(&w->result, ERR_UNAVAILABLE, "retrying after the final check: %s", why->message); /* the result */
        w->step = OVER;
        return REWRITE_IS_OVER;
    }
    if (!is_refused && ++w->attempts < ATTEMPTS_MAX) {
        if (w->step == MARK || w->step == SETTLE)
            get(w, w->step == MARK ? READ : READ_AGAIN, w->crd_path, NULL);
        return REWRITE_PAUSES;
    }

    if (w->result.code == 0)
        (void)err_set(&w->result, is_refused ? ERR_INVALID : ERR_UNAVAILABLE, "%zu/%zu not yet migrated. %s: %s",
                      w->count - w->done, w->count, is_refused ? REWRITE_REFUSED : "retrying after an error",
                      why->message); /* the result */
    if (is_refused && w->step >= LIST && w->step <= VERIFY)
        end(w);
    else
        w->step = OVER;
    return w->step == OVER ? REWRITE_IS_OVER : REWRITE_CONTINUES;
}

/* A 404 without the object's name may come from an API server that does not serve this version. */
enum rewrite_next rewrite_take(struct rewrite *w, int status, struct slice body, const struct err *why, int64_t wall_us)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *o = NULL;
    struct err bad;
    const bool may_be_absent = w->step == READ || w->step == PATCH || w->step == CONFIRM || w->step == CHECK;
    w->now_us = wall_us;
    if (status == 0 && json_parse(d, body, &o, &bad) != 0)
        return take_error(w, ERR_UNAVAILABLE, &bad);
    if (status == 0 && (w->step == LIST || w->step == VERIFY) &&
        !slice_has_suffix(json_string_at(o, "kind"), SLICE("List")))
        return take_error(w, err_set(&bad, ERR_UNAVAILABLE, "%s: no list", w->request.path), &bad);
    if (status != 0 && !(may_be_absent && kube_proves_absence(status, body)))
        return take_error(w, status, why);

    if (w->step == PATCH && status != 0) {
        w->miss = *why;
        get(w, CONFIRM, w->paths[w->done], KUBE_METADATA);
        return REWRITE_CONTINUES;
    }
    if (w->step == CONFIRM && status == 0) {
        patch_next(w); /* the same object */
        return take_error(w, ERR_NOT_FOUND, &w->miss);
    }
    take_success(w, o);
    return w->step == OVER ? REWRITE_IS_OVER : REWRITE_CONTINUES;
}

struct rewrite *rewrite_new(struct arena *arena, const struct resource *r, const struct object *migration,
                            int64_t since_us)
{
    struct rewrite *w = arena_alloc(arena, sizeof *w);
    *w = (struct rewrite){
        .arena = arena,
        .resource = {.api = arena_strdup(arena, slice_str(r->api)),
                     .plural = arena_strdup(arena, slice_str(r->plural))},
        .name = arena_strdup(arena, migration->name),
        .uid = arena_strdup(arena, slice_str(migration->uid)),
        .own_path = resource_path(arena, resource_find(MIGRATIONS), SLICE(""), migration->name, NULL),
        .since_us = since_us,
    };

    if (resource_find(r->name) != NULL) {
        list(w, LIST, SLICE(""));
    } else {
        w->crd_path = resource_path(arena, resource_find(DEFINITIONS_RESOURCE), SLICE(""), slice_str(r->name), NULL);
        get(w, READ, w->crd_path, NULL);
    }
    return w;
}

const struct rewrite_request *rewrite_request(const struct rewrite *w) { return &w->request; }
const struct err *rewrite_result(const struct rewrite *w) { return &w->result; }
