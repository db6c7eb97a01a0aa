/* Serves an object's history of changes: GET /keelson.io/v1/changes/…. The store keeps all versions of the last minutes
 * (cluster/compaction.c), which are read from the newest to the oldest. The difference between two neighbours is the
 * newer one's write, and its managedFields name the writer. The managedFields of the oldest version show who last wrote
 * each field before that.
 *
 *   version ──▶ previous version … ──▶ creation ──an earlier deletion──▶ the version before it …
 *      │                                  └──no earlier deletion──▶ respond
 *      ├──compacted──▶ add the last writers ──▶ respond
 *      └──CHANGES_MAX──▶ respond
 *
 * For Secrets, and for the values that past_values.h withholds, only the names of fields are shown. The caller sees the past versions that a list at an exact
 * resourceVersion would return: none without the verb list, and none from before the creation of the namespace that
 * grants it. */
#include "common/base.h"

#include "apiserver/auth/authz/authz.h"
#include "apiserver/explain/explain.h"
#include "apiserver/explain/past_values.h"
#include "apiserver/fields/field_set.h"
#include "apiserver/fields/typed.h"
#include "apiserver/request/request.h"
#include "common/encoding/utf8.h"
#include "common/env/clock.h"
#include "common/mem.h"
#include "common/saturate.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define CHANGES_MAX 100 /* per response */
#define RESPONSE_BYTES_MAX (1024 * 1024)
#define FIELDS_MAX 200 /* per change */
#define VALUE_BYTES_MAX 256
#define DELETIONS_WAIT_MS 3000
#define NO_HISTORY INT64_MAX

/* One version of the object, as it was stored. */
struct version {
    struct json_doc *d;      /* NULL: there is none */
    const struct json *tree; /* NULL: unreadable, for example because its key is missing */
    int64_t revision, number;
};

struct changes {
    struct api_request *request;
    const struct kind *kind; /* the storage version */
    bool lists_everywhere;   /* the caller may list it in all namespaces */
    struct buf key, items, earlier;
    size_t count, count_max;
    int64_t from;             /* the revision to begin at; 0: now */
    int64_t floor;            /* the caller may not see older revisions; NO_HISTORY: only the current version */
    int64_t next;             /* where the next page begins; 0: there is none */
    struct version newer;     /* its write is reported once the previous version is known */
    struct store_watch watch; /* for deletions */
    struct timer patience;
    int64_t before, deletion; /* the last deletion before that revision; 0: none was seen */
    int64_t readable;         /* the oldest revision that is not compacted, once it is known */
    int status;               /* result of the watch */
};

static void version_clear(struct version *v)
{
    json_doc_free(v->d);
    *v = (struct version){.d = NULL};
}

void changes_free(struct changes *c)
{
    if (c == NULL)
        return;
    version_clear(&c->newer);
    buf_release(&c->key);
    buf_release(&c->items);
    buf_release(&c->earlier);
    mem_free(c);
}

/* --- one change --- */

/* Truncates a value to a readable length. */
static struct json *shown(struct json_doc *d, const struct json *v)
{
    SCOPED(buf_release) struct buf text = {0};
    struct slice own = json_string(v);
    if (own.data == NULL) {
        json_print(v, &text);
        own = buf_slice(&text);
    }
    struct json *value;
    if (own.size <= VALUE_BYTES_MAX) {
        value = json_copy(d, v);
    } else {
        SCOPED_TEXT char *cut =
            mem_printf("%.*s… (%zu bytes)", (int)utf8_cut(own, VALUE_BYTES_MAX), own.data, own.size);
        value = json_new_str(d, cut);
    }
    return value;
}

struct listing {
    struct json_doc *d;
    struct json *fields;
    bool hidden;
    size_t left_out;
};

/* Fields that only track changes of other fields. */
static bool is_bookkeeping(struct slice path)
{
    static const char *const names[] = {".metadata.managedFields", ".metadata.generation", ".metadata.resourceVersion"};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (slice_is(path, names[i]))
            return true;
    return false;
}

