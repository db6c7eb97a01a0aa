/* GET of one object, and the selection of a list's objects from the cache or the store's history. list_send.c writes
 * them. */
#include "common/base.h"

#include "apiserver/cache/continue_token.h"
#include "apiserver/cache/earlier_page.h"
#include "apiserver/cluster/cluster.h"
#include "apiserver/cache/stored.h"
#include "apiserver/fields/convert.h"
#include "apiserver/flow/flow.h"
#include "apiserver/read/list_stream.h"
#include "apiserver/read/read.h"
#include "apiserver/read/view.h"
#include "apiserver/request/damaged.h"
#include "apiserver/request/encrypted.h"
#include "apiserver/request/request.h"
#include "apiserver/verbs/subresource.h"
#include "common/kube/storage_migration.h"
#include "common/mem.h"

#include <stdlib.h>

/* With so many operations of the store under way a GET waits for the next word on how fresh the cache is, which serves
 * all that wait for it, and is answered with the cache's bytes; alone, it is answered sooner by the store. */
#define GETS_TOGETHER 4
#define HISTORY_PAGE_OBJECTS 500

static void answer_scale(struct api_request *r, const struct kv *objects, size_t count)
{
    ASSERT(count == 1);
    struct json *tree, *scale;
    struct err bad;
    struct buf text = {0};
    if (json_parse(r->doc, objects->value, &tree, &bad) != 0) {
        failure_from(&r->failure, &bad);
        request_fail(r);
        return;
    }
    if (scale_lacks_replicas(tree, r->route.kind)) {
        buf_printf(&text, "the spec replicas field \".%s\" does not exist", r->route.kind->scale->replicas);
        failure_cause(&r->failure, "", buf_slice(&text), (struct slice){NULL, 0});
        request_fail_with(r, ERR_INTERNAL, "Internal error occurred: %s", text.data);
        buf_release(&text);
        return;
    }
    scale_of(tree, r->route.kind, objects->mod_revision, r->doc, &scale);
    json_print(scale, &text);
    request_answer(r, 200, "application/json", buf_slice(&text));
    buf_release(&text);
}

static void get_done(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    if (!request_found(r, call, status, why, r->route.name))
        return;
    const struct kv *kv = &call->range.kvs[0];
    if (r->route.sub != NULL && strcmp(r->route.sub->name, "scale") == 0)
        request_convert(r, kv, 1, answer_scale);
    else
        request_answer_object(r, 200, r->route.kind, kv->value, kv->mod_revision);
}

static void get_from_store(struct api_request *r)
{
    request_get(r, r->route.name, get_done);
}

static void cache_key(const struct api_request *r, struct buf *out)
{
    buf_reset(out);
    if (r->route.kind->namespaced)
        buf_printf(out, "%.*s/", SLICE_ARGS(r->route.namespace));
    buf_append_slice(out, r->route.name);
}

static void get_cached(struct api_request *r, int status)
{
    struct buf key = {0};
    cache_key(r, &key);
    struct cached *o;
    if (status != 0 || watch_cache_get(request_cache(r), buf_slice(&key), &o) != CACHE_FOUND)
        get_from_store(r); /* the store knows better, also about what is not there */
    else
        request_answer_cached(r, o->json);
    buf_release(&key);
}

void read_get(struct api_request *r)
{
    struct buf text = {0};
    int64_t revision = 0;
    bool asked = request_query(r, "resourceVersion", &text) && text.size > 0;
    buf_release(&text);
    if (asked && request_query_revision(r, false, &revision) != 0)
        request_fail(r);
    else if (asked && r->route.sub == NULL && watch_cache_paused(request_cache(r)) == NULL)
        request_wait(r, request_cache(r), revision, FUTURE_WAIT_MS, get_cached);
    else if (r->route.sub == NULL && watch_cache_synced(request_cache(r)) &&
             (r->api->ops_open >= GETS_TOGETHER || watch_cache_asks(request_cache(r))))
        request_wait_fresh(r, request_cache(r), get_cached); /* one read of the store for all who ask meanwhile */
    else
        get_from_store(r);
}

