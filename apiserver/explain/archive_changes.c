/* Serves GET /keelson.io/v1/archive/changes: the changes that users made and all deletions, oldest first, in pages.
 *
 *   job: read the files ──they have later revisions──▶ judge ──▶ respond
 *            └──they have none──▶ read the store's history ──┘  └─▶ read a namespace's creation ──▶ judge
 *
 * With `at`, it serves one collection at that revision instead: from the store, or from the files if that has compacted it.
 * With `owners` too, it searches all pages of that state before it responds, because `next` would show a hidden name.
 *
 * The caller sees what /keelson.io/v1/changes would show of the past: nothing without the verb list, and nothing from
 * before the creation of the namespace that grants it. Other changes are left out. A change whose values
 * the caller may not see (past_values.h) is marked as unreadable. A request that can show nothing reads nothing. */
#include "common/base.h"
#include "apiserver/explain/archive.h"

#include <inttypes.h>

#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/authz/modes.h"
#include "apiserver/auth/authz/rbac.h"
#include "apiserver/encryption/vault.h"
#include "apiserver/explain/archive_query.h"
#include "apiserver/explain/past_values.h"
#include "apiserver/request/request.h"
#include "common/encoding/json_scan.h"
#include "common/kube/archive_api.h"
#include "common/kube/query.h"

#define SELECTORS_MAX 200
#define STATE_KEYS_MAX 100        /* from the store, for one page */
#define TAIL_REVISIONS_MAX 100000 /* for one page */

enum access { ACCESS_UNKNOWN, ACCESS_NONE, ACCESS_NAMESPACE, ACCESS_EVERYWHERE };

void archive_query_free(struct archive_query *q)
{
    if (q == NULL)
        return;
    buf_release(&q->cluster);
    buf_release(&q->selectors);
    buf_release(&q->user);
    buf_release(&q->owners);
    buf_release(&q->owner_resource);
    buf_release(&q->gaps);
    buf_release(&q->hidden);
    map_release(&q->asked);
    map_release(&q->access);
    map_release(&q->created);
    arena_clear(&q->memory);
    mem_free(q->items);
    mem_free(q);
}

/* --- the caller's access --- */

static struct attributes list_of(const struct object_key *k, struct slice namespace)
{
    return (struct attributes){.is_resource = true,
                               .verb = SLICE("list"),
                               .group = k->group,
                               .version = SLICE("*"),
                               .resource = k->resource,
                               .namespace = namespace};
}

static bool may_list(const struct api_request *r, const struct object_key *k, struct slice namespace)
{
    const struct attributes a = list_of(k, namespace);
    return authorizer_allows(r->api->authorizer, &r->user, &a, NULL);
}

static enum access access_to(struct archive_query *q, const struct object_key *k)
{
    const struct slice name = slice_str(arena_printf(&q->memory, "%.*s/%.*s/%.*s", SLICE_ARGS(k->group),
                                                     SLICE_ARGS(k->resource), SLICE_ARGS(k->namespace)));
    enum access access = (enum access)(uintptr_t)map_get(&q->access, name);
    if (access != ACCESS_UNKNOWN)
        return access;
    access = may_list(q->request, k, SLICE(""))                               ? ACCESS_EVERYWHERE
             : k->namespace.size > 0 && may_list(q->request, k, k->namespace) ? ACCESS_NAMESPACE
                                                                              : ACCESS_NONE;
    (void)map_put(&q->access, name, (void *)(uintptr_t)access); /* NOLINT(performance-no-int-to-ptr) */
    return access;
}

static bool is_visible(struct archive_query *q, const struct archive_item *item)
{
    const enum access access = access_to(q, &item->key);
    return access == ACCESS_EVERYWHERE ||
           (access == ACCESS_NAMESPACE &&
            item->change.kv.mod_revision > *(const int64_t *)map_get(&q->created, item->key.namespace));
}

static bool may_see_values(struct archive_query *q, const struct archive_item *item, int64_t revision)
{
    const struct attributes a = list_of(&item->key, item->key.namespace);
    return access_to(q, &item->key) == ACCESS_EVERYWHERE || past_values_are_visible(q->request, &a, revision);
}

/* `text` has been checked. */
static struct object_key selector_parse(struct slice text)
{
    struct object_key k = {.group = slice_cut(&text, '/')};
    k.resource = slice_cut(&text, '/');
    k.namespace = slice_cut(&text, '/');
    k.name = text;
    return k;
}