static void list_field(void *arg, struct slice path, const struct json *before, const struct json *after)
{
    struct listing *l = arg;
    /* kubectl stores the whole configuration there, which repeats the other fields. */
    bool copy = slice_is(path, ".metadata.annotations.kubectl.kubernetes.io/last-applied-configuration");
    if (is_bookkeeping(path))
        return;
    if (json_size(l->fields) == FIELDS_MAX) {
        l->left_out++;
        return;
    }
    struct json *one = json_new_object(l->d);
    json_set_string(l->d, one, "field", path);
    json_set_str(l->d, one, "change", before == NULL ? "added" : after == NULL ? "removed" : "changed");
    if (before != NULL && !l->hidden && !copy)
        json_set(l->d, one, "from", shown(l->d, before));
    if (after != NULL && !l->hidden && !copy)
        json_set(l->d, one, "to", shown(l->d, after));
    json_append(l->fields, one);
}

static const struct json *managers(const struct version *v) { return json_at(v->tree, "metadata.managedFields"); }

static bool same_manager(const struct json *a, const struct json *b)
{
    static const char *const names[] = {"manager", "operation", "subresource", "apiVersion"};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (!slice_equal(json_string_at(a, names[i]), json_string_at(b, names[i])))
            return false;
    return true;
}

static const struct json *later(const struct json *a, const struct json *b)
{
    return a == NULL || slice_compare(json_string_at(a, "time"), json_string_at(b, "time")) < 0 ? b : a;
}

/* The managedFields entry of the write from `old` to `now`: the one whose time changed. Times have whole seconds, so
 * the fallback is the owner of the changed fields. NULL: none, as for a binding or a deletion. */
static const struct json *author_of(const struct kind *k, const struct version *now, const struct version *old)
{
    const struct json *found = NULL;
    struct json_iterator i = json_iterate(managers(now));
    while (json_next(&i)) {
        bool same = false;
        struct json_iterator o = json_iterate(managers(old));
        while (!same && json_next(&o)) /* there are few */
            same = same_manager(i.value, o.value) &&
                   slice_equal(json_string_at(i.value, "time"), json_string_at(o.value, "time"));
        if (!same)
            found = later(found, i.value);
    }
    if (found != NULL || old->tree == NULL)
        return found;
    struct arena arena = {0};
    struct typed_changes changes;
    typed_compare(&arena, k->type, NULL, old->tree, now->tree, &changes);
    const struct field_set *set = field_set_union(&arena, changes.added, changes.modified);
    i = json_iterate(managers(now));
    while (json_next(&i))
        if (field_set_touches(json_get(i.value, "fieldsV1"), set))
            found = later(found, i.value);
    arena_clear(&arena);
    return found;
}

/* The time of the deletion request: deletionTimestamp minus the grace period. */
static void set_deletion_time(struct json_doc *d, struct json *item, const struct json *tree)
{
    int64_t end_us;
    char when[TIME_TEXT_MAX];
    if (time_parse(json_string_at(tree, "metadata.deletionTimestamp"), &end_us) != 0)
        return;
    time_format(end_us - saturate_us(json_int_at(tree, "metadata.deletionGracePeriodSeconds", 0)), 0, when);
    json_set_str(d, item, "time", when);
}

static void add_item(struct changes *c, const struct json *item)
{
    if (c->items.size > 0)
        buf_append_char(&c->items, ',');
    json_print(item, &c->items);
    c->count++;
}

static void set_revision(struct json_doc *d, struct json *item, int64_t revision)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRId64, revision); /* fits */
    json_set_str(d, item, "resourceVersion", text);
}

static void set_author(struct json_doc *d, struct json *item, const struct json *author)
{
    static const char *const names[] = {"time", "manager", "operation", "subresource"};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (json_get(author, names[i]) != NULL)
            json_set(d, item, names[i], json_copy(d, json_get(author, names[i])));
}