void list_free(struct list_stream *l)
{
    if (l == NULL)
        return;
    for (size_t i = l->next; i < l->count; i++)
        cached_unref(l->objects[i]);
    mem_free(l->objects);
    buf_release(&l->continue_token);
    buf_release(&l->start);
    buf_release(&l->position);
    selection_release(&l->selection);
    proto_memo_release(&l->memo);
    mem_free(l);
}

static void list_drained(struct http_exchange *x)
{
    struct api_request *r = x->data;
    if (r->list->begun)
        flow_work(r, list_pump);
}

/* A page of what the cache holds, and the token for the next one. */
static void page_from_cache(struct api_request *r, int64_t revision, size_t limit)
{
    struct list_stream *l = r->list;
    struct watch_cache *c = request_cache(r);
    struct cache_page page;
    if (damaged_check_list(r, &l->selection) != 0) {
        request_fail(r);
        return;
    }
    if (l->exact && revision < watch_cache_changed(c)) {
        if (!earlier_page(c, &(struct earlier_page_options){r->route.kind, &l->selection, buf_slice(&l->start), limit, revision}, &page)) {
            list_exact_more(r);
            return;
        }
    } else if (!watch_cache_select(c, &l->selection, buf_slice(&l->start), limit, &page)) {
        request_fail_wait(r, ERR_UNAVAILABLE);
        return;
    }
    l->revision = revision;
    l->objects = page.objects;
    l->count = page.count;
    if (page.next != NULL) {
        continue_token_make(l->revision, cached_key(page.next), &l->continue_token);
        if (l->selection.labels.count == 0 && l->selection.fields.count == 0)
            l->remaining = (int64_t)page.rest;
    }
    list_pump(r);
}

static void list_newest(struct api_request *r)
{
    const struct list_stream *l = r->list;
    /* RV=0 answers with everything */
    page_from_cache(r, watch_cache_revision(request_cache(r)), l->has_revision && l->wanted == 0 ? 0 : (size_t)l->limit);
}

static void list_cached(struct api_request *r, int status)
{
    struct list_stream *l = r->list;
    struct watch_cache *c = request_cache(r);
    if (status == ERR_TIMEOUT && l->wanted > watch_cache_revision(c) && watch_cache_synced(c)) {
        request_fail_too_new(r, l->wanted, watch_cache_revision(c));
        return;
    }
    if (status != 0) {
        request_fail_wait(r, status);
        return;
    }
    flow_work(r, list_newest);
}

static void page_end(const struct api_request *r, struct buf *out)
{
    buf_printf(out, "/registry/%s/", r->route.kind->storage_prefix);
    if (r->list->selection.namespace.size > 0)
        buf_printf(out, "%.*s/", SLICE_ARGS(r->list->selection.namespace));
    out->data[out->size - 1] = '0'; /* '0' follows '/' */
}

/* The token that comes along goes on from the same key with whatever is there by then. */
static void fail_expired(struct api_request *r)
{
    if (r->list->start.size == 0) {
        request_fail_with(r, ERR_EXPIRED, "The resourceVersion for the provided list is too old.");
        return;
    }
    continue_token_make(CONTINUE_LATEST, buf_slice(&r->list->start), &r->failure.continue_token);
    request_fail_with(
        r, ERR_EXPIRED,
        "The provided continue parameter is too old to display a consistent list result. You can start a new list "
        "without the continue parameter, or use the continue token in this response to retrieve the remainder of the "
        "results. Continuing with the provided token results in an inconsistent list - objects that were created, "
        "modified, or deleted between the time the first chunk was returned and now may show up in the list.");
}

enum page_state { PAGE_FULL, PAGE_WANTS_MORE, PAGE_CORRUPT };
static enum page_state page_take(struct api_request *r, const struct kv_range_result *range);