static bool is_one_collection(const struct object_key *k)
{
    return !slice_is(k->group, "*") && !slice_is(k->resource, "*") && !slice_is(k->namespace, "*");
}

/* No other source of permissions than RBAC's objects can be searched. */
static bool may_list_anything(const struct api_request *r)
{
    const struct authorizer *z = r->api->authorizer;
    if (modes_have(&z->modes, "Webhook"))
        return true;

    for (const struct kind *const *k = kinds_all(); *k != NULL; k++)
        if (authorizer_may_read(z, &r->user, "list", *k, SLICE(""), SLICE("")))
            return true;
    return modes_have(&z->modes, "RBAC") && rbac_may_grant(z->rbac, &r->user, SLICE("list"));
}

static bool may_see_changes(struct archive_query *q)
{
    struct slice rest = buf_slice(&q->selectors);
    if (rest.size == 0)
        return may_list_anything(q->request);

    while (rest.size > 0) {
        const struct object_key k = selector_parse(slice_cut(&rest, ','));
        if (!is_one_collection(&k))
            return may_list_anything(q->request);
        if (access_to(q, &k) != ACCESS_NONE)
            return true;
    }
    return false;
}

/* --- the response --- */

/* Empty: the value cannot be decrypted, or is damaged. Sets `waits` if a KMS plugin has yet to respond. */
static struct slice readable(struct archive_query *q, const struct archive_item *item, struct slice stored)
{
    struct slice value = stored;
    if (item->head.size > 0)
        value =
            vault_open_archived(q->request->api->vault, item->change.kv.key, stored, item->head, &q->memory, &q->waits);
    return slice_has_prefix(value, SLICE("{")) && json_check(value, NULL) == 0 ? value : SLICE("");
}

static bool is_terminating(struct slice object)
{
    static const char *const path = "metadata.deletionTimestamp";
    struct slice found;
    return object.size > 0 && json_pick(object, &path, 1, &found, NULL) == 0 && found.size > 0;
}

/* The request to delete an object is its deletion, also if a finalizer keeps it for a while. */
static const char *event_of(const struct change *c, struct slice now, struct slice before)
{
    if (is_terminating(before))
        return c->is_delete ? "gone" : "finalized";
    if (c->is_delete || is_terminating(now))
        return "deleted";
    return c->kv.version == 1 ? "created" : "changed";
}

static void print_text(const char *name, struct slice text, struct buf *out)
{
    buf_printf(out, ",\"%s\":", name);
    json_print_string(text, out);
}

static void print_item(struct archive_query *q, const struct archive_item *item, struct buf *out)
{
    const struct change *c = &item->change;
    const struct slice now = readable(q, item, c->kv.value), before = readable(q, item, c->previous);
    char when[TIME_TEXT_MAX];
    time_format(c->author.time_ms * 1000, 3, when);
    buf_printf(out, "{\"revision\":%" PRId64 ",\"event\":\"%s\"", c->kv.mod_revision, event_of(c, now, before));
    if (c->author.time_ms > 0)
        print_text("time", slice_str(when), out);
    print_text("user", c->author.user, out);
    print_text("group", item->key.group, out);
    print_text("resource", item->key.resource, out);
    print_text("namespace", item->key.namespace, out);
    print_text("name", item->key.name, out);
    buf_append_str(out, c->author.is_deliberate ? "" : ",\"automatic\":true");
    buf_append_str(out, c->author.is_undo ? ",\"undo\":true" : "");
    const bool is_withheld = !may_see_values(q, item, c->kv.mod_revision - 1);
    if (is_withheld || (!c->is_delete && now.size == 0) || ((c->is_delete || c->kv.version > 1) && before.size == 0))
        buf_append_str(out, ",\"unreadable\":true");
    if (q->wants_objects && !is_withheld && now.size > 0)
        buf_printf(out, ",\"object\":%.*s", SLICE_ARGS(now));
    if (q->wants_objects && !is_withheld && before.size > 0)
        buf_printf(out, ",\"previous\":%.*s", SLICE_ARGS(before));
    buf_append_char(out, '}');
}