static bool hides_values(const struct changes *c, const struct version *now)
{
    const struct api_request *r = c->request;
    const struct attributes list = {.is_resource = true,
                                    .verb = SLICE("list"),
                                    .group = slice_str(c->kind->group),
                                    .version = slice_str(c->kind->version),
                                    .resource = slice_str(c->kind->plural),
                                    .namespace = r->route.namespace,
                                    .name = r->route.name};
    return c->kind == &kind_secret || (!c->lists_everywhere && !past_values_are_visible(r, &list, now->revision - 1));
}

/* `old` without a document: this is the first version. */
static void report_change(struct changes *c, const struct version *now, const struct version *old)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *item = json_new_object(d);
    struct listing l = {.d = d, .fields = json_new_array(d), .hidden = hides_values(c, now)};
    bool marks = json_at(now->tree, "metadata.deletionTimestamp") != NULL &&
                 json_at(old->tree, "metadata.deletionTimestamp") == NULL;
    if (now->tree != NULL)
        set_author(d, item, author_of(c->kind, now, old));
    if (old->d == NULL) {
        json_set_str(d, item, "event", "created");
        if (json_get(item, "time") == NULL && now->tree != NULL)
            json_set_string(d, item, "time", json_string_at(now->tree, "metadata.creationTimestamp"));
    } else {
        json_set_str(d, item, "event", marks ? "deletion asked for" : "changed");
        if (marks && json_get(item, "time") == NULL)
            set_deletion_time(d, item, now->tree);
    }
    set_revision(d, item, now->revision);
    if (now->tree == NULL || (old->d != NULL && old->tree == NULL))
        json_set_bool(d, item, "unreadable", true);
    else if (old->d != NULL)
        typed_differences(c->kind->type, old->tree, now->tree, list_field, &l);
    if (json_size(l.fields) > 0)
        json_set(d, item, "fields", l.fields);
    if (l.left_out > 0)
        json_set_int(d, item, "fieldsLeftOut", (int64_t)l.left_out);
    add_item(c, item);
}

/* --- beyond what is kept --- */

static void add_path(void *arg, struct slice path)
{
    struct listing *l = arg;
    if (json_size(l->fields) < FIELDS_MAX)
        json_append(l->fields, json_new_string(l->d, path));
    else
        l->left_out++;
}

/* Reports each manager's last write, and the fields that it still owns. */
static void report_earlier(struct changes *c, const struct version *oldest)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = json_new_array(d);
    struct json_iterator i = json_iterate(managers(oldest));
    while (json_next(&i)) {
        struct arena arena = {0};
        const struct field_set *set = NULL;
        struct json *one = json_new_object(d);
        struct listing l = {.d = d, .fields = json_new_array(d)};
        set_author(d, one, i.value);
        if (field_set_parse(&arena, json_get(i.value, "fieldsV1"), &set, NULL) ==
            0) /* otherwise it has no fields to report */
            field_set_each(set, add_path, &l);
        json_set(d, one, "fields", l.fields);
        if (l.left_out > 0)
            json_set_int(d, one, "fieldsLeftOut", (int64_t)l.left_out);
        size_t at = 0; /* the newest first */
        while (at < json_size(list) &&
               slice_compare(json_string_at(json_element(list, at), "time"), json_string_at(one, "time")) >= 0)
            at++;
        json_insert(list, at, one);
        arena_clear(&arena);
    }
    json_print(list, &c->earlier);
}

/* --- the answer --- */