static void page_ready(struct api_request *r, const struct kv *objects, size_t count)
{
    struct kv_range_result page = r->list->page;
    page.kvs = (struct kv *)(uintptr_t)objects; /* only read */
    page.kv_count = count;
    r->list->fetching = false;
    const enum page_state end = page_take(r, &page);
    if (end == PAGE_FULL)
        list_pump(r);
    else if (end == PAGE_WANTS_MORE)
        list_exact_more(r);
    else if (r->list->begun)
        request_end_stream(r, false);
    else
        request_fail(r);
}

static void page_done(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    struct list_stream *l = r->list;
    const struct kv *encrypted = status == 0 ? stored_find_encrypted(call->range.kvs, call->range.kv_count) : NULL;
    const bool fails_check = status == 0 && l->checks_keys && call->outdated;
    if ((status != 0 || encrypted != NULL || fails_check) && l->begun) { /* the answer's beginning is out: all that is left is not to end it well */
        request_end_stream(r, false);
        return;
    }
    if (fails_check) {
        request_fail_with(r, ERR_UNAVAILABLE, "some objects are not stored under the first encryption key");
        return;
    }
    if (encrypted != NULL && !l->exact && l->wanted == CONTINUE_LATEST &&
        !slice_has_prefix(encrypted->value, SLICE(STORED_DAMAGED_CIPHERTEXT))) {
        l->fetching = false; /* list_latest_stored has tried in vain, but the key or the plugin may only be late */
        request_wait_fresh(r, request_cache(r), list_cached);
        return;
    }
    if (encrypted != NULL) {
        encrypted_fail(r, r->route.kind, encrypted->value);
        return;
    }
    if (status == ERR_COMPACTED) {
        fail_expired(r);
        return;
    }
    if (status == ERR_FUTURE_REVISION) {
        request_fail_too_new(r, l->wanted, call->header.revision);
        return;
    }
    if (status != 0) {
        request_fail_store(r, status, why);
        return;
    }
    if (l->wanted == CONTINUE_LATEST)
        l->wanted = call->header.revision;
    l->revision = l->wanted;
    l->page = (struct kv_range_result){.more = call->range.more, .count = call->range.count};
    if (r->route.kind->webhook != NULL)
        request_convert(r, call->range.kvs, call->range.kv_count, page_ready);
    else
        page_ready(r, call->range.kvs, call->range.kv_count);
}

/* Adds what is selected of a range of the store. */
static enum page_state page_take(struct api_request *r, const struct kv_range_result *range)
{
    struct list_stream *l = r->list;
    size_t prefix = strlen("/registry/") + strlen(r->route.kind->storage_prefix) + 1, i = 0;
    if (l->next == l->count)
        l->next = l->count = 0;
    l->objects = mem_realloc(l->objects, (l->count + range->kv_count + 1) * sizeof(struct cached *));
    for (; i < range->kv_count && (l->limit == 0 || l->count < (size_t)l->limit); i++) {
        const struct kv *kv = &range->kvs[i];
        struct cached *o;
        if (kv->key.size < prefix)
            continue;
        if ((r->route.kind->webhook != NULL ? cached_new_converted : cached_new)(r->route.kind, slice_from(kv->key, prefix), kv->value, kv->mod_revision, false, &o, NULL) != 0) {
            if (damaged_check_key(r, &l->selection, slice_from(kv->key, prefix)) != 0)
                return PAGE_CORRUPT;
            continue;
        }
        if (selection_matches(&l->selection, r->route.kind, o))
            l->objects[l->count++] = o;
        else
            cached_unref(o);
    }
    bool more = (range->more && range->kv_count > 0) || i < range->kv_count;
    l->more = more && l->limit == 0;
    if (!more)
        return PAGE_FULL;
    buf_reset(&l->position);
    buf_append_slice(&l->position, slice_from(range->kvs[i - 1].key, prefix));
    buf_append_char(&l->position, '\0'); /* the smallest key behind it */
    if (l->limit == 0)
        return PAGE_FULL;
    if (l->count < (size_t)l->limit)
        return PAGE_WANTS_MORE;
    continue_token_make(l->revision, buf_slice(&l->position), &l->continue_token);
    if (l->selection.labels.count == 0 && l->selection.fields.count == 0)
        l->remaining = range->count - (int64_t)i;
    return PAGE_FULL;
}