static void print_version(struct archive_query *q, const struct archive_item *item, struct buf *out)
{
    const struct slice object = readable(q, item, item->change.kv.value);
    buf_printf(out, "{\"revision\":%" PRId64, item->change.kv.mod_revision);
    print_text("name", item->key.name, out);
    if (object.size > 0 && may_see_values(q, item, q->at))
        buf_printf(out, ",\"object\":%.*s}", SLICE_ARGS(object));
    else
        buf_append_str(out, ",\"unreadable\":true}");
}

/* A caller who may list an object learns the resources of its dependents, so that an undo can say that it is
 * incomplete. A state names each owner once. */
static void collect_hidden(struct archive_query *q)
{
    struct buf *out = &q->hidden;
    for (size_t i = 0; i < q->count; i++) {
        const struct archive_item *item = &q->items[i], *dependent = &q->items[item->dependent];
        if (item->owner.size == 0 || !is_visible(q, item) || is_visible(q, dependent))
            continue;
        if (q->at > 0 && map_remove(&q->asked, item->owner) == NULL)
            continue;

        buf_printf(out, "%s{\"owner\":", out->size > 0 ? "," : "");
        json_print_string(item->owner, out);
        print_text("group", dependent->key.group, out);
        print_text("resource", dependent->key.resource, out);
        if (q->at == 0)
            buf_printf(out, ",\"revision\":%" PRId64, item->change.kv.mod_revision);
        buf_append_char(out, '}');
    }
}

static bool has_deleted_namespace(const struct archive_query *q)
{
    for (size_t i = 0; i < q->count; i++)
        if (q->items[i].change.is_delete && q->items[i].key.namespace.size == 0)
            return true;
    return false;
}

static void respond(struct archive_query *q)
{
    SCOPED(buf_release) struct buf out = {0};
    buf_printf(&out,
               "{\"kind\":\"ArchivedChangeList\",\"apiVersion\":\"keelson.io/v1\",\"revision\":%" PRId64
               ",\"more\":%s,\"gaps\":[%s],\"items\":[",
               q->position, q->is_last ? "false" : "true", q->gaps.size > 0 ? q->gaps.data : "");
    for (size_t i = 0, shown = 0; i < q->count; i++) {
        if (q->items[i].owner.size > 0 || !is_visible(q, &q->items[i]))
            continue;
        buf_append_str(&out, shown++ > 0 ? "," : "");
        (q->at > 0 ? print_version : print_item)(q, &q->items[i], &out);
    }
    buf_append_char(&out, ']');
    if (q->at > 0)
        print_text("next", q->next, &out);
    else
        buf_printf(&out, ",\"after\":%" PRId64, MAX(q->after, (int64_t)0));
    if (q->owners.size > 0)
        buf_printf(&out, ",\"hidden\":[%s]", q->hidden.size > 0 ? q->hidden.data : "");
    if (q->wants_predecessor)
        buf_printf(&out, ",\"predecessor\":%s", has_deleted_namespace(q) ? "true" : "false");
    buf_append_str(&out, "}\n");
    if (q->waits)
        request_fail_with(q->request, ERR_BUSY, "the KMS plugin is still decrypting the keys of archived objects");
    else
        request_answer(q->request, 200, "application/json", buf_slice(&out));
}

/* An earlier namespace of the same name may have belonged to another tenant. */
static void on_namespace(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    struct archive_query *q = r->archive;
    if (status != 0) {
        request_fail_store(r, status, why);
        return;
    }
    const int64_t created = call->range.kv_count == 0 ? INT64_MAX : call->range.kvs[0].create_revision;
    (void)map_put(&q->created, q->awaited, arena_dup(&q->memory, &created, sizeof created));
    q->resume(q);
}

static void read_creation(struct archive_query *q, struct slice namespace, void (*resume)(struct archive_query *q))
{
    struct api_request *r = q->request;
    SCOPED(buf_release) struct buf key = {0};
    store_key(&kind_namespace, SLICE(""), namespace, &key);
    q->awaited = namespace;
    q->resume = resume;

    const struct kv_range range = {.span.key = buf_slice(&key), .keys_only = true};
    store_range(r->api->store, &request_op(r, on_namespace)->call, &range, STORE_TIMEOUT_MS);
}

static void continue_search(struct archive_query *q);