static void response(struct changes *c)
{
    struct api_request *r = c->request;
    struct buf out = {0};
    char version[API_VERSION_MAX];
    if (c->count == 0 && c->earlier.size == 0) {
        failure_not_found(&r->failure, r->route.kind, r->route.name); /* it is not in the history either */
        request_fail(r);
        return;
    }
    buf_printf(&out, "{\"kind\":\"ChangeList\",\"apiVersion\":\"keelson.io/v1\",\"metadata\":{");
    if (c->next > 0)
        buf_printf(&out, "\"continue\":\"%" PRId64 "\"", c->next);
    buf_printf(&out, "},\"object\":{\"apiVersion\":\"%s\",\"kind\":\"%s\",", kinds_api_version(c->kind, version),
               c->kind->name);
    if (c->kind->namespaced) {
        buf_append_str(&out, "\"namespace\":");
        json_print_string(r->route.namespace, &out);
        buf_append_char(&out, ',');
    }
    buf_append_str(&out, "\"name\":");
    json_print_string(r->route.name, &out);
    buf_append_str(&out, "},\"items\":[");
    buf_append_slice(&out, buf_slice(&c->items));
    buf_append_str(&out, "]");
    if (c->earlier.size > 0)
        buf_printf(&out, ",\"earlier\":%s", c->earlier.data);
    buf_append_str(&out, "}\n");
    request_answer(r, 200, "application/json", buf_slice(&out));
    buf_release(&out);
}

/* --- the walk --- */

static void find_deletion(struct changes *c, int64_t before);

static bool is_enough(const struct changes *c)
{
    return c->count >= c->count_max || c->items.size >= RESPONSE_BYTES_MAX;
}

static void read_version(const struct kv *kv, struct version *ret)
{
    struct json *tree = NULL;
    *ret = (struct version){.d = json_doc_new(), .revision = kv->mod_revision, .number = kv->version};
    (void)json_parse(ret->d, kv->value, &tree, NULL); /* an undecryptable value is not JSON */
    ret->tree = tree;
}

static void ask(struct changes *c, int64_t revision);

static void got(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    struct changes *c = r->changes;
    struct version old;
    if (status == ERR_COMPACTED && c->newer.d != NULL) {
        report_earlier(c, &c->newer);
        response(c);
        return;
    }
    if (status == ERR_COMPACTED && c->count > 0) {
        response(c);
        return;
    }
    if (status != 0) {
        request_fail_store(r, status, why);
        return;
    }
    if (call->range.kv_count == 0) {
        find_deletion(c, call->header.revision + 1);
        return;
    }
    if (call->range.kvs[0].mod_revision < c->floor) {
        if (c->newer.d == NULL && c->count == 0 && c->from == 0) /* the current version, which get returns */
            read_version(&call->range.kvs[0], &c->newer);
        if (c->newer.d != NULL)
            report_earlier(c, &c->newer);
        response(c);
        return;
    }
    read_version(&call->range.kvs[0], &old);
    if (c->newer.d != NULL)
        report_change(c, &c->newer, &old);
    version_clear(&c->newer);
    c->newer = old;
    if (is_enough(c)) {
        c->next = old.revision;
        response(c);
    } else if (old.number > 1) {
        ask(c, old.revision - 1);
    } else {
        report_change(c, &old, &(struct version){.d = NULL});
        version_clear(&c->newer);
        find_deletion(c, old.revision);
    }
}

/* Reads the object at that revision; 0: the current one. */
static void ask(struct changes *c, int64_t revision)
{
    struct kv_range range = {.span = {buf_slice(&c->key), {NULL, 0}}, .revision = revision};
    store_range(c->request->api->store, &request_op(c->request, got)->call, &range, STORE_TIMEOUT_MS);
}

/* --- earlier objects with the same name --- */

static void on_events(struct store_watch *w, int64_t revision, const struct kv_event *events, size_t n)
{
    struct changes *c = container_of(w, struct changes, watch);
    for (size_t i = 0; i < n; i++)
        if (events[i].is_delete && revision < c->before && revision >= c->floor)
            c->deletion = revision;
}

static void stop_watch(struct changes *c, int status)
{
    if (c->status != 0)
        return;
    c->status = status;
    store_watch_stop(c->request->api->store, &c->watch);
}

static void on_progress(struct store_watch *w, int64_t revision)
{
    (void)revision;
    stop_watch(container_of(w, struct changes, watch), ERR_CANCELED);
}

static void out_of_patience(struct timer *t) { stop_watch(container_of(t, struct changes, patience), ERR_TIMEOUT); }