static int64_t history_page_objects(const struct api_request *r)
{
    if (r->route.kind->webhook != NULL)
        return CONVERSION_OBJECTS_MAX;
    /* A whole list in JSON sends its headers after the first page, and can report a damaged object only until then. */
    return r->list->limit == 0 && !r->accept.protobuf ? CACHE_PAGE_OBJECTS : HISTORY_PAGE_OBJECTS;
}

/* The store's history of the resource at one revision, page by page until enough is selected. */
void list_exact_more(struct api_request *r)
{
    struct list_stream *l = r->list;
    bool all = l->selection.labels.count + l->selection.fields.count == 0;
    struct buf from = {0}, to = {0};
    if (l->fetching)
        return;
    l->fetching = true;
    buf_printf(&from, "/registry/%s/", r->route.kind->storage_prefix);
    if (l->position.size > 0)
        buf_append_slice(&from, buf_slice(&l->position));
    else if (l->start.size > 0)
        buf_append_slice(&from, buf_slice(&l->start));
    else if (l->selection.namespace.size > 0)
        buf_printf(&from, "%.*s/", SLICE_ARGS(l->selection.namespace));
    page_end(r, &to);
    const int64_t most = history_page_objects(r);
    struct kv_range range = {.span = {buf_slice(&from), buf_slice(&to)},
                             .limit = all && l->limit > 0 ? MIN(l->limit, most) : most,
                             .revision = l->wanted};
    store_range(r->api->store, &request_op(r, page_done)->call, &range, STORE_TIMEOUT_MS);
    buf_release(&from);
    buf_release(&to);
}

/* The store's history may reach hours further back than Kubernetes', and so would show a new reader removed credentials. */
static bool is_expired(struct api_request *r)
{
    const struct list_stream *l = r->list;
    const struct kind *k = r->route.kind;
    if (!l->exact || l->wanted == CONTINUE_LATEST)
        return false;
    if (k == &kind_secret && !watch_cache_remembers(request_cache(r), l->wanted))
        return true;
    return (l->start.size > 0 || k == &kind_secret || k == &kind_configmap) && compaction_expired(r->api, l->wanted);
}

/* What has not changed since that revision is in the cache as it was then. For a view, the ring supplies the rest. */
static void list_exact(struct api_request *r, int status)
{
    struct list_stream *l = r->list;
    struct watch_cache *c = request_cache(r);
    if (is_expired(r)) /* the cache may have been filled meanwhile */
        fail_expired(r);
    else if (status == 0 && (l->view != NULL || watch_cache_changed(c) <= l->wanted) && l->wanted <= watch_cache_revision(c))
        page_from_cache(r, l->wanted, (size_t)l->limit);
    else
        list_exact_more(r); /* which also knows what is too old or too new */
}

int list_options_invalid(struct api_request *r, const char *field, const char *detail)
{
    check_fail_at(&r->failure.check, field, CHECK_FORBIDDEN, NULL, "%s", detail);
    return failure_options(&r->failure, "ListOptions");
}

static int match_unknown(struct api_request *r, struct slice match)
{
    static const char *const allowed[] = {"Exact", "NotOlderThan", "", NULL};
    size_t mark = check_enter(&r->failure.check, "resourceVersionMatch");
    check_fail_one_of(&r->failure.check, json_new_string(r->doc, match), allowed);
    check_leave(&r->failure.check, mark);
    return failure_options(&r->failure, "ListOptions");
}