static void judge(struct archive_query *q)
{
    struct api_request *r = q->request;
    for (; q->judged < q->count; q->judged++) {
        const struct object_key *k = &q->items[q->judged].key;
        const enum access access = access_to(q, k);
        if (access != ACCESS_EVERYWHERE && request_decides_again(r))
            return;
        if (access != ACCESS_NAMESPACE || map_get(&q->created, k->namespace) != NULL)
            continue;
        read_creation(q, k->namespace, judge);
        return;
    }

    collect_hidden(q);
    if (q->at > 0 && q->owners.size > 0)
        continue_search(q);
    else
        respond(q);
}

static void judge_changes(struct archive_query *q)
{
    for (size_t i = 0; q->asked.size > 0 && i < q->count; i++)
        if (q->items[i].change.is_delete)
            archive_query_add_owners(q, i, readable(q, &q->items[i], q->items[i].change.previous));
    judge(q);
}

/* --- the store's history --- */

static bool on_revision(struct store_tail *t, const struct change *changes, size_t n)
{
    struct archive_query *q = container_of(t, struct archive_query, tail);
    bool has_room = q->request->x != NULL && t->position - q->position < TAIL_REVISIONS_MAX;
    for (size_t i = 0; i < n; i++)
        has_room &= archive_query_take(q, &changes[i], SLICE(""));
    return has_room;
}

static void on_compacted(struct store_tail *t, int64_t last)
{
    archive_query_note_gap(container_of(t, struct archive_query, tail), t->position, last,
                           "they are not archived, and the store has compacted them");
}

static void on_tail(struct store_tail *t, int status, const struct err *why)
{
    struct archive_query *q = container_of(t, struct archive_query, tail);
    struct api_request *r = q->request;
    q->position = MIN(t->position, t->current);
    q->is_last = t->position >= t->current;
    if (r->x != NULL && status != 0)
        request_fail_store(r, status, why);
    else if (r->x != NULL && change_clock_check(&t->clock, &q->failure) != 0)
        request_fail_with(r, ERR_CONFLICT, "%s", q->failure.message);
    else if (r->x != NULL)
        judge_changes(q);
    request_let_go(r);
}

/* --- the files --- */

static void read_files(struct api_request *r, void *data)
{
    (void)r;
    archive_query_read_files(data);
}

static void read_history(struct archive_query *q)
{
    struct api_request *r = q->request;
    q->tail = (struct store_tail){r->api->env,
                                  r->api->store,
                                  q->position,
                                  {.now_ms = q->time_ms, .asked_ms = q->since_ms},
                                  .on_revision = on_revision,
                                  .on_gap = on_compacted,
                                  .done = on_tail};
    r->ops++; /* keeps the request alive */
    store_tail_start(&q->tail);
}

static void on_files(struct api_request *r, void *data)
{
    struct archive_query *q = data;
    if (q->failure.code == ERR_CONFLICT) {
        request_fail_with(r, ERR_CONFLICT, "%s", q->failure.message);
    } else if (q->failure.code != 0) {
        request_fail_with(r, ERR_INTERNAL, "cannot read the archive: %s", q->failure.message);
    } else if (q->position > q->after) {
        judge_changes(q);
    } else {
        read_history(q);
    }
}

/* --- a state --- */

static void judge_state(struct archive_query *q)
{
    q->position = q->at;
    q->is_last = q->next.size == 0;
    for (size_t i = 0, count = q->count; q->asked.size > 0 && i < count; i++) {
        const struct slice object = readable(q, &q->items[i], q->items[i].change.kv.value);
        if (object.size == 0 && !q->waits) {
            request_fail_with(q->request, ERR_CONFLICT, "an object is damaged, or its encryption key is gone");
            return;
        }
        archive_query_add_owners(q, i, object);
    }
    judge(q);
}

static void read_archived_state(UNUSED struct api_request *r, void *query) { archive_query_read_state(query); }

static void on_archived_state(struct api_request *r, void *query)
{
    struct archive_query *q = query;
    if (q->failure.code != 0)
        request_fail_with(r, ERR_EXPIRED, "the store has compacted that revision, and %s", q->failure.message);
    else
        judge_state(q);
}

static void on_stored_state(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    static const struct job_ops ops = {.run = read_archived_state, .done = on_archived_state};
    if (status == ERR_COMPACTED) {
        request_lend(r, &ops, r->archive, JOB_WEIGHT_SLOW);
    } else if (status != 0) {
        request_fail_store(r, status, why);
    } else {
        archive_query_take_versions(r->archive, call->range.kvs, call->range.kv_count, call->range.more, SLICE(""));
        judge_state(r->archive);
    }
}