static void start_watch(struct changes *c)
{
    const struct store_watch_options o = {
        .span = {buf_slice(&c->key), {NULL, 0}}, .start_revision = MAX(c->readable, (int64_t)1), .no_put = true};
    c->status = 0;
    c->deletion = 0;
    c->request->ops++; /* keeps the request alive */
    loop_timer_start(&c->request->api->env->loop, &c->patience, DELETIONS_WAIT_MS);
    store_watch_start(c->request->api->store, &c->watch, &o);
}

static void report_deletion(struct changes *c)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *item = json_new_object(d);
    json_set_str(d, item, "event", "gone");
    set_revision(d, item, c->deletion);
    add_item(c, item);
}

static void on_closed(struct store_watch *w, int status, int64_t compact_revision, const struct err *why)
{
    struct changes *c = container_of(w, struct changes, watch);
    struct api_request *r = c->request;
    loop_timer_stop(&r->api->env->loop, &c->patience);
    if (r->x == NULL) {
        request_let_go(r);
        return;
    }
    if (c->status == 0 && status == ERR_COMPACTED && compact_revision > c->readable) {
        c->readable = compact_revision; /* older revisions are compacted */
        start_watch(c);
    } else if (c->status != ERR_CANCELED) {
        request_fail_store(r, c->status != 0 ? c->status : status, why);
    } else if (c->deletion == 0) {
        response(c);
    } else {
        report_deletion(c);
        ask(c, c->deletion - 1);
    }
    request_let_go(r);
}

static void find_deletion(struct changes *c, int64_t before)
{
    c->before = before;
    if (c->floor == NO_HISTORY)
        response(c);
    else
        start_watch(c);
}

/* --- the caller's access to the history --- */

static void got_namespace(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    struct changes *c = r->changes;
    if (status != 0) {
        request_fail_store(r, status, why);
        return;
    }
    c->floor = call->range.kv_count == 0 ? NO_HISTORY : call->range.kvs[0].create_revision;
    ask(c, c->from);
}

/* An earlier namespace of the same name may have belonged to another tenant. */
static void ask_namespace(struct api_request *r)
{
    SCOPED(buf_release) struct buf key = {0};
    store_key(&kind_namespace, SLICE(""), r->route.namespace, &key);
    struct kv_range range = {.span = {buf_slice(&key), {NULL, 0}}};
    store_range(r->api->store, &request_op(r, got_namespace)->call, &range, STORE_TIMEOUT_MS);
}

static bool may_list(struct api_request *r, struct slice namespace)
{
    return authorizer_may_read(r->api->authorizer, &r->user, "list", r->route.kind, namespace, r->route.name);
}

void changes_begin(struct api_request *r)
{
    const bool everywhere = may_list(r, SLICE(""));
    const bool here = everywhere || (r->route.kind->namespaced && may_list(r, r->route.namespace));
    if (!everywhere && request_decides_again(r))
        return;
    struct changes *c = r->changes = NEW(struct changes);
    int64_t limit = CHANGES_MAX, from = 0;
    c->request = r;
    c->kind = kinds_stored(r->route.kind);
    c->lists_everywhere = everywhere;
    c->watch = (struct store_watch){.on_events = on_events, .on_progress = on_progress, .on_closed = on_closed};
    timer_init(&c->patience, out_of_patience);
    request_key(r, r->route.name, &c->key);
    if (request_query_int(r, "limit", CHANGES_MAX, &limit) != 0 || request_query_int(r, "continue", 0, &from) != 0) {
        request_fail(r);
        return;
    }
    c->count_max = limit <= 0 ? CHANGES_MAX : (size_t)MIN(limit, (int64_t)CHANGES_MAX);
    c->from = MAX(from, (int64_t)0);
    if (!here) {
        c->floor = NO_HISTORY;
        strict_note(&r->notes, mem_strdup("past versions are omitted: they require the verb list"));
    }
    if (here && !everywhere)
        ask_namespace(r);
    else
        ask(c, c->from);
}