static int match_parameter(struct api_request *r, struct list_stream *l)
{
    struct buf match = {0};
    int code = 0;
    if (request_query(r, "resourceVersionMatch", &match) && match.size > 0) {
        bool exact = strcmp(match.data, "Exact") == 0;
        if (!exact && strcmp(match.data, "NotOlderThan") != 0)
            code = match_unknown(r, buf_slice(&match));
        else if (!l->has_revision)
            code = list_options_invalid(r, "resourceVersionMatch",
                                        "resourceVersionMatch is forbidden unless resourceVersion is provided");
        else if (l->start.size > 0)
            code = list_options_invalid(r, "resourceVersionMatch",
                                        "resourceVersionMatch is forbidden when continue is provided");
        else if (exact && l->wanted == 0)
            code = list_options_invalid(r, "resourceVersionMatch",
                                        "resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"");
        l->exact = exact;
    } else {
        l->exact = l->limit > 0 && l->wanted > 0;
    }
    buf_release(&match);
    return code;
}

static int list_parameters(struct api_request *r, struct list_stream *l)
{
    struct buf text = {0};
    int code = request_selection(r, &l->selection);
    if (code == 0 && request_query(r, "sendInitialEvents", &text))
        code = list_options_invalid(r, "sendInitialEvents", "sendInitialEvents is forbidden for list");
    if (code == 0)
        code = request_query_int(r, "limit", 0, &l->limit);
    l->limit = MAX(l->limit, (int64_t)0); /* a negative limit is none */
    int64_t ignored;
    if (code == 0)
        code = request_query_int(r, "timeoutSeconds", 0, &ignored);
    l->has_revision = request_query(r, "resourceVersion", &text) && text.size > 0;
    if (code == 0)
        code = request_query_revision(r, false, &l->wanted);
    if (code == 0 && request_query(r, "continue", &text) && text.size > 0) {
        if (l->has_revision && l->wanted != 0)
            code = failure_set(&r->failure, ERR_BAD_REQUEST,
                               "specifying resource version is not allowed when using continue");
        l->has_revision = false;
        if (code == 0)
            code = continue_token_parse(buf_slice(&text), &l->wanted, &l->start, &r->failure);
    }
    if (code == 0)
        code = match_parameter(r, l);
    if (l->start.size > 0)
        l->exact = true;
    buf_release(&text);
    return code;
}

struct list_stream *list_new(struct api_request *r)
{
    r->list = NEW(struct list_stream);
    r->list->remaining = -1;
    r->x->drained = list_drained;
    return r->list;
}

/* A value that cannot be decrypted pauses the cache of its whole kind, but other namespaces do not need it. */
static void list_latest_stored(struct api_request *r)
{
    r->list->wanted = CONTINUE_LATEST;
    list_exact_more(r);
}

/* `exact` keeps the list from falling back to the cache, which does not know the values' keys. */
static void list_checking_keys(struct api_request *r, int64_t migration_ms)
{
    const char *doubt = masters_doubt_keys(r->api, migration_ms);
    if (doubt != NULL) {
        request_fail_with(r, ERR_UNAVAILABLE, "%s", doubt);
        return;
    }
    r->list->checks_keys = r->list->exact = true;
    list_latest_stored(r);
}

void read_list(struct api_request *r)
{
    struct list_stream *l = list_new(r);
    int64_t migration_ms = -1;
    l->view = view_requested(r);
    /* A namespaced list's key range ends with the namespace; one over all ends with the resource. */
    if (list_parameters(r, l) != 0 || request_query_int(r, CHECK_KEYS_PARAMETER, -1, &migration_ms) != 0)
        request_fail(r);
    else if (migration_ms >= 0)
        list_checking_keys(r, migration_ms);
    else if (is_expired(r))
        fail_expired(r);
    else if (l->exact && l->wanted == CONTINUE_LATEST)
        list_exact_more(r);
    else if (l->exact)
        request_wait(r, request_cache(r), l->wanted, FUTURE_WAIT_MS, list_exact);
    else if (l->selection.namespace.size > 0 && watch_cache_paused(request_cache(r)) != NULL)
        list_latest_stored(r);
    else if (l->has_revision)
        request_wait(r, request_cache(r), l->wanted, FUTURE_WAIT_MS, list_cached);
    else
        request_wait_fresh(r, request_cache(r), list_cached);
}