static void read_state(struct archive_query *q)
{
    const struct kv_range range = {.span = q->span, .limit = STATE_KEYS_MAX, .revision = q->at};
    store_range(q->request->api->store, &request_op(q->request, on_stored_state)->call, &range, STORE_TIMEOUT_MS);
}

/* A state of the namespace's earlier tenant is refused whole, because even `next` would show a name. */
static void authorize_state(struct archive_query *q)
{
    struct api_request *r = q->request;
    const struct object_key k = selector_parse(buf_slice(&q->selectors));
    const enum access access = access_to(q, &k);
    const int64_t *created = map_get(&q->created, k.namespace);
    if (access != ACCESS_EVERYWHERE && request_decides_again(r))
        return;

    if (access == ACCESS_NAMESPACE && created == NULL) {
        read_creation(q, k.namespace, authorize_state);
    } else if (access == ACCESS_NONE || (access == ACCESS_NAMESPACE && *created > q->at)) {
        request_fail_with(r, ERR_FORBIDDEN, "you may not list these objects at that revision");
    } else {
        read_state(q);
    }
}

/* --- the search of a state for dependents --- */

/* It keeps only one page in memory, and responds without items. */
static void continue_search(struct archive_query *q)
{
    SCOPED_TEXT char *from = mem_slice_dup(q->next);
    q->count = q->judged = q->bytes = 0;
    q->next = SLICE("");
    map_release(&q->created);
    q->created = (struct map){0};
    arena_clear(&q->memory);

    const struct object_key k = selector_parse(buf_slice(&q->selectors));
    archive_query_set_span(q, &k, slice_str(from));
    if (q->is_last || q->waits)
        respond(q);
    else
        read_state(q);
}

/* A dependent is in its owner's namespace, so no other one is read. `judge` authorizes each owner that is found. */
static void authorize_search(struct archive_query *q)
{
    struct slice rest = buf_slice(&q->owner_resource);
    const struct slice group = slice_cut(&rest, '/'), namespace = selector_parse(buf_slice(&q->selectors)).namespace;
    if (rest.size == 0) {
        request_fail_with(q->request, ERR_BAD_REQUEST, "at with owners needs ownerResource=GROUP/RESOURCE");
        return;
    }

    const struct object_key owners = {.group = group, .resource = rest};
    const bool may_see = may_list(q->request, &owners, slice_is(namespace, "*") ? SLICE("") : namespace);
    if (request_decides_again(q->request))
        return;

    if (may_see)
        read_state(q);
    else
        request_fail_with(q->request, ERR_FORBIDDEN, "you may not list these owners");
}

/* --- the request --- */

static int parse_state(struct api_request *r, struct archive_query *q)
{
    const int code = request_query_int(r, "at", 0, &q->at);
    if (code != 0 || q->at == 0)
        return code;

    const struct slice text = buf_slice(&q->selectors);
    const struct object_key k = selector_parse(text);
    const bool is_search = q->owners.size > 0 && !slice_is(k.resource, "*"); /* it may cover all namespaces */
    if (q->at < 0 || slice_find(text, '\0') < text.size || !(is_search || is_one_collection(&k)) ||
        !slice_is(k.name, "*") || !archive_query_has_collection(&k))
        return failure_set(&r->failure, ERR_BAD_REQUEST,
                           "at must be a revision, with select=GROUP/RESOURCE/NAMESPACE/*");

    SCOPED(buf_release) struct buf from = {0};
    if (!is_search)                            /* it would show the name of a hidden dependent */
        (void)request_query(r, "from", &from); /* absent is empty */
    archive_query_set_span(q, &k, buf_slice(&from));
    return 0;
}

/* A selected name or user would show whether a hidden dependent has it. */
static int check_owners(struct api_request *r, const struct archive_query *q)
{
    bool is_narrow = q->user.size > 0;
    for (struct slice rest = buf_slice(&q->selectors); rest.size > 0;)
        is_narrow |= !slice_is(selector_parse(slice_cut(&rest, ',')).name, "*");

    if (q->owners.size > 0 && is_narrow)
        return failure_set(&r->failure, ERR_BAD_REQUEST, "owners cannot be combined with a user or a name");
    return 0;
}

static int check_predecessor(struct api_request *r, const struct archive_query *q)
{
    const struct slice text = buf_slice(&q->selectors);
    const struct object_key k = selector_parse(text);
    const bool is_one = slice_find(text, ',') == text.size && is_one_collection(&k) && k.namespace.size > 0;

    if (q->wants_predecessor && (!is_one || q->user.size > 0 || q->at > 0))
        return failure_set(&r->failure, ERR_BAD_REQUEST,
                           "predecessor needs one resource in one namespace, and neither user nor at");
    return 0;
}

/* A caller with a permission in a namespace learns that an earlier one was deleted, but nothing of its objects. */
static void select_namespace(struct archive_query *q)
{
    const struct slice name = arena_slice(&q->memory, selector_parse(buf_slice(&q->selectors)).namespace);
    buf_append_str(&q->selectors, ",/namespaces//");
    buf_append_slice(&q->selectors, name);
}

static void authorize_changes(struct archive_query *q)
{
    static const struct job_ops ops = {.run = read_files, .done = on_files};
    const bool may_see = may_see_changes(q);
    if (request_decides_again(q->request))
        return;

    if (may_see && q->wants_predecessor)
        select_namespace(q);
    if (may_see) {
        request_lend(q->request, &ops, q, JOB_WEIGHT_SLOW);
    } else {
        q->position = INT64_MAX / 2; /* the page is empty, and ends at the store's revision */
        read_history(q);
    }
}

static int parse_query(struct api_request *r, struct archive_query *q)
{
    struct buf since = {0};
    int64_t since_us = 0;
    size_t selectors = 0;
    const bool is_time = !request_query(r, "since", &since) || time_parse(buf_slice(&since), &since_us) == 0;
    buf_release(&since);
    (void)request_query(r, "select", &q->selectors); /* absent is empty */
    (void)request_query(r, "user", &q->user);
    (void)request_query(r, "owners", &q->owners);
    (void)request_query(r, "ownerResource", &q->owner_resource);
    for (struct slice rest = buf_slice(&q->owners); rest.size > 0;)
        (void)map_put(&q->asked, slice_cut(&rest, ','), q);
    q->wants_predecessor = query_bool(r->x->request.query, "predecessor");
    q->since_ms = since_us / 1000;
    q->wants_objects = query_bool(r->x->request.query, "objects");
    q->wants_deliberate = query_bool(r->x->request.query, "deliberate");
    if (!is_time)
        return failure_set(&r->failure, ERR_BAD_REQUEST, "since must be a time in RFC 3339");
    for (struct slice rest = buf_slice(&q->selectors); rest.size > 0;) {
        size_t parts = 0;
        for (struct slice one = slice_cut(&rest, ','); one.data != NULL; parts++)
            (void)slice_cut(&one, '/');
        if (parts != 4 || ++selectors > SELECTORS_MAX)
            return failure_set(&r->failure, ERR_BAD_REQUEST,
                               "select must be a list of at most %d times GROUP/RESOURCE/NAMESPACE/NAME",
                               SELECTORS_MAX);
    }
    const int code = request_query_int(r, "after", -1, &q->after);
    q->after = MIN(q->after, INT64_MAX / 2);
    return code;
}

bool archive_changes_serve(struct api_request *r)
{
    if (r->route.verb != ROUTE_GET || !slice_is(r->x->request.path, ARCHIVE_CHANGES_PATH))
        return false;
    struct archive_query *q = r->archive = NEW(struct archive_query);
    *q = (struct archive_query){
        .request = r, .directory = r->api->archive_directory, .key_file = r->api->archive_key_file};
    store_client_print_cluster(r->api->store, &q->cluster);
    if (q->directory == NULL)
        request_fail_with(r, ERR_NOT_FOUND, "this API server records no changes, because it has no --archive-dir");
    else if (parse_query(r, q) != 0 || parse_state(r, q) != 0 || check_owners(r, q) != 0 ||
             check_predecessor(r, q) != 0)
        request_fail(r);
    else if (q->at > 0 && q->owners.size > 0)
        authorize_search(q);
    else if (q->at > 0)
        authorize_state(q);
    else
        authorize_changes(q);
    return true;
}
